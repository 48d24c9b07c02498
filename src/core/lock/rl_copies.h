/*
 * What one acquisition on a quorum needs in order to copy its lock to a node, and what it remembers about its copies.
 * The owner and the renewal thread share it. See ../quorum/rl_repair.h.
 */
#ifndef RL_COPIES_H
#define RL_COPIES_H

#include "rl_keys.h"

#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>

typedef struct rl_copies {
	atomic_int references;
	/* These never change. The texts are in the same block of memory. */
	rl_keys keys; /* only the keys that a renewal needs */
	rl_slice fence_key;
	rl_slice node_key;
	rl_slice details_key;
	rl_slice token;
	rl_slice details; /* empty: the holder stores none */
	int64_t fence;
	int64_t acquired_at;
	int64_t lease_ms;
	int64_t retention_ms;

	_Atomic int64_t not_before; /* the earliest start of the next repair; INT64_MAX while one runs */
	_Atomic int64_t checked_at; /* refusals up to this moment have been dealt with */
	int64_t next_await;         /* when the owner may wait for slow nodes again; only the owner uses it */
	/* Only the running repair uses these. */
	int64_t repairs;
	int64_t pause_us;

	_Atomic uint32_t nodes; /* a bit for each node that may have a copy */
} rl_copies;

/* Drops one reference, and frees the structure with the last one. NULL is allowed. */
static inline void rl_copies_release(rl_copies *copies)
{
	if (copies != NULL && atomic_fetch_sub(&copies->references, 1) == 1) {
		free(copies);
	}
}

#endif
