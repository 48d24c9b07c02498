/*
 * Finds out where the masters are while a server is silent. It asks the sentinels or, in a cluster, one node of the DSN
 * and one other node. The answers update the client's map. Nothing here blocks.
 */
#ifndef RL_DISCOVERY_H
#define RL_DISCOVERY_H

#include "rl_sentinels.h"

enum {
	RL_DISCOVERY_NODES = 2
};

typedef struct rl_discovery {
	const rl_client *client;
	bool asks_sentinels;
	rl_sentinels sentinels;
	rl_connection *nodes[RL_DISCOVERY_NODES]; /* an entry becomes NULL when its node has answered or failed */
	bool asked[RL_DISCOVERY_NODES];
} rl_discovery;

/* Begins a discovery for a client whose masters can change. The caller must call rl_discovery_end() by `end`. */
void rl_discovery_begin(rl_discovery *discovery, const rl_client *client, const rl_endpoint *silent, int64_t moment,
	int64_t end);

/* Advances as far as it can without blocking. Returns true when no more answers will come. */
bool rl_discovery_step(rl_discovery *discovery, int64_t moment);

/* A connection that waits for rl_connection_log_in(), or NULL. */
rl_connection *rl_discovery_asks_login(const rl_discovery *discovery);

/* Closes the connections that have not answered. A forked child must not call it. */
void rl_discovery_end(rl_discovery *discovery);

#endif
