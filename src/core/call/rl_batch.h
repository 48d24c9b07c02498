/*
 * Many requests in one round trip: one pipeline for each master, all in flight together. On a quorum every node gets
 * every request, and the majority decides its outcome. A batch retries no failure; that is up to the caller.
 */
#ifndef RL_BATCH_H
#define RL_BATCH_H

#include "rl_pipeline.h"
#include "rl_tally.h"

typedef struct rl_batch rl_batch;

typedef enum rl_batch_state {
	RL_BATCH_PENDING, /* some outcomes are still open; on a quorum, a YES or NO is already final */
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
 * Creates a batch of routed requests, or returns NULL if there is no memory. The call and the array, which is
 * reordered, must outlive the batch. limit_us caps the client's timeouts.
 */
rl_batch *rl_batch_new(rl_call *call, const rl_request_kind *kind, rl_request **requests, int count, int64_t limit_us);

rl_batch_state rl_batch_step(rl_batch *batch);
void rl_batch_watch(const rl_batch *batch, rl_watchlist *watchlist);

/* Whether a master has failed as a whole, or too many nodes of a quorum have. */
bool rl_batch_has_failed(const rl_batch *batch);

/* Stops waiting, sets the outcomes, and returns the connections to the pool. */
void rl_batch_cancel(rl_batch *batch);

/* Frees the batch without touching a connection. NULL is allowed. */
void rl_batch_free(rl_batch *batch);

/* The functions below are for a caller that decides by itself when a quorum has cast enough votes. */

enum {
	/* After a majority has answered, how long to wait for a connection to another node that should have the lock. */
	RL_BATCH_REACH_US = 250 * 1000
};

/* Returns an array with the pipeline of each node. */
rl_pipeline *rl_batch_nodes(rl_batch *batch);

/* Like rl_batch_step(), but it sets no outcomes and keeps the connections. Returns true if no pipeline is working. */
bool rl_batch_advance(rl_batch *batch);

/* Blocks until a pipeline can continue, or until that moment. Application code may run meanwhile. */
void rl_batch_wait(rl_batch *batch, int64_t until);

/* Counts the votes so far on the request with that index. */
void rl_batch_tally(const rl_batch *batch, int index, rl_tally *tally);

/*
 * Waits for the connections to these nodes that are still being set up, until they are patience_us old, and writes the
 * requests on them. It reads no vote.
 */
void rl_batch_reach(rl_batch *batch, rl_node_set nodes, int64_t patience_us);

/*
 * Returns the nodes that have failed recently and have not answered since. With `resting`, it returns only those whose
 * back-off has not ended.
 */
rl_node_set rl_batch_suspects(const rl_call *call, bool resting);

#endif
