/* The single failure in a schedule of renewal.c, and the faults that it excuses. */
#ifndef INCIDENT_H
#define INCIDENT_H

#include "process.h"

/* Draws what happens, to which server, and when. */
void incident_plan(void);

/* The program of the process that causes the incident. */
void incident_run(process *process);

int64_t incident_start(void);

/* Whether it is a slot migration that takes long, while all servers are healthy. */
bool incident_is_migration(void);

/* Whether the master of this key may be unable to renew a lease because of the incident. */
bool incident_affects(store_text key);

/* Every call that begins after this moment must succeed. */
int64_t incident_recovered_at(void);

#endif
