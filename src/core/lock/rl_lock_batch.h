/*
 * The calls of rl_lock_calls.h for many exclusive locks with random tokens, in one round trip. Each function makes one
 * attempt, and leaves the locks that got no clear answer to its caller. Check call->stopped and call->forked afterwards.
 */
#ifndef RL_LOCK_BATCH_H
#define RL_LOCK_BATCH_H

#include "rl_member.h"

/*
 * Returns how many locks at the front were taken. Those behind the first gap are released at once,
 * because waiting for one lock while holding a later one could deadlock.
 *
 * probes: for so many members after the first `count`, the same round trip only asks whether they are held.
 */
int rl_lock_batch_acquire(rl_call *call, rl_member *members, int count, int probes);

/* Of a member's request. Only a probe has a kind of its own. */
static inline bool rl_lock_batch_is_probe(const rl_request *request)
{
	return request->kind != NULL;
}

/* How many of these probed members, from the front, were free. */
int rl_lock_batch_count_free(const rl_member *members, int probes);

void rl_lock_batch_renew(rl_call *call, rl_member *members, int count);
void rl_lock_batch_release(rl_call *call, rl_member *members, int count);

#endif
