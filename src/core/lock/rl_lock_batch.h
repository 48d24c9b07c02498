/*
 * The calls of rl_lock_calls.h for many exclusive locks with random tokens, in one round trip. Each function makes one
 * attempt, and leaves the locks that got no clear answer to its caller. Check call->stopped and call->forked afterwards.
 */
#ifndef RL_LOCK_BATCH_H
#define RL_LOCK_BATCH_H

#include "rl_member.h"

/*
 * Acquires the first `count` members, and returns how many were acquired before the first one that was not. Any later
 * ones are released at once, because waiting for one lock while holding a later one could deadlock.
 *
 * In the same round trip, it asks whether the next `probes` members are held, without acquiring them.
 */
int rl_lock_batch_acquire(rl_call *call, rl_member *members, int count, int probes);

/* Whether a member's request is a probe. Only a probe has a kind of its own. */
static inline bool rl_lock_batch_is_probe(const rl_request *request)
{
	return request->kind != NULL;
}

/* Returns how many of these probed members were free, up to the first one that was not. */
int rl_lock_batch_count_free(const rl_member *members, int probes);

void rl_lock_batch_renew(rl_call *call, rl_member *members, int count);
void rl_lock_batch_release(rl_call *call, rl_member *members, int count);

#endif
