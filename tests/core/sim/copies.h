/* The rules for a lock that a repair copies to a node of a quorum. */
#ifndef COPIES_H
#define COPIES_H

#include "node.h"
#include "process.h"

void copies_begin(void);

/*
 * Call these before and after a node runs a script on the lock. `before` is the earlier lock key, or NULL if there was
 * none.
 */
void copies_before_script(node *node);
void copies_after_script(node *node, int client, rl_script_id id, const store_key *before, const store_text *values,
	int64_t verdict);

/* Checks that no copy is left. Call it when the process has released the lock and all its messages have arrived. */
void copies_check_released(const process *process);

#endif
