#include "rl_pipeline.h"

#include "rl_call_private.h"
#include "rl_pipeline_io.h"

enum {
	/* While a master is silent, the others are asked this often whether it was replaced. */
	DISCOVER_EVERY_US = 400 * RL_US_PER_MS,
	/* For the connections that do not fit into a watchlist. */
	POLL_US = 5 * RL_US_PER_MS
};

static bool has_sentinels(const rl_pipeline *pipeline)
{
	return pipeline->call->client->endpoint->sentinel != NULL;
}

static bool is_in_quorum(const rl_pipeline *pipeline)
{
	return pipeline->call->client->node_count > 0;
}

static int64_t deadline(const rl_pipeline *pipeline)
{
	return pipeline->call->end - pipeline->reserve_us;
}

static void enter(rl_pipeline *pipeline, rl_pipeline_state state, int64_t moment, int64_t timeout_us)
{
	const int64_t end = pipeline->call->end;

	pipeline->state = state;
	pipeline->reserve_us = end - rl_clock_earlier(end, moment + rl_clock_earlier(timeout_us, pipeline->limit_us));
}

static void end_discovery(rl_pipeline *pipeline)
{
	if (pipeline->discovering && !pipeline->call->forked) {
		rl_discovery_end(&pipeline->discovery);
	}
	pipeline->discovering = false;
}

static void discover(rl_pipeline *pipeline, int64_t moment)
{
	end_discovery(pipeline);
	rl_discovery_begin(&pipeline->discovery, pipeline->call->client, pipeline->server, moment, deadline(pipeline));
	pipeline->discovering = !rl_discovery_step(&pipeline->discovery, moment);
	pipeline->sentinels_asked = has_sentinels(pipeline);
}

static bool is_replaced(const rl_pipeline *pipeline)
{
	const rl_endpoint *owner;

	if (pipeline->owner == NULL) {
		return false;
	}
	owner = rl_masters_owner(pipeline->call->client->masters, pipeline->requests[0].slot);
	return owner != NULL && owner != pipeline->owner && owner != pipeline->server;
}

/* Withdraws the outcomes that nobody has confirmed, and undoes those requests where the connection still allows it. */
static void settle(rl_pipeline *pipeline)
{
	const bool misplaced = pipeline->misplaced
		|| (has_sentinels(pipeline) && (pipeline->discovering || is_replaced(pipeline)));

	for (int i = 0; i < pipeline->count; i++) {
		rl_request *request = &pipeline->requests[i];
		const rl_request_kind *kind = rl_request_kind_of(request, pipeline->kind);
		rl_command command;

		if (request->outcome == RL_REQUEST_YES && (misplaced || pipeline->unreplicated)) {
			request->outcome = RL_REQUEST_UNKNOWN;
		} else if (request->outcome == RL_REQUEST_NO && misplaced) {
			request->outcome = RL_REQUEST_NOT_RUN;
		}
		if (request->outcome == RL_REQUEST_UNKNOWN && kind->undo != NULL && pipeline->connection != NULL) {
			kind->undo(request, &command);
			rl_call_send_release(pipeline->call, pipeline->connection, &command);
		}
	}
	end_discovery(pipeline);
	pipeline->state = RL_PIPELINE_DONE;
}

static void drop_connection(rl_pipeline *pipeline)
{
	rl_pool_drop(pipeline->call->runtime->connections, pipeline->connection);
	pipeline->connection = NULL;
}

/* reusable: otherwise the connection is parked, so that what was written still arrives. */
static void finish(rl_pipeline *pipeline, bool reusable)
{
	rl_pool *pool = pipeline->call->runtime->connections;

	settle(pipeline);
	if (pipeline->connection == NULL) {
		return;
	}
	if (reusable) {
		rl_connection_disown_replies(pipeline->connection);
		rl_pool_give(pool, pipeline->connection);
	} else if (rl_connection_outstanding(pipeline->connection) > 0) {
		rl_pool_park(pool, pipeline->connection);
	} else {
		rl_pool_drop(pool, pipeline->connection);
	}
	pipeline->connection = NULL;
}

/* call->error has the cause. */
static void fail(rl_pipeline *pipeline, bool silent)
{
	pipeline->failed = true;
	finish(pipeline, false);
	rl_call_note_failure(pipeline->call, silent);
	if (is_in_quorum(pipeline)) {
		rl_stats_count_wire(pipeline->call->runtime->stats, RL_COUNT_NODE_FAILURES);
	}
}

static void fail_connection(rl_pipeline *pipeline)
{
	*pipeline->call->error = *rl_connection_error(pipeline->connection);
	drop_connection(pipeline);
	fail(pipeline, false);
}

static void fail_memory(rl_pipeline *pipeline)
{
	rl_error_set(pipeline->call->error, RL_SYSTEM, "out of memory");
	drop_connection(pipeline);
	finish(pipeline, false);
}

/* A quorum does not wait for its slowest node, so only the next user of a connection finds out that it hangs. */
static bool is_overdue(const rl_pipeline *pipeline, int64_t moment)
{
	const rl_client *client = pipeline->call->client;
	const int64_t owing_since = rl_connection_owing_since(pipeline->connection);

	if (!rl_connection_is_ready(pipeline->connection)) {
		return moment - rl_connection_opened_at(pipeline->connection) > client->connect_timeout_us;
	}
	/* A release has to follow the acquire that may be stuck there. */
	return !pipeline->kind->releases && owing_since != 0 && moment - owing_since > client->timeout_us;
}

static void take_connection(rl_pipeline *pipeline, int64_t moment)
{
	const rl_client *client = pipeline->call->client;
	rl_pool *pool = client->runtime->connections;

	pipeline->call->server = pipeline->server;
	if (rl_masters_can_change(client->masters)) {
		pipeline->owner = rl_masters_owner(client->masters, pipeline->requests[0].slot);
		pipeline->discover_at = moment + DISCOVER_EVERY_US;
	}
	pipeline->connection = rl_pool_take(pool, pipeline->server, false);
	if (pipeline->connection != NULL && is_in_quorum(pipeline) && is_overdue(pipeline, moment)) {
		rl_pool_park(pool, pipeline->connection);
		pipeline->connection = rl_pool_take(pool, pipeline->server, true);
	}
	if (pipeline->connection == NULL) {
		fail_memory(pipeline);
		return;
	}
	pipeline->reused = rl_connection_is_ready(pipeline->connection);
	enter(pipeline, RL_PIPELINE_CONNECTING, moment, client->connect_timeout_us);
}

static void begin(rl_pipeline *pipeline, int64_t moment)
{
	const rl_client *client = pipeline->call->client;

	pipeline->discover_at = INT64_MAX;
	enter(pipeline, RL_PIPELINE_LOCATING, moment, client->connect_timeout_us + client->timeout_us);
	if (has_sentinels(pipeline)) {
		pipeline->server = rl_masters_route(client->masters, 0, moment);
		if (pipeline->server == NULL || rl_masters_want_sentinels(client->masters, moment)) {
			discover(pipeline, moment);
		}
	} else if (pipeline->server == NULL) {
		pipeline->server = client->endpoint;
	}
}

static void step_locating(rl_pipeline *pipeline, int64_t moment)
{
	if (pipeline->server == NULL) {
		pipeline->server = rl_masters_route(pipeline->call->client->masters, 0, moment);
	}
	if (pipeline->server != NULL) {
		take_connection(pipeline, moment);
	} else if (!pipeline->discovering) {
		*pipeline->call->error = pipeline->discovery.sentinels.error;
		pipeline->failed = true;
		finish(pipeline, false);
	}
}

static void step_connecting(rl_pipeline *pipeline, int64_t moment)
{
	const rl_reply *none;

	if (rl_connection_receive(pipeline->connection, &none) == RL_FAILED) {
		fail_connection(pipeline);
	} else if (rl_connection_is_ready(pipeline->connection)) {
		enter(pipeline, RL_PIPELINE_READING, moment, pipeline->call->client->timeout_us);
		if (!rl_pipeline_write(pipeline, moment, deadline(pipeline))) {
			fail_memory(pipeline);
		}
	}
}

static void step_reading(rl_pipeline *pipeline, int64_t moment)
{
	const rl_progress progress = rl_pipeline_read(pipeline);
	bool denied;

	if (progress == RL_FAILED) {
		fail_connection(pipeline);
	}
	if (progress != RL_READY) {
		return;
	}
	rl_stats_observe(pipeline->call->runtime->stats, RL_STATS_OTHER, RL_HISTOGRAM_ROUND_TRIP,
		rl_call_now(pipeline->call) - pipeline->requests[0].sent_at);
	denied = rl_pipeline_has(pipeline, RL_REQUEST_NO);
	if (pipeline->unavailable && !denied && !rl_pipeline_has(pipeline, RL_REQUEST_YES)) {
		fail(pipeline, false);
		return;
	}
	enter(pipeline, RL_PIPELINE_CONFIRMING, moment, pipeline->call->client->timeout_us);
	if (!has_sentinels(pipeline)) {
		end_discovery(pipeline);
	} else if (denied && !pipeline->sentinels_asked && pipeline->kind->undo == NULL) {
		/* A former master goes on answering for a while, and does not know the locks of the new one. */
		discover(pipeline, moment);
	}
}

static bool awaits_server(const rl_pipeline *pipeline)
{
	return pipeline->state == RL_PIPELINE_CONNECTING || pipeline->state == RL_PIPELINE_READING;
}

static void check_silence(rl_pipeline *pipeline, int64_t moment)
{
	rl_call *call = pipeline->call;
	const bool in_table = rl_masters_is_cluster(call->client->masters)
		&& rl_connection_is_in_table(pipeline->connection);

	/* Without a discovery, a new owner only means that the slot has moved, and the server is about to say so. */
	if (moment >= deadline(pipeline) || (pipeline->discovery.client != NULL && is_replaced(pipeline))) {
		if (in_table) {
			rl_masters_defer_slots(call->client->masters);
		}
		rl_error_set(call->error, RL_CONNECTION, "%s: no answer in time", call->server->display);
		fail(pipeline, true);
	} else if (moment >= pipeline->discover_at) {
		pipeline->discover_at = moment + DISCOVER_EVERY_US;
		if (!in_table && !(has_sentinels(pipeline) && pipeline->discovering)) {
			discover(pipeline, moment);
		}
	}
}

/* May run code of the application, so it comes last in a step. */
static void log_in(rl_pipeline *pipeline)
{
	rl_connection *connection = pipeline->discovering ? rl_discovery_asks_login(&pipeline->discovery) : NULL;

	if (rl_connection_asks_login(pipeline->connection)) {
		connection = pipeline->connection;
	}
	if (connection != NULL) {
		rl_call_log_in(pipeline->call, connection);
	}
}

bool rl_pipeline_step(rl_pipeline *pipeline)
{
	const int64_t moment = rl_call_now(pipeline->call);

	if (pipeline->state == RL_PIPELINE_NEW) {
		begin(pipeline, moment);
	} else if (pipeline->discovering && rl_discovery_step(&pipeline->discovery, moment)) {
		end_discovery(pipeline);
	}
	if (pipeline->server != NULL) {
		pipeline->call->server = pipeline->server;
	}
	if (pipeline->state == RL_PIPELINE_LOCATING) {
		step_locating(pipeline, moment);
	}
	if (pipeline->state == RL_PIPELINE_CONNECTING) {
		step_connecting(pipeline, moment);
	}
	if (pipeline->state == RL_PIPELINE_READING) {
		step_reading(pipeline, moment);
	}
	if (pipeline->state == RL_PIPELINE_CONFIRMING && !pipeline->discovering) {
		finish(pipeline, true);
	}
	if (awaits_server(pipeline)) {
		check_silence(pipeline, moment);
	}
	if (awaits_server(pipeline)) {
		log_in(pipeline);
	}
	return pipeline->state == RL_PIPELINE_DONE;
}

static void watch(const rl_pipeline *pipeline, rl_watchlist *watchlist, rl_connection *const *connections, int count)
{
	for (int i = 0; i < count; i++) {
		if (watchlist->count == RL_WATCHLIST_MAX) {
			watchlist->until = rl_clock_earlier(watchlist->until, rl_call_now(pipeline->call) + POLL_US);
		} else if (connections[i] != NULL) {
			watchlist->connections[watchlist->count++] = connections[i];
		}
	}
}

void rl_pipeline_watch(const rl_pipeline *pipeline, rl_watchlist *watchlist)
{
	const rl_discovery *discovery = &pipeline->discovery;

	if (awaits_server(pipeline)) {
		watch(pipeline, watchlist, &pipeline->connection, 1);
		watchlist->until = rl_clock_earlier(watchlist->until,
			rl_clock_earlier(deadline(pipeline), pipeline->discover_at));
	}
	if (pipeline->discovering && discovery->asks_sentinels) {
		watch(pipeline, watchlist, discovery->sentinels.connections, discovery->sentinels.count);
		watchlist->until = rl_clock_earlier(watchlist->until, discovery->sentinels.until);
	} else if (pipeline->discovering) {
		watch(pipeline, watchlist, discovery->nodes, RL_DISCOVERY_NODES);
	}
}

void rl_pipeline_cancel(rl_pipeline *pipeline)
{
	if (pipeline->state == RL_PIPELINE_DONE) {
		return;
	}
	if (pipeline->call->forked) {
		/* The connection is the parent's: only our copy is closed. */
		drop_connection(pipeline);
	}
	finish(pipeline, is_in_quorum(pipeline) && !pipeline->call->stopped);
}
