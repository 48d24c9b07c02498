/* What masters.c (where the masters are) and slots.c (the answer to CLUSTER SLOTS) share, and nobody else. */
#ifndef RL_MASTERS_PRIVATE_H
#define RL_MASTERS_PRIVATE_H

#include "rl_masters.h"

typedef struct rl_server {
	rl_endpoint *endpoint;
	char id[41];              /* in the cluster; "": not known */
	int64_t avoided_until;    /* somebody else is asked first */
	int64_t spared_until;     /* and it is not asked even if they name it */
	int64_t distrusted_until;
	bool in_dsn;              /* the DSN names it */
	bool listed;              /* in the last answer to CLUSTER SLOTS, or named since */
} rl_server;

/* The place of the server in masters->servers; it is added if it is new. -1: no memory. */
int rl_masters_place(rl_masters *masters, const char *host, int port);

/* Records that the map has changed, for rl_masters_merge(). */
void rl_masters_revise(rl_masters *masters);

#endif
