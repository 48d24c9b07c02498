/*
 * A second actor of a process: it renews the lease of the first worker in the background, as src/core/keeper does, while
 * that one does with its lock what it likes. The last worker plays it, with the clock of the first one.
 */
#ifndef KEEPING_H
#define KEEPING_H

#include "process.h"

/* Decides whether somebody keeps leases in this schedule. */
void keeping_begin(bool possible);

/* The worker that does it; -1: nobody. */
int keeping_actor(void);

/* What it does. */
void keeping_work(process *process);

/* The process has got the lock. */
void keeping_got(process *process);

/* The end of the lease as its owner knows it, by its clock. */
int64_t keeping_valid_until(const process *process);

#endif
