/* Minimum holds: what the processes do, and the rules for it. */
#ifndef HOLDS_H
#define HOLDS_H

#include "node.h"
#include "process.h"

void holds_begin(void);

/* Before the first release of an ownership: may give the lock a minimum hold. Returns when that ends; 0: it has none. */
int64_t holds_draw(process *process);

/* A release with a minimum hold has succeeded. */
void holds_promised(int64_t until);

/* An acquire or attach that began at that moment has succeeded. */
void holds_check_acquired(const process *process, int64_t started);

/* What is wrong with the lock key after the script "hold". NULL: nothing. */
const char *holds_judge(const store_key *before, const store_key *after, store_text token, int64_t verdict);

#endif
