/*
 * Requests to one server in one write, with one WAIT behind them: the non-blocking counterpart of rl_call_exchange().
 * Redirections and failures update the client's map, or what it knows of a quorum's node.
 */
#ifndef RL_PIPELINE_H
#define RL_PIPELINE_H

#include "../routing/rl_discovery.h"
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
	RL_PIPELINE_HOLDING,    /* on a quorum: it is over, but keeps its connection for a further command or an undo */
	RL_PIPELINE_DONE
} rl_pipeline_state;

typedef struct rl_pipeline {
	/* The caller sets these, and zeroes the rest. */
	rl_call *call;   /* may be shared with other pipelines; gets the last error, except on a quorum */
	rl_node *node;   /* of a quorum, which gets the error instead; otherwise NULL */
	rl_error *error; /* optional: gets the error instead of both */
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
	int prelude_replies;
	int replies;
	bool asking_answered; /* for the request whose reply is next */
	bool unreplicated;    /* WAIT has not confirmed the writes */
	bool misplaced;       /* the server is not the master, so its replies mean nothing */
	bool unavailable;     /* an error reply concerned the whole server */
	bool identifying;     /* the next reply is that to INFO */
	bool repeated;        /* the releases also went to a connection that hangs, so "not ours" means nothing */
	bool sentinels_asked;
	bool discovering;
	int64_t discover_at;
	const rl_endpoint *owner; /* of the first request's slot, when the pipeline began */
	/* These two are large, and come last. Zero them up to prelude.holder, and discovery.client. */
	rl_prelude prelude;
	rl_discovery discovery;
} rl_pipeline;

/* Goes on as far as it can. True: it is done. Before that, outcomes are final only on a quorum. */
bool rl_pipeline_step(rl_pipeline *pipeline);

void rl_pipeline_watch(const rl_pipeline *pipeline, rl_watchlist *watchlist);

static inline bool rl_pipeline_is_working(const rl_pipeline *pipeline)
{
	return pipeline->state < RL_PIPELINE_HOLDING;
}

static inline rl_error *rl_pipeline_error(const rl_pipeline *pipeline)
{
	if (pipeline->error != NULL) {
		return pipeline->error;
	}
	return pipeline->node != NULL ? &pipeline->node->error : pipeline->call->error;
}

/* On a quorum: builds the requests anew and sends them on the same connection. The node has answered the last ones. */
void rl_pipeline_resend(rl_pipeline *pipeline);

/* Whether the server has owed an answer or a connection since that moment, or has timed out and still owes one. */
bool rl_pipeline_is_stalled(const rl_pipeline *pipeline, int64_t since);

/* Stops waiting for a server that is still silent, and counts that as its failure. */
void rl_pipeline_expire(rl_pipeline *pipeline);

/* Ends it without blaming the server. */
void rl_pipeline_cancel(rl_pipeline *pipeline);

#endif
