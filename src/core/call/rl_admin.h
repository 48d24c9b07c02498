/* Lets the command-line tool send arbitrary commands, with the connections and the map of masters that locks use. */
#ifndef RL_ADMIN_H
#define RL_ADMIN_H

#include "rl_call.h"

/* Commands for one server, sent in one write and never repeated. */
typedef struct rl_admin_pipeline {
	const rl_command *commands;
	size_t count;
	int64_t blocks_us; /* how long the commands may block; added to the client's timeout */
	bool any_shape;    /* see rl_reply_reader_allow_any() */
	void (*on_reply)(void *context, const rl_reply *reply, const rl_endpoint *server);
	void *context;
} rl_admin_pipeline;

/*
 * Returns an endpoint for the data server or sentinel at an address, with the client's login. The caller releases it.
 * Returns NULL if the address is invalid.
 */
rl_endpoint *rl_admin_endpoint(const rl_client *client, const char *address, bool sentinel);

/*
 * Sends the commands, and passes each reply to on_reply(). On failure it returns false and sets the error, in which
 * RL_UNCERTAIN means that the server closed the connection instead of replying.
 */
bool rl_admin_send(const rl_client *client, rl_endpoint *server, const rl_admin_pipeline *pipeline, rl_error *error);

/*
 * Refreshes client->masters, from the sentinels or from the first node that has a slot table. On failure it returns
 * false and sets the error.
 */
bool rl_admin_discover(const rl_client *client, rl_error *error);

/* Iterates over the replicas of a cluster's master; start with *position = 0. NULL: there are no more. */
const rl_endpoint *rl_admin_next_replica(const rl_masters *masters, const rl_endpoint *master, int *position);

#endif
