/* Connects a call to the current master of its lock, and notices when another server takes over. */
#include "rl_call_private.h"

#include "../routing/rl_discovery.h"

enum {
	/* A connect that fails after this long counts as an outage. */
	PATIENCE_US = 100 * RL_US_PER_MS,
	/* While a master is silent, the others are asked this often whether it was replaced. */
	DISCOVER_EVERY_US = 400 * RL_US_PER_MS,
	/* Their connections are polled, which keeps the wait for a healthy master down to one system call. */
	DISCOVERY_STEP_US = 10 * RL_US_PER_MS
};

bool rl_call_route(rl_call *call)
{
	rl_endpoint *server;

	if (call->asking || !rl_masters_can_change(call->client->masters)) {
		return true;
	}
	if (call->slot < 0) {
		call->slot = rl_slot_of(call->key);
	}
	server = rl_masters_route(call->client->masters, call->slot, rl_call_now(call));
	call->server = server != NULL ? server : call->server;
	return server != NULL;
}

bool rl_call_is_replaced(const rl_call *call)
{
	const int64_t moment = rl_call_now(call);
	const rl_endpoint *master;
	rl_sentinels sentinels;

	if (!rl_masters_can_change(call->client->masters) || rl_masters_is_cluster(call->client->masters)) {
		return false;
	}
	if (rl_masters_want_sentinels(call->client->masters, moment)) {
		rl_sentinels_ask(&sentinels, call->client, moment, call->end);
		master = rl_sentinels_decide(&sentinels);
	} else {
		/* Another fiber may have asked them. */
		master = rl_masters_owner(call->client->masters, call->slot);
	}
	return master != NULL && master != call->server;
}

/* Lets code of the application run meanwhile. False: it stopped the call or forked, and the question is over. */
static bool await_sentinels(rl_call *call, rl_sentinels *sentinels)
{
	const int process = call->process;
	int64_t interrupt_at = rl_call_now(call) + RL_CALL_SLICE_US;

	while (!rl_sentinels_step(sentinels, rl_call_now(call))) {
		if (rl_sentinels_wait(sentinels, rl_call_now(call)) && rl_call_now(call) < interrupt_at) {
			continue;
		}
		if (rl_call_interrupt(call) || call->process != process) {
			if (call->process == process) {
				rl_sentinels_end(sentinels, true);
			} else {
				rl_pool_enter_process(call->runtime->connections);
			}
			return false;
		}
		interrupt_at = rl_call_now(call) + RL_CALL_SLICE_US;
	}
	return true;
}

bool rl_call_find_master(rl_call *call)
{
	const int64_t moment = rl_call_now(call);
	const int64_t soon = moment + rl_sentinels_patience(call->client->masters);
	rl_sentinels sentinels;
	rl_endpoint *master;

	call->send_moment = 0;
	rl_sentinels_ask(&sentinels, call->client, moment,
		call->in_passing ? rl_clock_earlier(soon, call->end) : call->end);
	if (!await_sentinels(call, &sentinels)) {
		rl_error_set(call->error, RL_CONNECTION, "%s: the call was interrupted", call->client->endpoint->display);
		rl_call_note_delay(call);
		return false;
	}
	master = rl_sentinels_decide(&sentinels);
	/* The answers are as old as the question. */
	rl_masters_want_sentinels(call->client->masters, moment);
	if (master == NULL) {
		rl_error_set(call->error, sentinels.error.status, "no Sentinel names the master: %s", sentinels.error.message);
		memcpy(call->error->code, sentinels.error.code, sizeof(call->error->code));
		rl_call_note_delay(call);
		return false;
	}
	call->server = master;
	return true;
}

static const rl_endpoint *known_master(const rl_call *call)
{
	return rl_masters_owner(call->client->masters, rl_slot_of(call->key));
}

static bool has_new_master(const rl_call *call, const rl_endpoint *before)
{
	const rl_endpoint *master = known_master(call);

	return master != NULL && master != before && master != call->server;
}

/* Runs the application's login callback if the discovery needs it. RL_WAITED_TIMEOUT: the wait goes on. */
static rl_waited log_in(rl_call *call, const rl_discovery *discovery)
{
	rl_connection *connection = rl_discovery_asks_login(discovery);
	const int process = call->process;
	const bool stop = connection != NULL && rl_call_log_in(call, connection);

	if (call->process != process) {
		return RL_WAITED_FORKED;
	}
	return stop ? RL_WAITED_STOPPED : RL_WAITED_TIMEOUT;
}

/* Waits as rl_call_wait_for() does, with one discovery beside it. */
static rl_waited wait_and_discover(rl_call *call, rl_connection *connection, const rl_reply **reply, int64_t until)
{
	const rl_endpoint *master = known_master(call);
	rl_waited how = RL_WAITED_TIMEOUT;
	int64_t moment = rl_call_now(call);
	rl_discovery discovery;

	rl_discovery_begin(&discovery, call->client, call->server, moment, until);
	while (how == RL_WAITED_TIMEOUT) {
		const bool done = rl_discovery_step(&discovery, moment);

		if (moment >= until || has_new_master(call, master)) {
			break;
		}
		how = log_in(call, &discovery);
		if (how == RL_WAITED_TIMEOUT) {
			how = rl_call_wait_for(call, connection, reply, rl_call_now(call),
				done ? until : rl_clock_earlier(until, moment + DISCOVERY_STEP_US));
		}
		moment = rl_call_now(call);
	}
	if (how != RL_WAITED_FORKED) {
		rl_discovery_end(&discovery);
	} else {
		rl_pool_enter_process(call->runtime->connections);
	}
	return how;
}

static rl_waited wait_until_replaced(rl_call *call, rl_connection *connection, const rl_reply **reply, int64_t moment,
	int64_t until)
{
	/* Counted back from the end of the call, which a login callback moves. */
	const int64_t reserve = call->end - until;
	/* A master that has already failed in this call is likely to be replaced soon. */
	const int64_t delay = call->failed == call->server ? DISCOVER_EVERY_US / 4 : DISCOVER_EVERY_US;
	rl_waited how = rl_call_wait_for(call, connection, reply, moment, rl_clock_earlier(until, moment + delay));
	const rl_endpoint *master = how == RL_WAITED_TIMEOUT ? known_master(call) : NULL;

	while (how == RL_WAITED_TIMEOUT && !has_new_master(call, master)) {
		moment = rl_call_now(call);
		until = call->end - reserve;
		if (moment >= until) {
			break;
		}
		/* Without a known master, any table would look like a change. A server that is sending one is not silent. */
		if (master == NULL || rl_connection_is_in_table(connection)) {
			return rl_call_wait_for(call, connection, reply, moment, until);
		}
		how = wait_and_discover(call, connection, reply, rl_clock_earlier(until, moment + DISCOVER_EVERY_US));
	}
	return how;
}

rl_waited rl_call_wait_for_master(rl_call *call, rl_connection *connection, const rl_reply **reply, int64_t moment,
	int64_t until)
{
	if (rl_masters_can_change(call->client->masters)) {
		return wait_until_replaced(call, connection, reply, moment, until);
	}
	return rl_call_wait_for(call, connection, reply, moment, until);
}

bool rl_call_has_moved(const rl_call *call, int64_t until)
{
	int64_t moment = rl_call_now(call);
	rl_discovery discovery;

	rl_discovery_begin(&discovery, call->client, call->server, moment, until);
	while (!rl_discovery_step(&discovery, moment) && moment < until && !has_new_master(call, NULL)) {
		rl_connection_wait(NULL, 0, moment, rl_clock_earlier(until, moment + DISCOVERY_STEP_US));
		moment = rl_call_now(call);
	}
	rl_discovery_end(&discovery);
	return has_new_master(call, NULL);
}

bool rl_call_knows_other_master(const rl_call *call)
{
	return rl_masters_can_change(call->client->masters) && has_new_master(call, NULL);
}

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
		/* The path of an old probe may be dead, while a new connection would reach the server. */
		rl_pool_discard(pool, connection);
		connection = rl_pool_take_bounded(pool, call->server, true);
	}
	return connection;
}

/* A probe stands for the command, so it gets the command's time, and its repeat. */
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
		rl_error_set(call->error, RL_CONNECTION, "%s: could not be reached a moment ago", call->server->display);
		exchange->outcome = RL_UNSENT;
		return NULL;
	}
	call->send_moment = 0;
	how = wait_until_ready(call, connection, moment, until);
	/* A refusal costs no time, and may concern only this client: its login, its TLS settings, its descriptors. */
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
