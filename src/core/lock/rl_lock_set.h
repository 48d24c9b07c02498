/*
 * Several locks at once: all or none. Each has its own queue and its own fence. A caller waits for a lock only while it
 * holds none that sorts behind it, so sets cannot deadlock.
 *
 * The commands go out in batches. The first lock that a batch leaves undecided gets a call of its own, which waits,
 * retries or names the error; then the rest is batched again.
 */
#ifndef RL_LOCK_SET_H
#define RL_LOCK_SET_H

#include "rl_lock_calls.h"

typedef struct rl_lock_set {
	int count;        /* RL_LOCK_BATCH_MAX at most */
	rl_lock *locks;   /* sorted by their keys */
	int last_busy;    /* the index of the last lock at which an acquire was refused or had to wait */
	bool found_lost;  /* the last release found a lock that was no longer ours, even if it returned a failure */
	/* Has a held lock renewed in the background until then. False: no memory. NULL: the set does not renew itself. */
	bool (*keep)(rl_lock *lock, const rl_client *client, int64_t until);
} rl_lock_set;

/* Sorts the locks. False: two of them have the same name. */
bool rl_lock_set_sort(rl_lock_set *set);

/*
 * Takes all of them within wait_ms plus nine command timeouts. RL_OK: all are held. Otherwise none is; RL_NO: somebody
 * else held the lock at last_busy.
 */
rl_status rl_lock_set_acquire(rl_lock_set *set, const rl_client *client, int64_t wait_ms, rl_error *error);

/* RL_NO: at least one is no longer ours. */
rl_status rl_lock_set_renew(rl_lock_set *set, const rl_client *client, int64_t lease_ms, rl_error *error);

/* Gives all of them back, also if one fails, within three command timeouts. RL_NO: at least one was no longer ours. */
rl_status rl_lock_set_release(rl_lock_set *set, const rl_client *client, rl_error *error);

/* How much of the lease is left that ends first; 0: not all are held. */
int64_t rl_lock_set_remaining(const rl_lock_set *set, const rl_client *client);

#endif
