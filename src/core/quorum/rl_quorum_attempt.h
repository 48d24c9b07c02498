/* One attempt to acquire a lock on a quorum. quorum_acquire.c makes the attempt, and quorum_retry.c repeats it. */
#ifndef RL_QUORUM_ATTEMPT_H
#define RL_QUORUM_ATTEMPT_H

#include "../call/rl_request.h"
#include "../lock/rl_lock.h"

enum {
	/*
	 * If there is a rival, an attempt keeps its grants and waits for a late node for the command timeout divided by
	 * this number.
	 */
	RL_QUORUM_LATE_SHARE = 4
};

/* What the nodes said to an attempt that did not get the lock. */
typedef struct rl_ballot {
	bool split;  /* a majority answered, and no holder was seen on a majority */
	bool leads;  /* the first node that answered, in the order of the list, granted it */
	bool silent; /* a node was late, or is known to hang */
	int64_t began;
	rl_node_set skipped;   /* the nodes that were not asked */
	rl_node_set failed;    /* the nodes that were asked and did not vote */
	rl_node_set late;      /* the nodes that were waited for in vain while there was a rival */
	int64_t round_trip_us; /* the round trip of the slowest vote */
	/* For each node that refused, a number that changes with each grant there. 0: it did not refuse. */
	int64_t grants[RL_QUORUM_MAX_NODES];
} rl_ballot;

/*
 * After a split vote, all rivals ask the same node first, and ask the other nodes only when it has answered. All rivals
 * but one therefore hold nothing.
 */
typedef struct rl_order {
	rl_node_set first; /* the node to ask first; 0 if all are asked at once */
	bool may_yield;    /* a refusal by that node ends the try */
	bool yielded;      /* set by the try if it ended without asking another node */
} rl_order;

/*
 * Works like rl_topology.acquire, but does not wait for a holder. The nodes in `skips` are only asked if too few others
 * answer. `earlier` is a ballot whose rivals have undone their grants by now, or all zeros. It fills `ballot` if it
 * returns RL_NO and has not yielded.
 *
 * It keeps no memory allocated for the next try, because a fiber that is suspended in between may never resume.
 */
rl_status rl_quorum_try(rl_lock *lock, rl_call *call, const rl_slice *chosen, rl_node_set skips,
	const rl_ballot *earlier, rl_order *order, rl_ballot *ballot);

#endif
