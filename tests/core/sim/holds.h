/* Minimum holds: what the processes do, and the rules for it. */
#ifndef HOLDS_H
#define HOLDS_H

#include "node.h"
#include "process.h"

void holds_begin(void);

/* Randomly gives the lock a minimum hold, before its first release. Returns when the hold ends, or 0 if it has none. */
int64_t holds_draw(process *process);

/* Records that a release with a minimum hold has succeeded. */
void holds_promised(int64_t until);

/* Checks that a successful acquire or attach, which began at that moment, has not broken a minimum hold. */
void holds_check_acquired(const process *process, int64_t started);

/* Returns what is wrong with the lock key after the script "hold", or NULL if nothing is. */
const char *holds_judge(const store_key *before, const store_key *after, store_text token, int64_t verdict);

#endif
