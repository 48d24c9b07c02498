/*
 * Lets many fibers that wait for different locks poll them together. One fiber sends a batch for all of them, and then
 * leaves the loop alone for four times as long as the batch took. If each fiber sent its own command, the loop would be
 * blocked for most of the time.
 */
#ifndef RL_POLL_H
#define RL_POLL_H

#include "../call/rl_scheduler.h"
#include "../lock/rl_keys.h"

/*
 * Above this many lock names, waiting fibers poll in one batch. Otherwise a fiber polls alone, which is more
 * punctual, unless it has to poll often behind the clients of another library.
 */
enum {
	RL_POLL_CROWD = 16
};

static inline bool rl_poll_is_crowded(const rl_call *call)
{
	return call->scheduled != NULL && call->scheduled->scheduler->line_count > RL_POLL_CROWD;
}

/* The functions below are for a call with rl_call.scheduled. The waiter's ticket is that of rl_scheduled. */

/*
 * Suspends a waiter that does not use BLPOP until another try is worthwhile, or its wait is over. The first poll is at
 * due_at. Returns false if the application stopped the call.
 */
bool rl_poll_sleep(rl_call *call, const rl_keys *keys, int64_t due_at);

/* Asks for one poll at that moment. The caller must use rl_poll_leave() before it returns or sends its own command. */
void rl_poll_join(rl_call *call, const rl_keys *keys, int64_t due_at);

/* Returns when this fiber must resume to send the next batch, or INT64_MAX if another fiber is the sender. */
int64_t rl_poll_next_batch(rl_call *call);

/*
 * Sends the next batch if it is due and this fiber is the sender. Call it after a suspension. Returns false if the
 * application stopped the call.
 */
bool rl_poll_tend(rl_call *call);

/* Removes the waiter from the polls, if it has joined them. Returns false if the application stopped the call. */
bool rl_poll_leave(rl_call *call);

#endif
