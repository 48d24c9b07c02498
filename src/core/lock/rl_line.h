/*
 * Under a scheduler, the fibers of a thread that wait for one lock form a line. Only the first one talks to Redis, so
 * they need one connection between them, and other processes do not queue behind all of them.
 */
#ifndef RL_LINE_H
#define RL_LINE_H

#include "../call/rl_scheduler.h"
#include "rl_lock.h"

/* rl_topology.acquire(), after waiting in line. The lock may be held although the result is RL_INTERRUPTED. */
rl_status rl_line_acquire(rl_lock *lock, rl_call *call, const rl_slice *chosen);

/* Lets the next fiber try at once. Only under a scheduler, whose code it may run. */
void rl_line_note_release(const rl_lock *lock, const rl_client *client);

/* Whether fibers are in line for any of these locks. */
bool rl_line_exists(const rl_call *call, const rl_lock *locks, int count);

/* Frees the places of fibers that will never resume, as after a fatal error. */
void rl_line_free_all(rl_scheduler *scheduler);

#endif
