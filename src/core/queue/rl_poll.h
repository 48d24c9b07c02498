/*
 * Many fibers that wait for different locks look at them together: one of them sends a batch for all, and then leaves
 * the loop alone for four times as long as that took. A command of each would block the loop for most of the time.
 */
#ifndef RL_POLL_H
#define RL_POLL_H

#include "../call/rl_scheduler.h"
#include "../lock/rl_keys.h"

/* With fewer names each waiter looks by itself, which is exact in time. */
enum {
	RL_POLL_CROWD = 16
};

static inline bool rl_poll_is_crowded(const rl_call *call)
{
	return call->scheduled != NULL && call->scheduled->scheduler->line_count > RL_POLL_CROWD;
}

/* The functions below are for a call with rl_call.scheduled. The waiter's ticket is that of rl_scheduled. */

/*
 * For a waiter without BLPOP: suspends until a try is worth while, or the wait is over. due_at: of the first look at
 * the lock. False: the application stopped the call.
 */
bool rl_poll_sleep(rl_call *call, const rl_keys *keys, int64_t due_at);

/* Asks for one poke at that moment. The call must leave again before it returns, or sends a command of its own. */
void rl_poll_join(rl_call *call, const rl_keys *keys, int64_t due_at);

/* When the fiber has to resume, to send the next batch. INT64_MAX: another one does that. */
int64_t rl_poll_next_batch(rl_call *call);

/* After a suspension: sends the batch, if that is this fiber's job and due. False: the application stopped the call. */
bool rl_poll_tend(rl_call *call);

/* Also allowed without having joined. False: the application stopped the call. */
bool rl_poll_leave(rl_call *call);

#endif
