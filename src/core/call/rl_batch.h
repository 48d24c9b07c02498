/*
 * Many requests in one round trip: one pipeline for each master, all in flight together. On a quorum every node gets
 * every request, and the majority decides its outcome. A batch retries no failure; that is up to the caller.
 */
#ifndef RL_BATCH_H
#define RL_BATCH_H

#include "rl_pipeline.h"

typedef struct rl_batch rl_batch;

typedef enum rl_batch_state {
	RL_BATCH_PENDING, /* on a quorum some requests may be answered already, which is final */
	RL_BATCH_DECIDED, /* the requests have their outcomes, but slower nodes of a quorum are still at work */
	RL_BATCH_DONE
} rl_batch_state;

/*
 * Sends new requests, follows redirections, and waits for the outcomes until call->end at most. Code of the application
 * may run meanwhile: check call->stopped and call->forked afterwards. Reorders the array.
 */
void rl_batch_run(rl_call *call, const rl_request_kind *kind, rl_request **requests, int count);

/* The functions below are the steps of rl_batch_run(), for an event loop. None of them blocks. */

/* Sets request->server: the node of a cluster to ask, or NULL on other deployments. */
void rl_batch_route(const rl_client *client, rl_request *request, int64_t moment);

/*
 * A batch of routed requests. The call and the array, which is reordered, must outlive it. limit_us: caps the client's
 * timeouts. NULL: no memory.
 */
rl_batch *rl_batch_new(rl_call *call, const rl_request_kind *kind, rl_request **requests, int count, int64_t limit_us);

rl_batch_state rl_batch_step(rl_batch *batch);
void rl_batch_watch(const rl_batch *batch, rl_watchlist *watchlist);

/* Whether a master has failed as a whole, or too many nodes of a quorum have. */
bool rl_batch_has_failed(const rl_batch *batch);

/* Stops waiting, sets the outcomes, and returns the connections to the pool. */
void rl_batch_cancel(rl_batch *batch);

/* Touches no connection. NULL is allowed. */
void rl_batch_free(rl_batch *batch);

#endif
