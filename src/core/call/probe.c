/*
 * When a server does not answer, all fibers that need it share one probe (a test connection), and suspend until the
 * server answers the probe. If each fiber sent its own command, each in turn would block the event loop for a whole
 * timeout.
 *
 * If one fiber finds that Redis refuses connections, or that a quorum has no majority, the fibers whose wait has ended
 * get a ConnectionException or QuorumException without sending a command.
 */
#include "rl_call_private.h"
#include "rl_scheduler.h"

enum {
	/* One fiber checks the probe every CHECK_US. If it has not done so for TAKE_OVER_US, another fiber takes over. */
	CHECK_US = 5 * RL_US_PER_MS,
	TAKE_OVER_US = 50 * RL_US_PER_MS,
	/* The other fibers sleep longer the more there are, so that resuming them takes a bounded share of the loop. */
	PAUSE_PER_FIBER_US = 200,
	/* How often, and for how long, the loop is blocked to ask whether another server is the master. */
	DISCOVER_EVERY_US = 400 * RL_US_PER_MS,
	DISCOVER_FOR_US = 100 * RL_US_PER_MS
};

/* Advances the probe and records the server's state. It may run the application's login callback. */
static void check_probe(rl_call *call)
{
	const rl_client *client = call->client;
	rl_pool *pool = call->runtime->connections;
	rl_connection *probe = rl_pool_take_probe(pool, call->server);
	const int process = call->process;
	const rl_reply *nothing;
	int64_t moment, age, patience;
	rl_health *health;

	if (probe != NULL && rl_connection_receive(probe, &nothing) != RL_FAILED && rl_connection_asks_login(probe)) {
		rl_call_log_in(call, probe);
	}
	if (call->process != process) {
		rl_pool_enter_process(pool);
		return;
	}
	moment = rl_call_now(call);
	if (probe == NULL || rl_connection_receive(probe, &nothing) == RL_FAILED) {
		/* Stop treating the server as silent. The probe has failed at once instead of timing out, so each fiber can try
		 * the server and get its own error. */
		rl_pool_note_failure(pool, call->server, false, moment);
		rl_pool_drop(pool, probe);
		return;
	}
	age = moment - rl_connection_used_at(probe);
	patience = rl_connection_is_probing(probe) ? client->timeout_us : client->connect_timeout_us;
	health = rl_pool_health(pool, call->server);
	if (health != NULL) {
		health->checked_at = moment;
		if (age >= rl_clock_earlier(patience, client->timeout_us) / 2) {
			health->unanswered_at = moment;
		}
	}
	if (age >= patience && !rl_connection_is_ready(probe)) {
		/* Replace the probe. Its network path may be dead, while a new connection would reach the server. */
		rl_pool_discard(pool, probe);
	} else {
		rl_pool_give(pool, probe);
	}
}

static bool is_replaced(const rl_call *call, rl_health *health, int64_t moment)
{
	if (!rl_masters_can_change(call->client->masters)) {
		return false;
	}
	if (moment < health->discover_at) {
		return rl_call_knows_other_master(call);
	}
	health->discover_at = moment + DISCOVER_EVERY_US;
	return rl_call_has_moved(call, moment + DISCOVER_FOR_US);
}

static void give_up(rl_call *call, rl_exchange *exchange, int64_t moment)
{
	rl_error_set_timeout(call->error, RL_CONNECTION, "%s: no answer within %.3f s", call->server->display,
		(double) call->client->timeout_us / RL_US_PER_S);
	exchange->outcome = call->stopped ? RL_STOPPED : RL_UNSENT;
	call->reused = false;
	if (call->stopped || call->forked) {
		rl_call_note_delay(call);
		return;
	}
	rl_call_note_failure(call, true);
	if (moment >= call->wait_until + call->client->timeout_us) {
		/*
		 * End the call, because its last try has had a full timeout. The other fibers need the remaining time to end
		 * their own calls.
		 */
		call->end = rl_clock_earlier(call->end, moment);
	}
}

/* Suspends the fiber until it should look at the server's state again. Returns false if it cannot suspend. */
static bool suspend(rl_call *call, bool checks, int64_t moment, int64_t until)
{
	rl_scheduler *scheduler = call->scheduled->scheduler;
	const int64_t pause = CHECK_US + (checks ? 0 : (int64_t) scheduler->stalled * PAUSE_PER_FIBER_US);
	const int64_t latest = moment < until ? until : moment + call->client->timeout_us / 8;
	rl_suspension how;

	scheduler->stalled++;
	how = rl_call_suspend(call, NULL, rl_clock_earlier(moment + pause, latest));
	scheduler->stalled--;
	return how != RL_CANNOT_SUSPEND;
}

bool rl_call_await_recovery(rl_call *call, int64_t until, rl_exchange *exchange)
{
	const rl_pool *pool = call->runtime->connections;
	const int process = call->process;
	bool checks = false;
	int64_t moment;

	until = rl_clock_earlier(until, rl_clock_earlier(rl_call_now(call), call->wait_until) + call->client->timeout_us);
	call->send_moment = 0;
	do {
		rl_health *health = rl_pool_health(pool, call->server);

		moment = rl_call_now(call);
		checks = checks || (health != NULL && moment >= health->checked_at + TAKE_OVER_US);
		if (checks && rl_pool_is_silent(pool, call->server)) {
			check_probe(call);
			health = rl_pool_health(pool, call->server);
		}
		if (call->stopped || call->process != process) {
			break;
		}
		if (health == NULL || !health->silent) {
			/* Clear the call's failure, so that it may use the probe's connection, which is new enough to be trusted.
			 */
			call->failed = NULL;
			return true;
		}
		if (health->unanswered_at >= until || moment >= call->end || is_replaced(call, health, moment)) {
			break;
		}
		if (!suspend(call, checks, moment, until)) {
			return true;
		}
	} while (!rl_call_interrupt(call) && call->process == process);
	give_up(call, exchange, moment);
	return false;
}
