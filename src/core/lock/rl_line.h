/*
 * Under a scheduler, the fibers of a thread that wait for one lock form a local queue, the line. Only the first fiber
 * talks to Redis, so the whole line needs one connection, and other processes do not have to wait behind all of its
 * fibers.
 *
 * A call without a wait bypasses the line, and so does the last try of a fiber whose wait has run out. downgrade() does
 * not let in readers that are behind a writer in the line. Except on a quorum, a process that starts waiting only has
 * to wait for one fiber of each other process.
 *
 * At most 128 lines wait in Redis, and the others poll. If the event loop is busy for more than half a second, a fiber
 * can miss its turn.
 */
#ifndef RL_LINE_H
#define RL_LINE_H

#include "../call/rl_scheduler.h"
#include "rl_lock.h"

/* Waits in line, then calls rl_topology.acquire(). The lock may be held even if the result is RL_INTERRUPTED. */
rl_status rl_line_acquire(rl_lock *lock, rl_call *call, const rl_slice *chosen);

/* Lets the next fiber in line try at once after a release. Only call it with a scheduler, whose code it may run. */
void rl_line_note_release(const rl_lock *lock, const rl_client *client);

/* Whether fibers are in line for any of these locks. */
bool rl_line_exists(const rl_call *call, const rl_lock *locks, int count);

/* Frees the places of fibers that will never resume, as after a fatal error. */
void rl_line_free_all(rl_scheduler *scheduler);

#endif
