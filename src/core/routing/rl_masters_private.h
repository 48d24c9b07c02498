/* Shared by masters.c (the map), routes.c (which server to ask), slots.c (CLUSTER SLOTS) and masters_merge.c. */
#ifndef RL_MASTERS_PRIVATE_H
#define RL_MASTERS_PRIVATE_H

#include "rl_masters.h"

typedef struct rl_server {
	rl_endpoint *endpoint;
	char id[41];              /* in the cluster; "": not known */
	int64_t avoided_until;    /* somebody else is asked first */
	int64_t spared_until;     /* and it is not asked even if they name it */
	int64_t distrusted_until;
	int64_t failed_at;        /* 0: never, or it has sent a table since */
	unsigned turn;            /* rl_masters.turn when it was chosen last */
	int redirected_slot;      /* the last one that it redirected, counted from 1 */
	int replica_of;           /* in the last slot table: the place of its master, counted from 1; 0: none */
	bool in_dsn;              /* the DSN names it */
	bool listed;              /* in the last answer to CLUSTER SLOTS, or named since */
} rl_server;

/* The place of the server in masters->servers; it is added if it is new. -1: no memory. */
int rl_masters_place(rl_masters *masters, const char *host, int port);

/* NULL: the map has no server with that address. */
rl_server *rl_masters_entry(const rl_masters *masters, const rl_endpoint *endpoint);

/* Records that the map has changed, for rl_masters_merge(). */
void rl_masters_revise(rl_masters *masters);

#endif
