/* The internals of a pool. Only pool.c and pool_health.c include this file. */
#ifndef RL_POOL_PRIVATE_H
#define RL_POOL_PRIVATE_H

#include "rl_pool.h"
#include "rl_returned.h"

#include <string.h>

typedef enum use {
	USE_BUSY,
	USE_IDLE,
	USE_SPARE,
	USE_PARKED
} use;

typedef struct entry {
	struct entry *next; /* the most recently used one first */
	rl_connection *connection;
	use use;
	bool probes;    /* it began with a probe, whose answer the pool has not seen yet */
	bool overtaken; /* parked, and the server has answered on another connection since */
} entry;

struct rl_pool {
	entry *first;
	int process;
	rl_stats *stats;
	int64_t idle_us; /* after this time without a command an idle connection is closed */
	rl_returned *returned;
	rl_health *health;
	bool used; /* the pool has been used since the last request ended */
	bool parks_nothing;
	bool reuses_logins; /* see rl_pool_reuse_logins() */
	int broken;         /* how many connections have broken and have not been replaced yet */
};

static inline bool leads_to(const entry *each, const rl_endpoint *server)
{
	return strcmp(rl_connection_endpoint(each->connection)->address, server->address) == 0;
}

/* Whether the server has left so many connections unanswered that a new one must begin with a probe. */
bool rl_pool_is_stalled(const rl_pool *pool, const rl_endpoint *server);

/*
 * Backs off from a server whose new connection broke before its first answer, and after its call had ended. A quorum
 * does not wait for its slowest node, so without this every call would try that node again. This does not apply to a
 * connection that once worked, because its failure says nothing about a new one.
 */
void rl_pool_note_late_failure(rl_pool *pool, const rl_endpoint *server);

/* Makes a connection that was just opened begin with a probe. */
void rl_pool_add_probe(const rl_pool *pool, entry *added);

#endif
