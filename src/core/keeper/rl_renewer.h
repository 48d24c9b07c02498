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
	/* A copy of the client, with its own connections and map of masters, because those are not thread-safe. */
	rl_client *client;
	rl_runtime runtime;
	rl_schedule schedule;
	rl_repairer repairer;
	struct master_queue *queues;
} rl_renewer;

/* Creates a renewer that uses the clock and the counters of `runtime`. Returns NULL if there is no memory. */
rl_renewer *rl_renewer_new(const rl_client *client, const rl_runtime *runtime);

/*
 * Does all the work that is possible without blocking, and adds the connections that it waits for to the watchlist.
 * Returns when its next timer is due.
 */
int64_t rl_renewer_step(rl_renewer *renewer, rl_watchlist *watchlist);

/* Whether it has nothing left to do. */
bool rl_renewer_is_idle(const rl_renewer *renewer);

/* Frees the renewer. It closes its connections without sending anything, so a forked child can call it too. */
void rl_renewer_free(rl_renewer *renewer);

#endif
