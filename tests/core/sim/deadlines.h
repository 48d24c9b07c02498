/* The rule that an acquire which arrives after its deadline gets nothing, for every kind of lock. */
#ifndef DEADLINES_H
#define DEADLINES_H

#include "node.h"
#include "process.h"

void deadlines_begin(void);

/* The process begins to acquire a lock, permits or a set. */
void deadlines_call_begins(const process *caller, int64_t wait_us);

/* The current process writes an acquire on that connection. */
void deadlines_acquire_sent(const wire *wire);

/* A node runs a script. The arguments begin with its keys, and count includes them. */
void deadlines_before_script(node *node, rl_script_id id, const store_text *arguments, int keys, int count);
void deadlines_after_script(const node *node, const wire *wire, rl_script_id id, bool granted, const rl_buffer *reply);

#endif
