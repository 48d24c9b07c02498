/*
 * What the core needs from its user: functions for the time, for randomness and for code of the application, and the
 * connections of this thread.
 */
#ifndef RL_RUNTIME_H
#define RL_RUNTIME_H

#include "../pool/rl_pool.h"
#include "rl_masters.h"

struct rl_client;

typedef struct rl_runtime {
	void *context;                                              /* for the functions below */
	int64_t (*now)(void *context);                              /* rl_clock_now() */
	int64_t (*wall)(void *context);                             /* rl_clock_wall() */
	int (*process)(void *context);                              /* getpid(): tells a forked child from its parent */
	bool (*random)(void *context, void *bytes, size_t length);  /* unguessable; false: none to be had */
	/*
	 * Called when a signal arrived during a wait, and at least every 100 ms of one. May run code of the application,
	 * which may use other locks, and may fork. True: the call must end now.
	 */
	bool (*interrupted)(void *context);
	/*
	 * Asks the application for the log-in of a new connection, with rl_client.login. It appends to both buffers; without a
	 * user it is that of the DSN. May do all that interrupted() may, and update rl_client.credential. True: the call
	 * must end now.
	 */
	bool (*log_in)(void *context, struct rl_client *client, rl_buffer *user, rl_buffer *password);
	rl_pool *connections;                                       /* of this thread */
	rl_masters **masters;                                       /* what is known of clusters; NULL: nothing is kept */
	rl_stats *stats;                                            /* NULL: nothing is counted */
	struct rl_scheduler *scheduler;                             /* NULL: waits block the thread */
} rl_runtime;

static inline int64_t rl_runtime_now(const rl_runtime *runtime)
{
	return runtime->now(runtime->context);
}

static inline int rl_runtime_process(const rl_runtime *runtime)
{
	return runtime->process(runtime->context);
}

#endif
