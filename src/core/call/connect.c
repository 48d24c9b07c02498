/* Gives a call a connection that is ready, to the current master of its lock. */
#include "rl_call_private.h"

/* A connect that fails after this long counts as an outage. */
enum {
	PATIENCE_US = 100 * RL_US_PER_MS
};

static rl_connection *take_from_pool(const rl_call *call)
{
	rl_pool *pool = call->runtime->connections;
	rl_connection *connection = call->send_moment != 0 && call->failed == NULL
		? rl_pool_take_only(pool, call->server, call->send_moment)
		: NULL;

	if (connection != NULL) {
		return connection;
	}
	if (call->in_passing && call->server->asks_login && call->failed != call->server) {
		return rl_pool_take_any(pool, call->server);
	}
	connection = rl_pool_take_bounded(pool, call->server, call->failed == call->server);
	if (connection != NULL && rl_connection_has_probe(connection) && !call->in_passing
		&& rl_call_now(call) - rl_connection_opened_at(connection) > PATIENCE_US) {
		/* Replace an old probe. Its network path may be dead, while a new connection would reach the server. */
		rl_pool_discard(pool, connection);
		connection = rl_pool_take_bounded(pool, call->server, true);
	}
	return connection;
}

/*
 * Waits for a new connection to become ready. A probe is sent in place of the command, so it gets the command's
 * timeout, and is retried as the command would be.
 */
static rl_waited wait_until_ready(rl_call *call, rl_connection *connection, int64_t moment, int64_t until)
{
	const rl_client *client = call->client;
	const int64_t end = call->end;
	int64_t patience = client->connect_timeout_us;
	rl_waited how;

	if (rl_connection_has_probe(connection) && !call->in_passing && client->timeout_us != patience) {
		how = rl_call_wait_for_master(call, connection, NULL, moment,
			rl_clock_earlier(moment + rl_clock_earlier(patience, client->timeout_us), until));
		if (how != RL_WAITED_TIMEOUT || rl_call_knows_other_master(call)) {
			return how;
		}
		patience = rl_connection_is_probing(connection) ? client->timeout_us : patience;
	}
	how = rl_call_wait_for_master(call, connection, NULL, rl_call_now(call),
		rl_clock_earlier(moment + patience, until) + call->end - end);
	call->reused = how == RL_WAITED_TIMEOUT && rl_connection_is_probing(connection) && !call->once;
	return how;
}

static rl_connection *connect_to_server(rl_call *call, rl_connection *connection, int64_t until, rl_exchange *exchange)
{
	rl_pool *pool = call->runtime->connections;
	rl_health *health = rl_pool_health(pool, call->server);
	const int64_t moment = rl_call_now(call), end = call->end;
	bool unreachable;
	rl_waited how;

	if (call->in_passing && health != NULL && call->started < health->unreachable_until) {
		rl_pool_drop(pool, connection);
		rl_error_set(call->error, RL_CONNECTION,
			"%s: this server was skipped because it could not be reached a moment ago", call->server->display);
		exchange->outcome = RL_UNSENT;
		return NULL;
	}
	call->send_moment = 0;
	how = wait_until_ready(call, connection, moment, until);
	/*
	 * Only a timeout or a slow failure marks the server as unreachable. A quick refusal costs no time, and its cause
	 * may lie with this client: its login, its TLS settings or its descriptors.
	 */
	unreachable = how == RL_WAITED_TIMEOUT
		? !rl_connection_is_probing(connection)
		: how == RL_WAITED_FAILED && rl_call_now(call) - moment - (call->end - end) >= PATIENCE_US;
	if (how != RL_WAITED_READY) {
		exchange->stalled = how == RL_WAITED_TIMEOUT && rl_connection_is_probing(connection);
		rl_call_end_unsent(call, connection, exchange, how);
	}
	health = rl_pool_health(pool, call->server);
	if (health != NULL && (unreachable || how == RL_WAITED_READY)) {
		health->unreachable_until = unreachable ? rl_call_now(call) + RL_OUTAGE_US : 0;
	}
	return how == RL_WAITED_READY ? connection : NULL;
}

rl_connection *rl_call_take(rl_call *call, int64_t until, rl_exchange *exchange)
{
	rl_connection *connection;

	if (rl_masters_can_change(call->client->masters) && !rl_call_route(call) && !rl_call_find_master(call)) {
		exchange->outcome = call->stopped ? RL_STOPPED : RL_UNSENT;
		return NULL;
	}
	if (rl_call_avoids_server(call) && !rl_call_await_recovery(call, until, exchange)) {
		return NULL;
	}
	connection = take_from_pool(call);
	if (connection == NULL) {
		exchange->outcome = RL_UNSENT;
		rl_error_set(call->error, RL_SYSTEM, "out of memory");
		return NULL;
	}
	call->reused = rl_call_can_send(call, connection);
	return call->reused ? connection : connect_to_server(call, connection, until, exchange);
}
