/*
 * Renews the leases of all clients with equal settings. Each master has its own queue, batch in flight and back-off,
 * and no function blocks, so a master that fails delays no other. Callers hold the lock of rl_thread_begin_work().
 */
#ifndef RL_RENEWER_H
#define RL_RENEWER_H

#include "../call/rl_batch.h"
#include "rl_repairer.h"
#include "rl_schedule.h"

typedef struct rl_renewer {
	struct rl_renewer *next;
	/* A copy with its own connections and map, because those of a client are not thread-safe. */
	rl_client *client;
	rl_runtime runtime;
	rl_schedule schedule;
	rl_repairer repairer;
	struct master_queue *queues;
} rl_renewer;

/* runtime: supplies the clock and the counters. NULL: no memory. */
rl_renewer *rl_renewer_new(const rl_client *client, const rl_runtime *runtime);

/* Does what is possible now, and adds the connections that it waits for. Returns when its next timer is due. */
int64_t rl_renewer_step(rl_renewer *renewer, rl_watchlist *watchlist);

/* Whether it has nothing left to do. */
bool rl_renewer_is_idle(const rl_renewer *renewer);

/* Closes its connections without sending anything, so a forked child can call it too. */
void rl_renewer_free(rl_renewer *renewer);

#endif
