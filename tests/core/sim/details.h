/* The details of a holder: what the processes store, and the rules for it. */
#ifndef DETAILS_H
#define DETAILS_H

#include "node.h"
#include "process.h"

/* Gives the process's new lock its details, if the schedule has any. */
void details_give(process *process);

/* Checks the details after a node has run a script on the lock. */
void details_after_script(node *node, int client, rl_script_id id, int64_t verdict);

#endif
