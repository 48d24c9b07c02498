/*
 * The calls of a lock, as one owner makes them. Every function that talks to Redis fills *error when it does not return
 * RL_OK or RL_NO.
 */
#ifndef RL_LOCK_CALLS_H
#define RL_LOCK_CALLS_H

#include "rl_topology.h"

/*
 * Takes the lock, waiting up to wait_ms. chosen: a token of the caller's, or NULL. The lock must not be held.
 * RL_OK: lock->fence is the fence. RL_NO: held by somebody else to the end of the wait.
 */
rl_status rl_lock_acquire(rl_lock *lock, const rl_client *client, int64_t wait_ms, const rl_slice *chosen,
	rl_error *error);

/*
 * Takes over what the token holds. RL_OK: lock->fence is the new fence. RL_NO: the token does not hold the lock. For a
 * self-renewing lock, it also tries to renew a lease that is nearly over, within the same time limit.
 */
rl_status rl_lock_attach(rl_lock *lock, const rl_client *client, rl_slice token, rl_error *error);

/* Before the next acquire: whether it takes the shared lock. What was taken otherwise is given back. False: no memory. */
bool rl_lock_set_shared(rl_lock *lock, const rl_client *client, bool shared);

/* Makes a shared lock of an exclusive one, or back; see rl_topology.turn(). */
rl_status rl_lock_turn(rl_lock *lock, const rl_client *client, bool shared, rl_error *error);

/* RL_NO: no longer ours. After a failure the lease from before still stands. */
rl_status rl_lock_renew(rl_lock *lock, const rl_client *client, int64_t lease_ms, rl_error *error);

/*
 * Whichever release ends the present ownership of these locks keeps others out until hold_ms after the last of them was
 * acquired. That includes a destructor's retry of a release that failed. A hold_ms of 0 changes nothing.
 */
void rl_lock_set_min_hold(rl_lock *locks, int count, int64_t hold_ms);

/* RL_OK: we gave it back. RL_NO: it was no longer ours. */
rl_status rl_lock_release(rl_lock *lock, const rl_client *client, rl_error *error);

/*
 * The same for one of several locks, which have the time until then together. Once that is over, a release is written,
 * and nobody waits for its answer: they share one more command timeout for that. sent_before: a batch may have
 * released the lock already.
 */
rl_status rl_lock_acquire_until(rl_lock *lock, const rl_client *client, int64_t wait_ms, int64_t until, rl_error *error);
rl_status rl_lock_renew_until(rl_lock *lock, const rl_client *client, int64_t lease_ms, int64_t until, rl_error *error);
rl_status rl_lock_release_until(rl_lock *lock, const rl_client *client, int64_t until, bool sent_before,
	rl_error *error);

/* Every release begins with this. It ends the automatic renewal, and counts a minimum hold down to that moment. */
void rl_lock_prepare_release(rl_lock *lock, int64_t moment);

/* The steps that batches share with the calls above: ending an earlier ownership, and applying what Redis has said. */
void rl_lock_prepare_acquire(rl_lock *lock, rl_call *call);
rl_status rl_lock_apply_renewal(rl_lock *lock, const rl_client *client, rl_status status, int64_t valid_until);
rl_status rl_lock_apply_release(rl_lock *lock, const rl_client *client, rl_status status,
	const rl_release_result *result);

/*
 * Writes the release without waiting for its answer. False: the lease is over, or no connection is ready. Then
 * nothing has changed, and rl_lock_release() can tell more.
 */
bool rl_lock_release_unconfirmed(rl_lock *lock, const rl_client *client);

/*
 * Writes the release without waiting for its answer, for destructors and the end of the process. It ends within one
 * command timeout, and at once for a server that failed just before.
 */
void rl_lock_abandon(rl_lock *lock, const rl_client *client);

/* The same for one of several locks, which have the time until then together. */
void rl_lock_abandon_until(rl_lock *lock, const rl_client *client, int64_t until);

/* The same by name and token, for a holder that is elsewhere. */
rl_status rl_token_release(const rl_client *client, const rl_keys *keys, rl_slice token, rl_error *error);
rl_status rl_token_renew(const rl_client *client, const rl_keys *keys, rl_slice token, int64_t lease_ms,
	rl_error *error);

/* RL_OK: something was there. RL_NO: nothing was. Never repeated: the second one could hit the next holder. */
rl_status rl_force_release(const rl_client *client, const rl_keys *keys, rl_error *error);

rl_status rl_inspect(const rl_client *client, const rl_keys *keys, rl_inspection *inspection, rl_error *error);

#endif
