/*
 * What the files of a waiter share, and nobody else: wait_place.c (the place in the queue: BLPOP, and what
 * leaving takes), wait_poke.c (the look at the lock now and then, on a second connection), wait_cancel.c (what a
 * waiter gives back) and wait.c (the wait itself).
 */
#ifndef RL_WAIT_PRIVATE_H
#define RL_WAIT_PRIVATE_H

#include "../base/rl_clock.h"
#include "rl_wait.h"

/* Without a second connection the queue is left this often, to look at the lock. */
enum { RL_WAIT_SLICE_US = 1000 * RL_US_PER_MS };

/* A master that leaves a poke unanswered for this long may have been replaced. */
enum { RL_WAIT_OVERDUE_US = 200 * RL_US_PER_MS };

static inline int64_t rl_waiter_now(const rl_waiter *waiter)
{
	return rl_runtime_now(waiter->call->runtime);
}

static inline bool rl_waiter_is_forked(const rl_waiter *waiter)
{
	return rl_runtime_process(waiter->call->runtime) != waiter->process;
}

/* Closes one of the two connections, if it is there. */
static inline void rl_waiter_drop(const rl_waiter *waiter, rl_connection **connection)
{
	if (*connection != NULL) {
		rl_pool_drop(waiter->call->runtime->connections, *connection);
		*connection = NULL;
	}
}

/* Gives a reservation to the next waiter. */
void rl_waiter_pass_on(rl_waiter *waiter);

/* Gives back the ticket and the reservation. The waiter has at least one of them. */
void rl_waiter_cancel(rl_waiter *waiter);

/* A poke in flight could restore the entry of a waiter that has left, so this sends a cancellation behind it. */
void rl_waiter_cancel_poke(rl_waiter *waiter);

/* Takes a place in the queue. False: *wake says why the wait is over. */
bool rl_waiter_take_place(rl_waiter *waiter, rl_wake *wake);

/* Looks at the blocked connection. True: go on waiting; false: *wake says why the wait is over. */
bool rl_waiter_check_place(rl_waiter *waiter, rl_wake *wake);

/* For a waiter that polls. True: it is time to try BLPOP again. */
bool rl_waiter_end_polling(const rl_waiter *waiter);

/*
 * When to poke next, after the holder's lease was seen: about every second, right after the lease's end, and every 10 to
 * 20 ms while clients of another library take turns.
 */
void rl_waiter_schedule_poke(rl_waiter *waiter, int64_t left_ms);

/* Acts on the answer to a poke that was sent in a batch. False: it failed, and a try of its own must say why. */
bool rl_waiter_take_batched_poke(rl_waiter *waiter);

/* Takes the second connection, and pokes as soon as it can. */
void rl_waiter_begin_poke(rl_waiter *waiter);

/* Gives the second connection up. Releases that were on it before the poke still arrive. */
void rl_waiter_discard_poker(rl_waiter *waiter);

/* Looks at the second connection. */
void rl_waiter_check_poke(rl_waiter *waiter);

#endif
