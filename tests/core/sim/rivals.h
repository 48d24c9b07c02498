/* The rules on which the frameworks rely when they let a job go on after a loss: only a rival leaves a larger fence. */
#ifndef RIVALS_H
#define RIVALS_H

#include "node.h"
#include "process.h"

void rivals_begin(void);

/* Call these before and after a node runs a script on the lock. `was_there`: whether the lock key existed. */
void rivals_before_script(node *node);
void rivals_after_script(node *node, int client, rl_script_id id, bool was_there, int64_t verdict);

/* Call it when an acquire or an attach of the process has succeeded. */
void rivals_acquired(const process *process);

/* Inspects the lock that the process has lost, as a checkpoint does. Returns true if Redis shows no rival. */
bool rivals_are_absent(process *process);

#endif
