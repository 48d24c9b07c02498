/*
 * Requests to one server in one write, with one WAIT behind them: the non-blocking counterpart of rl_call_exchange().
 * Redirections and failures update the client's map.
 */
#ifndef RL_PIPELINE_H
#define RL_PIPELINE_H

#include "rl_discovery.h"
#include "rl_prelude.h"
#include "rl_request.h"

enum {
	RL_WATCHLIST_MAX = 64
};

/* The arguments of the next rl_connection_wait(). */
typedef struct rl_watchlist {
	rl_connection *connections[RL_WATCHLIST_MAX];
	int count;
	int64_t until;
} rl_watchlist;

typedef enum rl_pipeline_state {
	RL_PIPELINE_NEW,
	RL_PIPELINE_LOCATING, /* waits for the sentinels to name the master */
	RL_PIPELINE_CONNECTING,
	RL_PIPELINE_READING,
	RL_PIPELINE_CONFIRMING, /* waits for the sentinels to confirm the master */
	RL_PIPELINE_DONE
} rl_pipeline_state;

typedef struct rl_pipeline {
	/* The caller sets these, and zeroes the rest. */
	rl_call *call; /* may be shared with other pipelines; gets the last error */
	const rl_request_kind *kind;
	rl_endpoint *server; /* NULL: the client's only master */
	rl_request *requests;
	int count;
	int64_t limit_us; /* caps the client's timeouts */

	rl_pipeline_state state;
	bool failed; /* the server as a whole */
	rl_connection *connection;
	bool reused;
	int64_t reserve_us; /* the deadline, counted back from call->end, which a login callable postpones */
	rl_prelude prelude;
	int prelude_replies;
	int replies;
	bool asking_answered; /* for the request whose reply is next */
	bool unreplicated;    /* WAIT has not confirmed the writes */
	bool misplaced;       /* the server is not the master, so its replies mean nothing */
	bool unavailable;     /* an error reply concerned the whole server */
	bool sentinels_asked;
	bool discovering;
	int64_t discover_at;
	const rl_endpoint *owner; /* of the first request's slot, when the pipeline began */
	rl_discovery discovery;
} rl_pipeline;

/* Goes on as far as it can. True: it is done. Before that, outcomes are final only on a quorum. */
bool rl_pipeline_step(rl_pipeline *pipeline);

void rl_pipeline_watch(const rl_pipeline *pipeline, rl_watchlist *watchlist);

/* Ends it without blaming the server. */
void rl_pipeline_cancel(rl_pipeline *pipeline);

#endif
