/*
 * Schedules that check progress. One process holds leases on every master and runs the real code of src/core/keeper;
 * another one keeps taking locks. One planned incident happens, so the rules know which masters are reachable when.
 */
#ifndef RENEWAL_H
#define RENEWAL_H

/* Plans the incident and starts the processes. */
void renewal_begin(void);

#endif
