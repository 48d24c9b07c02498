/*
 * Workers that take overlapping sets of names, on one server, a cluster or a quorum, with answers that take up to most
 * of a command timeout. No name has two holders, its fences grow, and each call ends within its bound.
 */
#ifndef SETS_H
#define SETS_H

#include "process.h"

void sets_begin(void);
void sets_work(process *process);

#endif
