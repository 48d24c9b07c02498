/* One try to take a lock on a quorum. Between quorum_acquire.c, which makes it, and quorum_retry.c. */
#ifndef RL_QUORUM_ATTEMPT_H
#define RL_QUORUM_ATTEMPT_H

#include "../call/rl_request.h"
#include "../lock/rl_lock.h"

enum {
	/* Beside a rival, an attempt waits for a late node for this share of a command timeout, and keeps its grants. */
	RL_QUORUM_LATE_SHARE = 4
};

/* What the nodes said to an attempt that did not get the lock. */
typedef struct rl_ballot {
	bool split;  /* a majority answered, and no holder was seen on a majority */
	bool leads;  /* the first node that answered, in the order of the list, granted it */
	bool silent; /* a node was late, or is known to hang */
	int64_t began;
	rl_node_set skipped;   /* not asked */
	rl_node_set failed;    /* asked, and gave no vote */
	rl_node_set late;      /* asked, and waited for in vain beside a rival */
	int64_t round_trip_us; /* of the slowest vote */
	/* For each node that refused, a number that changes with each grant there. 0: it did not refuse. */
	int64_t grants[RL_QUORUM_MAX_NODES];
} rl_ballot;

/*
 * Rivals that have split the vote take the nodes in one order: a try asks the others only when the first node has
 * answered. So all but one of them hold nothing.
 */
typedef struct rl_order {
	rl_node_set first; /* one node. 0: all are asked at once */
	bool may_yield;    /* a refusal by that node ends the try */
	bool yielded;      /* the result: no other node was asked */
} rl_order;

/*
 * Like rl_topology.acquire, without waiting. skips: the nodes to ask only if too few others answer. It fills the ballot
 * if it returns RL_NO and has not yielded. earlier: one whose rivals have undone their grants by now, or all zeros.
 *
 * It keeps no memory for the next try: a fiber that is suspended in between may never resume.
 */
rl_status rl_quorum_try(rl_lock *lock, rl_call *call, const rl_slice *chosen, rl_node_set skips,
	const rl_ballot *earlier, rl_order *order, rl_ballot *ballot);

#endif
