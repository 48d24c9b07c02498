/*
 * A pipeline sends requests to one server in one write, followed by one WAIT if needed. It is the non-blocking
 * counterpart of rl_call_exchange(). Redirections and failures update the client's map of masters, or the health record
 * of a quorum's node.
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
	RL_PIPELINE_HOLDING,    /* a quorum's node has finished; its connection is kept for another command or an undo */
	RL_PIPELINE_DONE
} rl_pipeline_state;

typedef struct rl_pipeline {
	/* The caller sets these, and zeroes the rest. */
	rl_call *call;   /* may be shared with other pipelines; gets the last error, except on a quorum */
	rl_node *node;   /* on a quorum, the node to ask, which also gets the error; otherwise NULL */
	rl_error *error; /* optional: gets the error instead of the call or the node */
	const rl_request_kind *kind;
	rl_endpoint *server; /* NULL: the client's only master */
	rl_request *requests;
	int count;
	int64_t limit_us; /* caps the client's timeouts */

	rl_pipeline_state state;
	bool failed; /* the server as a whole has failed, and not just one request */
	rl_connection *connection;
	bool reused;
	/* The deadline is call->end minus this. It is relative because a login callback can postpone call->end. */
	int64_t reserve_us;
	int prelude_replies;
	int replies;
	bool asking_answered; /* the ASKING that precedes the next unanswered request has been answered */
	bool unreplicated;    /* WAIT has not confirmed the writes */
	bool misplaced;       /* the server is not the master, so its replies mean nothing */
	bool unavailable;     /* an error reply concerned the whole server */
	bool identifying;     /* the next reply belongs to INFO */
	bool repeated;        /* the releases were also sent on a hanging connection, so a refusal proves nothing */
	bool sentinels_asked;
	bool discovering;
	int64_t discover_at;
	const rl_endpoint *owner; /* the master of the first request's slot when the pipeline took its connection */
	/*
	 * These two come last because they are large. The caller only has to zero the structure up to prelude.holder, and
	 * discovery.client.
	 */
	rl_prelude prelude;
	rl_discovery discovery;
} rl_pipeline;

/*
 * Advances as far as it can without blocking, and returns true when it is done. Until then, outcomes are only final on
 * a quorum.
 */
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

/*
 * On a quorum, rebuilds the requests and sends them on the same connection. The node must have answered the previous
 * requests.
 */
void rl_pipeline_resend(rl_pipeline *pipeline);

/* Whether the server has owed an answer or a connection since that moment, or has timed out and still owes one. */
bool rl_pipeline_is_stalled(const rl_pipeline *pipeline, int64_t since);

/* Stops waiting for a server that is still silent, and counts that as its failure. */
void rl_pipeline_expire(rl_pipeline *pipeline);

/* Ends the pipeline without counting that as a failure of the server. */
void rl_pipeline_cancel(rl_pipeline *pipeline);

#endif
