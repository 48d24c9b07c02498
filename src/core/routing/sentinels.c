#include "rl_sentinels.h"

#include "../base/rl_clock.h"

#include <stdio.h>

/* How long those that do not answer are waited for. One that works needs far less. */
enum { PATIENCE_US = 300 * RL_US_PER_MS };

enum { STEP_US = 100 * RL_US_PER_MS };

static void close_question(rl_sentinels *sentinels, int i, bool reusable)
{
	rl_pool *pool = sentinels->client->runtime->connections;

	sentinels->unresolved |= rl_connection_is_resolving(sentinels->connections[i]);
	if (reusable) {
		rl_pool_give(pool, sentinels->connections[i]);
	} else {
		rl_pool_drop(pool, sentinels->connections[i]);
	}
	sentinels->connections[i] = NULL;
	sentinels->open--;
}

static void send_question(rl_sentinels *sentinels, int i, int64_t moment)
{
	const rl_endpoint *dsn = sentinels->client->endpoint;
	rl_command command;

	rl_command_init_plain(&command, "SENTINEL");
	rl_command_add(&command, rl_slice_text("GET-MASTER-ADDR-BY-NAME"));
	rl_command_add(&command, rl_slice_text(dsn->sentinel));
	rl_connection_send(sentinels->connections[i], &command, RL_BY_TEXT, moment);
	sentinels->asked[i] = true;
}

/* Sentinels have a log-in of their own, which is easily forgotten. */
static void name_the_log_in(rl_error *error)
{
	const size_t used = strlen(error->message);

	if (strcmp(error->code, "NOAUTH") == 0 || strcmp(error->code, "WRONGPASS") == 0) {
		snprintf(error->message + used, sizeof(error->message) - used,
			" (this is a Sentinel; set its credentials with the options sentinel_user and sentinel_password)");
	}
}

/* An address, or nil from one that does not know the name. */
static void read_answer(rl_sentinels *sentinels, int i, const rl_reply *reply)
{
	const rl_client *client = sentinels->client;
	const char *who = client->endpoint->seeds[i]->display;
	int64_t port;

	if (reply->type == RL_REPLY_ERROR) {
		rl_slice text = rl_reply_text(reply, &reply->root);

		rl_error_set_reply(&sentinels->error, who, text.data, text.length);
		name_the_log_in(&sentinels->error);
	} else if (reply->type == RL_REPLY_ARRAY && reply->element_count == 2 && reply->elements[0].type == RL_REPLY_STRING
			&& rl_reply_number(reply, 1, 1, 65535, &port)) {
		sentinels->named[i] = rl_masters_server(client->masters, rl_reply_text(reply, &reply->elements[0]), (int) port);
	} else {
		rl_error_set(&sentinels->error, RL_SERVER,
			"%s: this Sentinel monitors no master named \"%s\"; check the sentinel option in the DSN", who,
			client->endpoint->sentinel);
	}
}

static void open_question(rl_sentinels *sentinels, int i, bool fresh, int64_t moment)
{
	const rl_masters *masters = sentinels->client->masters;
	rl_connection *connection = rl_pool_take(sentinels->client->runtime->connections, masters->dsn->seeds[i], fresh);
	const bool reused = !fresh && connection != NULL && rl_connection_opened_at(connection) < moment;

	sentinels->connections[i] = connection;
	sentinels->asked[i] = false;
	sentinels->reopen_at[i] = reused ? moment + rl_sentinels_patience(masters) : 0;
	sentinels->open += connection != NULL;
}

/* Only matters while searching: otherwise the whole question ends earlier. */
static void check_timeouts(rl_sentinels *sentinels, int i, int64_t moment)
{
	const rl_client *client = sentinels->client;
	const rl_connection *connection = sentinels->connections[i];

	if (sentinels->reopen_at[i] != 0) {
		if (moment >= sentinels->reopen_at[i]) {
			/* The address may lead to another machine by now. */
			close_question(sentinels, i, false);
			open_question(sentinels, i, true, moment);
		}
	} else if (moment >= rl_connection_used_at(connection)
			+ (sentinels->asked[i] ? client->timeout_us : client->connect_timeout_us)) {
		sentinels->timed_out = true;
		close_question(sentinels, i, false);
	}
}

static void step(rl_sentinels *sentinels, int64_t moment)
{
	for (int i = 0; i < sentinels->count; i++) {
		rl_connection *connection = sentinels->connections[i];
		const rl_reply *reply;

		if (connection == NULL) {
			continue;
		}
		switch (rl_connection_receive(connection, &reply)) {
			case RL_FAILED:
				sentinels->error = *rl_connection_error(connection);
				name_the_log_in(&sentinels->error);
				close_question(sentinels, i, false);
				break;
			case RL_READY:
				read_answer(sentinels, i, reply);
				close_question(sentinels, i, true);
				break;
			case RL_PENDING:
				if (!sentinels->asked[i] && rl_connection_is_ready(connection)) {
					send_question(sentinels, i, moment);
				} else if (sentinels->searching) {
					check_timeouts(sentinels, i, moment);
				}
				break;
		}
	}
}

/* The server that most of them name, and how many do. NULL: nobody has named one. */
static rl_endpoint *leader(const rl_sentinels *sentinels, int *votes)
{
	rl_endpoint *first = NULL;

	*votes = 0;
	for (int i = 0; i < sentinels->count; i++) {
		int same = 0;

		for (int j = 0; j < sentinels->count; j++) {
			same += sentinels->named[j] == sentinels->named[i];
		}
		if (sentinels->named[i] != NULL && same > *votes) {
			first = sentinels->named[i];
			*votes = same;
		}
	}
	return first;
}

int64_t rl_sentinels_patience(const rl_masters *masters)
{
	return 2 * masters->lookup_us > PATIENCE_US ? 2 * masters->lookup_us : PATIENCE_US;
}

void rl_sentinels_ask(rl_sentinels *sentinels, const rl_client *client, int64_t moment, int64_t end)
{
	const rl_endpoint *dsn = client->endpoint;

	memset(sentinels, 0, sizeof(*sentinels));
	sentinels->client = client;
	sentinels->count = dsn->seed_count < RL_SENTINELS_MAX ? dsn->seed_count : RL_SENTINELS_MAX;
	sentinels->searching = client->masters->master == NULL;
	sentinels->revision = client->masters->revision;
	sentinels->started = moment;
	sentinels->until = sentinels->searching ? end : rl_clock_earlier(moment + rl_sentinels_patience(client->masters), end);
	for (int i = 0; i < sentinels->count; i++) {
		open_question(sentinels, i, false, moment);
	}
	step(sentinels, moment);
}

void rl_sentinels_end(rl_sentinels *sentinels, bool reusable)
{
	for (int i = 0; i < sentinels->count; i++) {
		if (sentinels->connections[i] != NULL) {
			rl_connection_disown_replies(sentinels->connections[i]);
			close_question(sentinels, i, reusable);
		}
	}
}

bool rl_sentinels_step(rl_sentinels *sentinels, int64_t moment)
{
	rl_masters *masters = sentinels->client->masters;
	int votes;

	step(sentinels, moment);
	if (leader(sentinels, &votes) != NULL && sentinels->searching) {
		/* The first answer shows how long the others should need. */
		sentinels->searching = false;
		masters->lookup_us = rl_clock_earlier(moment - sentinels->started, sentinels->client->timeout_us / 2);
		sentinels->until = rl_clock_earlier(sentinels->until, moment + PATIENCE_US);
	}
	return votes > sentinels->count / 2 || sentinels->open == 0 || moment >= sentinels->until;
}

bool rl_sentinels_wait(const rl_sentinels *sentinels, int64_t moment)
{
	rl_connection *waiting[RL_SENTINELS_MAX];
	int count = 0;

	for (int i = 0; i < sentinels->count; i++) {
		if (sentinels->connections[i] != NULL) {
			waiting[count++] = sentinels->connections[i];
		}
	}
	return rl_connection_wait(waiting, count, moment, rl_clock_earlier(sentinels->until, moment + STEP_US));
}

rl_endpoint *rl_sentinels_decide(rl_sentinels *sentinels)
{
	const rl_runtime *runtime = sentinels->client->runtime;
	rl_masters *masters = sentinels->client->masters;
	rl_endpoint *master;
	bool late, silent;
	int votes;

	while (!rl_sentinels_step(sentinels, rl_runtime_now(runtime))) {
		rl_sentinels_wait(sentinels, rl_runtime_now(runtime));
	}
	/* If the master has changed since the question, that news is fresher than these answers. */
	master = masters->revision != sentinels->revision ? masters->last_master : leader(sentinels, &votes);
	late = rl_runtime_now(runtime) >= sentinels->until;
	silent = sentinels->timed_out || sentinels->open > 0;
	rl_sentinels_end(sentinels, !late);
	if (master != NULL) {
		rl_masters_set(masters, master, runtime->connections);
	} else if (late || sentinels->timed_out || sentinels->error.status == RL_OK) {
		rl_error_set(&sentinels->error, RL_CONNECTION, "%s: no sentinel answers%s", sentinels->client->endpoint->display,
			sentinels->unresolved ? RL_DNS_HINT : "");
		sentinels->error.timed_out = silent;
	}
	return master;
}
