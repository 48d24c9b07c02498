/*
 * Asks where the masters are now, while a server is silent: the sentinels, or a node of the DSN and one more node of
 * the cluster. The answers update the client's map. Nothing here blocks.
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
	rl_connection *nodes[RL_DISCOVERY_NODES]; /* NULL: answered or failed */
	bool asked[RL_DISCOVERY_NODES];
} rl_discovery;

/* For a client whose masters can change. end: when the caller will call rl_discovery_end() at the latest. */
void rl_discovery_begin(rl_discovery *discovery, const rl_client *client, const rl_endpoint *silent, int64_t moment,
	int64_t end);

/* Goes on as far as it can. True: no more answers will come. */
bool rl_discovery_step(rl_discovery *discovery, int64_t moment);

/* A connection that waits for rl_connection_log_in(), or NULL. */
rl_connection *rl_discovery_asks_login(const rl_discovery *discovery);

/* Closes the connections that have not answered. A forked child must not call it. */
void rl_discovery_end(rl_discovery *discovery);

#endif
