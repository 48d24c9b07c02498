#include "rl_returned.h"

#include "../base/rl_clock.h"
#include "../net/rl_redirection.h"

#include <stdlib.h>

enum {
	/* After so many tries the lock stays until its lease ends. */
	TRIES_MAX = 100,
	/* How much longer each pause is than the one before. All of them together take ten seconds. */
	PAUSE_US = 2 * RL_US_PER_MS,
	/* How long it waits for a connection to its own server, before any node of the cluster is asked. */
	PATIENCE_US = 100 * RL_US_PER_MS
};

struct rl_returned {
	rl_returned *next;
	rl_endpoint *server;
	bool asks;          /* the server wants ASKING before it */
	bool moving;        /* the slot is open: some keys are here, and some are there */
	int64_t returned_at;
	size_t length;
	char copy[];
};

/* Takes over the server; NULL: there was no memory for it. */
static void append(rl_returned **list, rl_endpoint *server, bool asks, bool moving, rl_slice copy)
{
	rl_returned *returned = malloc(sizeof(*returned) + copy.length);

	if (returned == NULL || server == NULL) {
		rl_endpoint_release(server);
		free(returned);
		return;
	}
	*returned = (rl_returned) {
		.server = server, .asks = asks, .moving = moving, .returned_at = rl_clock_now(), .length = copy.length
	};
	memcpy(returned->copy, copy.data, copy.length);
	/* At the end: releases of one lock stay in order. */
	while (*list != NULL) {
		list = &(*list)->next;
	}
	*list = returned;
}

void rl_returned_add(rl_returned **list, rl_endpoint *answered, rl_slice error, rl_slice copy)
{
	/* The last one passes only where another server can be the master. */
	static const char *const passing[] = {"TRYAGAIN", "CLUSTERDOWN", "NOSCRIPT", "READONLY"};
	const size_t count = answered->deployment != NULL ? 4 : 3;
	rl_redirection redirection;

	if (copy.data[copy.length - 1] >= TRIES_MAX) {
		return;
	}
	if (rl_redirection_read(error, &redirection)) {
		rl_command command, reduced;
		rl_endpoint *target;

		/* Redis 6 answers ASK as soon as one key is missing, although the lock may still be there. */
		rl_command_restore(&command, copy);
		if (redirection.asks && rl_command_reduce(&command, &reduced)) {
			append(list, rl_endpoint_retain(answered), false, true, copy);
			return;
		}
		target = rl_redirection_endpoint(&redirection, answered);
		if (target != NULL && strcmp(target->address, answered->address) == 0) {
			rl_endpoint_reconnect(target, rl_clock_now());
		}
		append(list, target, redirection.asks, redirection.asks, copy);
		return;
	}
	for (size_t i = 0; i < count; i++) {
		if (rl_slice_begins_with(error, passing[i])) {
			append(list, rl_endpoint_retain(answered), false, i == 0, copy);
		}
	}
}

void rl_returned_keep(rl_returned **list, rl_endpoint *server, const rl_command *command)
{
	rl_buffer copy = {0};

	if (rl_command_copy(command, &copy) && rl_buffer_append(&copy, "", 1)) {
		append(list, rl_endpoint_retain(server), false, false, rl_slice_make(copy.data, copy.length));
	}
	rl_buffer_free(&copy);
}

rl_endpoint *rl_returned_server(const rl_returned *list)
{
	return list->server;
}

static void remove_first(rl_returned **list)
{
	rl_returned *gone = *list;

	*list = gone->next;
	rl_endpoint_release(gone->server);
	free(gone);
}

static void send(const rl_returned *returned, rl_connection *connection, int64_t moment)
{
	rl_command command, reduced;

	if (returned->asks) {
		rl_command_init_plain(&command, "ASKING");
		rl_connection_send(connection, &command, RL_BY_TEXT, moment);
	}
	rl_command_restore(&command, rl_slice_make(returned->copy, returned->length));
	if (returned->moving && rl_command_reduce(&command, &reduced)) {
		command = reduced;
	}
	rl_connection_send(connection, &command, RL_BY_TEXT, moment);
	rl_connection_disown_replies(connection);
	rl_connection_keep_release(connection, &command, returned->copy[returned->length - 1] + 1);
}

/* In another database, or as another user, the release would not find its lock. */
static bool is_same_login(const rl_endpoint *a, const rl_endpoint *b)
{
	return strcmp(a->address, b->address) == 0 && a->database == b->database
		&& strcmp(a->user == NULL ? "" : a->user, b->user == NULL ? "" : b->user) == 0;
}

static bool is_due(const rl_returned *returned, const rl_endpoint *server, int64_t moment)
{
	const int tries = returned->copy[returned->length - 1];

	if (is_same_login(returned->server, server)) {
		return moment >= returned->returned_at + tries * PAUSE_US;
	}
	return returned->server->deployment != NULL && returned->server->deployment == server->deployment
		&& moment >= returned->returned_at + PATIENCE_US;
}

void rl_returned_send(rl_returned **list, rl_connection *connection, int64_t moment)
{
	while (*list != NULL) {
		if (is_due(*list, rl_connection_endpoint(connection), moment)) {
			send(*list, connection, moment);
			remove_first(list);
		} else {
			list = &(*list)->next;
		}
	}
}

void rl_returned_drop(rl_returned **list)
{
	while (*list != NULL) {
		remove_first(list);
	}
}
