/* Finds the current master of a call's lock, and notices when another server takes over. */
#include "rl_call_private.h"

#include "../routing/rl_discovery.h"

enum {
	/* While a master is silent, the sentinels or other nodes are asked this often whether it was replaced. */
	DISCOVER_EVERY_US = 400 * RL_US_PER_MS,
	/* How often their connections are polled. Polling keeps the wait for a healthy master down to one system call. */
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
		/* Look at the map, because another fiber may have asked the sentinels. */
		master = rl_masters_owner(call->client->masters, call->slot);
	}
	return master != NULL && master != call->server;
}

/*
 * Waits for the sentinels to answer, and lets application code run meanwhile. Returns false if that code stopped the
 * call or forked, which ends the query.
 */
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
		rl_error_wrap(call->error, sentinels.error.status, "could not get the master's address from any Sentinel",
			&sentinels.error);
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

/* Runs the login callback if the discovery needs it. Returns RL_WAITED_TIMEOUT if the wait should continue. */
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

/* Waits as rl_call_wait_for() does, and meanwhile asks once whether the master has been replaced. */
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
	/* The deadline is kept relative to call->end, because a login callback can postpone call->end. */
	const int64_t reserve = call->end - until;
	/* Ask sooner if the master has already failed in this call, because it is likely to be replaced soon. */
	const int64_t delay = call->failed == call->server ? DISCOVER_EVERY_US / 4 : DISCOVER_EVERY_US;
	rl_waited how = rl_call_wait_for(call, connection, reply, moment, rl_clock_earlier(until, moment + delay));
	const rl_endpoint *master = how == RL_WAITED_TIMEOUT ? known_master(call) : NULL;

	while (how == RL_WAITED_TIMEOUT && !has_new_master(call, master)) {
		moment = rl_call_now(call);
		until = call->end - reserve;
		if (moment >= until) {
			break;
		}
		/*
		 * Just wait if no master is known, because any slot table would then look like a change. Also wait if the
		 * server is in the middle of sending its table, because it is not silent.
		 */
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
