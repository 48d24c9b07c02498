/*
 * An event loop. The workers of a schedule stand for the fibers of one thread: they share a clock, a process id and the
 * line of waiters. The loop resumes them early, late, or with a cancellation.
 */
#ifndef SCHEDULER_H
#define SCHEDULER_H

#include "process.h"

/* Gives the workers the scheduler, if the schedule has one. */
void scheduler_begin(void);

/* The rules for the line, at the end of an acquire. */
void scheduler_check_acquire(const process *process, rl_status status);

#endif
