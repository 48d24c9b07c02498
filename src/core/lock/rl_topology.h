/*
 * Where locks live, as one interface with an implementation for each kind of deployment: one server, a quorum. The
 * calls of a lock (rl_lock_calls.h) are the same for all of them: they decide what is owned here, and leave to the
 * topology what Redis is asked. Every function fills the call's error when it does not return RL_OK or RL_NO.
 */
#ifndef RL_TOPOLOGY_H
#define RL_TOPOLOGY_H

#include "../call/rl_request.h"
#include "rl_lock.h"

/* What Redis knows of a lock. The caller frees it with rl_inspection_free(). */
typedef struct rl_inspection {
	bool held;
	rl_buffer token;
	int64_t remaining_ms;             /* -1: it has no time to live */
	int64_t fence;                    /* the last one handed out, 0: none is stored */
	bool waiters;
	/*
	 * If permits are in use there is no token, but for each holder: ms that are left, permits, length of the token, the token.
	 * Only if the keys are made for permits.
	 */
	rl_buffer holders;
	/* With keys.has_details, for each holder: the length of its record, a space, the record. */
	rl_buffer details;
	/* With keys.has_details: a forced release has broken the permits whose fences are smaller. 0: there was none. */
	int64_t broken;
} rl_inspection;

static inline void rl_inspection_free(rl_inspection *inspection)
{
	rl_buffer_free(&inspection->token);
	rl_buffer_free(&inspection->holders);
	rl_buffer_free(&inspection->details);
}

/* More about a release than its status. */
typedef struct rl_release_result {
	/* It had to be sent twice, and the answer then was "not ours", which is also what our own first send leads to. */
	bool undecided;
	int64_t stored_fence;     /* then: what is stored now; 0: none is, or it is not known */
	bool maybe_run;           /* it failed, and may have been run all the same. Set by a caller that has sent it before */
} rl_release_result;

typedef struct rl_topology {
	int64_t most_lease_ms;

	/*
	 * Takes the lock, waiting for it within the call's wait. chosen: a token of the caller's, or NULL. RL_OK:
	 * rl_lock_own() was called. RL_NO: somebody else held it to the end of the wait.
	 */
	rl_status (*acquire)(rl_lock *lock, rl_call *call, const rl_slice *chosen);

	/* Takes over what the token holds. RL_OK: rl_lock_own() was called. RL_NO: the token does not hold the lock. */
	rl_status (*attach)(rl_lock *lock, rl_call *call, rl_slice token);

	/* RL_OK: *valid_until says how long the lease can be relied on. RL_NO: the token does not hold the lock. */
	rl_status (*renew)(rl_call *call, const rl_keys *keys, rl_slice token, int64_t lease_ms, int64_t *valid_until);

	/*
	 * Makes a shared lock of an exclusive one, or the other way round if nobody else has a permit. The lock has keys for
	 * permits. RL_OK: it has a new fence and a new lease. RL_NO: not ours, or not alone. NULL: there are no permits here.
	 */
	rl_status (*turn)(rl_lock *lock, rl_call *call, bool shared);

	/* fence: compared as well, for a token that others may use; 0: not. RL_NO: the token does not hold the lock. */
	rl_status (*release)(rl_call *call, const rl_keys *keys, rl_slice token, int64_t fence, rl_release_result *result);

	/*
	 * Writes a release whose answer nobody waits for. connects: also where there is no connection yet. False: it was
	 * not written. Then the caller can still ask for a release; otherwise the lease ends the lock.
	 */
	bool (*abandon)(rl_call *call, const rl_keys *keys, rl_slice token, int64_t fence, bool connects);

	/* RL_OK: something was there. RL_NO: nothing was. Never repeated: the second one could hit the next holder. */
	rl_status (*force_release)(rl_call *call, const rl_keys *keys);

	/* inspection is empty. */
	rl_status (*inspect)(rl_call *call, const rl_keys *keys, rl_inspection *inspection);

	/* Sends the acquires of a set's members, and then probes: see rl_quorum_batch.h. NULL: they are a plain batch. */
	void (*acquire_batch)(rl_call *call, rl_request **requests, int count, int probes);

	/* After the call has renewed these locks for lease_ms. RL_OK, or RL_INTERRUPTED. NULL: there is nothing to do. */
	rl_status (*after_renewal)(rl_call *call, rl_lock *const *locks, int count, int64_t lease_ms);
} rl_topology;

extern const rl_topology rl_topology_server;
extern const rl_topology rl_topology_quorum;

#endif
