/*
 * One question to the nodes of a quorum: a batch of one request, with its own rule for when enough of them have
 * answered. Nodes that failed a moment ago are left out, unless they turn out to be needed.
 */
#ifndef RL_QUORUM_ROUND_H
#define RL_QUORUM_ROUND_H

#include "../call/rl_batch.h"

typedef enum rl_round_state {
	RL_ROUND_OPEN,
	RL_ROUND_DECIDED,
	RL_ROUND_SHORT     /* the nodes that were asked cannot decide it */
} rl_round_state;

typedef struct rl_round {
	rl_call *call;
	rl_batch *batch;
	rl_pipeline *nodes;
	rl_request request;
	rl_request *requests[1];
	rl_tally tally;        /* up to date in judge(), and after rl_round_run() */
	rl_node_set skipped;   /* not asked so far */
	int64_t began;
	int64_t reserve_us;    /* the deadline, counted back from call->end, which a login callable postpones */
	int64_t judge_at;      /* judge() may set it, to be called then although no node has answered */
	bool was_forked;       /* before the round */
} rl_round;

/*
 * Prepares a round that lasts one command timeout at most. subject: for the kind's functions. RL_OK: it must be ended
 * with rl_round_end(). RL_SYSTEM: no memory.
 */
rl_status rl_round_begin(rl_round *round, rl_call *call, const rl_request_kind *kind, void *subject, rl_node_set skips);

/* Asks, and waits until judge() has decided or the time is over. judge() may ask again. RL_OK, or RL_INTERRUPTED. */
rl_status rl_round_run(rl_round *round, rl_round_state (*judge)(rl_round *round));

/* For judge(): asks those of these nodes that were skipped so far. */
void rl_round_ask(rl_round *round, rl_node_set nodes);

/* Whether the question has yet to be written to a node, whose connection is not ready. */
static inline bool rl_round_has_unasked(const rl_round *round)
{
	for (int i = 0; i < round->tally.nodes; i++) {
		if (round->nodes[i].state == RL_PIPELINE_CONNECTING) {
			return true;
		}
	}
	return false;
}

/* rl_batch_reach(). RL_OK, or RL_INTERRUPTED. */
rl_status rl_round_reach(rl_round *round, rl_node_set nodes, int64_t patience_us);

/* The round has one more command timeout from now on, within the call's time. */
void rl_round_prolong(rl_round *round);

static inline rl_request *rl_round_vote(const rl_round *round, int node)
{
	return round->nodes[node].requests;
}

/* Replies that arrive later are dropped. */
void rl_round_end(rl_round *round);

/* Fills the call's error for "fewer than a majority answered". Returns RL_QUORUM. */
rl_status rl_round_fail(rl_round *round);

/* For rl_request_kind.read_vote(): this node sits out for that long, and has no vote. */
rl_request_outcome rl_round_sits_out(const rl_node *node, int64_t left_ms, rl_error *error);

#endif
