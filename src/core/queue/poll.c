#include "rl_poll.h"

#include "../base/rl_clock.h"
#include "../call/rl_batch.h"
#include "../lock/rl_commands.h"
#include "rl_wait.h"

#include <stdlib.h>

enum {
	/* A batch of this size keeps Redis busy for a few milliseconds. */
	BATCH_MAX = 200,
	/* After a batch, the sender rests for REST_FACTOR times the batch's duration, within these limits. */
	REST_FACTOR = 4,
	LEAST_REST_US = 10 * RL_US_PER_MS,
	MOST_REST_US = 500 * RL_US_PER_MS,
	/* The limits of the pause between two polls of one lock, which doubles each time. */
	LEAST_PAUSE_US = 10 * RL_US_PER_MS,
	MOST_PAUSE_US = 250 * RL_US_PER_MS,
	/* How long Redis keeps a reservation for a waiter. */
	RESERVATION_MS = 500,
	/*
	 * How often a sleeping fiber resumes. It may have lost a lock that it holds, or the scheduler may have lost a
	 * wake-up.
	 */
	RECHECK_US = RL_US_PER_S,
	/*
	 * That interval grows by this much for each lock name, so that resuming all fibers takes a bounded share of the
	 * loop's time.
	 */
	RECHECK_PER_NAME_US = 500
};

/* One batch of polls. It is allocated on the heap, because it is too large for the stack of a fiber. */
typedef struct round {
	int count;
	rl_request requests[BATCH_MAX];
	rl_request *pointers[BATCH_MAX];
	int64_t wake_ids[BATCH_MAX];
} round;

static void unlink_poll(rl_polls *polls, const rl_scheduled *waiter)
{
	const rl_poll *poll = &waiter->poll;

	*(poll->previous != NULL ? &poll->previous->poll.next : &polls->first) = poll->next;
	*(poll->next != NULL ? &poll->next->poll.previous : &polls->last) = poll->previous;
}

static void link_poll(rl_polls *polls, rl_scheduled *waiter, bool in_front)
{
	rl_poll *poll = &waiter->poll;

	poll->previous = in_front ? NULL : polls->last;
	poll->next = in_front ? polls->first : NULL;
	*(poll->previous != NULL ? &poll->previous->poll.next : &polls->first) = waiter;
	*(poll->next != NULL ? &poll->next->poll.previous : &polls->last) = waiter;
}

static void build_poke(const rl_call *call, const rl_request *request, rl_command *command)
{
	const rl_scheduled *waiter = request->subject;

	(void) call;
	rl_wait_build_poke(command, waiter->poll.keys, waiter->ticket);
}

static rl_request_outcome read_poke(const rl_reply *reply, int64_t *left_ms)
{
	int64_t reserved;

	if (!rl_wait_read_poke(reply, &reserved, left_ms)) {
		return RL_REQUEST_UNKNOWN;
	}
	return reserved == 1 ? RL_REQUEST_YES : RL_REQUEST_NO;
}

static void observe_poke(const rl_request *request, const rl_reply *reply)
{
	rl_poll *poll = &((rl_scheduled *) request->subject)->poll;

	if (poll->eager) {
		poll->sighting = rl_wait_read_sighting(reply);
	}
}

static void build_inspect(const rl_call *call, const rl_request *request, rl_command *command)
{
	(void) call;
	rl_command_inspect(command, ((const rl_scheduled *) request->subject)->poll.keys);
	/*
	 * Leave out the key of the details. A poll does not read them, and the script would mistake that key for the key of
	 * the holders.
	 */
	command->optional_keys = 0;
}

static rl_request_outcome read_inspect(const rl_reply *reply, int64_t *left_ms)
{
	rl_inspection inspection = {0};

	*left_ms = -1;
	if (!rl_inspection_read(&inspection, reply)) {
		return RL_REQUEST_UNKNOWN;
	}
	return inspection.held ? RL_REQUEST_NO : RL_REQUEST_YES;
}

/*
 * For both kinds, YES means that the lock is free or reserved. A poke also announces the waiter, so it is only used on
 * servers that have a wait list.
 */
static const rl_request_kind pokes = {.build = build_poke, .read = read_poke, .observe = observe_poke};
static const rl_request_kind inspections = {.build = build_inspect, .read = read_inspect, .advisory = true};

/* Collects the waiters that are due and can share a batch, beginning with those that have waited longest. */
static void gather(const rl_polls *polls, int process, int64_t moment, round *round)
{
	const rl_client *client = NULL;

	for (rl_scheduled *each = polls->first; each != NULL && round->count < BATCH_MAX; each = each->poll.next) {
		const rl_poll *poll = &each->poll;
		rl_request *request = &round->requests[round->count];

		if (poll->due_at > moment || poll->process != process
			|| (client != NULL && client != poll->client && !rl_client_renews_alike(client, poll->client))) {
			continue;
		}
		client = poll->client;
		*request = rl_request_make(each, poll->keys->lock);
		request->kind = poll->pokes ? &pokes : &inspections;
		round->count++;
	}
}

/* Passes the result of a poll on to its waiter. Returns true if the fiber must be woken to act on it. */
static bool deliver(rl_polls *polls, const rl_request *request, int64_t moment)
{
	rl_scheduled *waiter = request->subject;
	rl_poll *poll = &waiter->poll;
	const bool held = request->outcome == RL_REQUEST_NO;

	/*
	 * Poll again at once if this poke may have reserved permits for the ticket, because only the next poke shows that.
	 */
	poll->hurried = held && poll->repeats && !poll->hurried && waiter->ticket[0] != '\0' && request->value >= 0
		&& request->value <= RESERVATION_MS;
	unlink_poll(polls, waiter);
	link_poll(polls, waiter, poll->hurried);
	if (held && poll->repeats) {
		poll->pause_us = rl_clock_earlier(2 * poll->pause_us, MOST_PAUSE_US);
		poll->due_at = poll->hurried ? moment : moment + poll->pause_us;
		return false;
	}
	poll->result = held ? RL_POLL_HELD : request->outcome == RL_REQUEST_YES ? RL_POLL_AVAILABLE : RL_POLL_FAILED;
	poll->left_ms = request->value;
	poll->answered_at = moment;
	poll->due_at = INT64_MAX;
	return !held || poll->eager;
}

/* Whether the request's server is silent. Its waiters then wait for the shared probe, which does not block the loop. */
static bool is_silent(const rl_client *client, const rl_request *request, int64_t moment)
{
	const rl_endpoint *server = rl_masters_can_change(client->masters)
		? rl_masters_route(client->masters, request->slot, moment)
		: client->endpoint;

	return client->node_count == 0 && server != NULL && rl_pool_is_silent(client->runtime->connections, server);
}

/* Whether a node of a quorum would need the login callable, which only a waiter's own try can run. */
static bool needs_login(const rl_client *client, const rl_endpoint *node)
{
	const rl_connection *connection = rl_pool_idle(client->runtime->connections, node);

	return node->asks_login && (connection == NULL || rl_connection_asks_login(connection));
}

/*
 * Sends the polls and waits for their replies. No application code runs meanwhile, so no waiter can leave. Errors are
 * ignored here, because each waiter's own try reports them.
 */
static void send_batch(round *round, int64_t moment)
{
	const rl_poll *first = &((rl_scheduled *) round->requests[0].subject)->poll;
	rl_node_set skips = 0;
	rl_error ignored;
	int count = 0;
	rl_call call;

	rl_call_begin(&call, first->client, moment, 0, first->keys->lock, &ignored);
	call.interruptible = false;
	call.end = moment + first->client->timeout_us;
	for (int i = 0; i < call.client->node_count; i++) {
		skips |= needs_login(call.client, call.client->nodes[i].endpoint) ? rl_node_bit(i) : 0;
	}
	for (int i = 0; i < round->count; i++) {
		round->requests[i].skips = skips;
		if (!is_silent(call.client, &round->requests[i], moment)) {
			round->pointers[count++] = &round->requests[i];
		}
	}
	rl_batch_run(&call, round->requests[0].kind, round->pointers, count);
}

static int64_t first_due(const rl_polls *polls, int process)
{
	int64_t due_at = INT64_MAX;

	for (const rl_scheduled *each = polls->first; each != NULL; each = each->poll.next) {
		due_at = each->poll.process == process ? rl_clock_earlier(due_at, each->poll.due_at) : due_at;
	}
	return due_at;
}

static bool wake(rl_call *call, int64_t id)
{
	call->stopped = !call->scheduled->scheduler->wake(id) || call->stopped;
	return !call->stopped;
}

bool rl_poll_tend(rl_call *call)
{
	rl_polls *polls = &call->scheduled->scheduler->polls;
	const int64_t begun = rl_runtime_now(call->runtime);
	int64_t moment, rest;
	round *round;
	int wakes = 0;

	if (polls->sender != call->scheduled || begun < polls->rest_until || begun < polls->due_at) {
		return true;
	}
	round = calloc(1, sizeof(*round));
	if (round == NULL) {
		polls->rest_until = begun + LEAST_REST_US;
		return true;
	}
	gather(polls, call->process, begun, round);
	if (round->count > 0) {
		send_batch(round, begun);
	}
	moment = rl_runtime_now(call->runtime);
	for (int i = 0; i < round->count; i++) {
		if (deliver(polls, &round->requests[i], moment)) {
			round->wake_ids[wakes++] = ((rl_scheduled *) round->requests[i].subject)->wait_id;
		}
	}
	rest = rl_clock_earlier(REST_FACTOR * (moment - begun), MOST_REST_US);
	polls->rest_until = moment + (rest > LEAST_REST_US ? rest : LEAST_REST_US);
	polls->due_at = first_due(polls, call->process);
	for (int i = 0; i < wakes && wake(call, round->wake_ids[i]); i++) {
	}
	free(round);
	return !call->stopped;
}

void rl_poll_join(rl_call *call, const rl_keys *keys, int64_t due_at)
{
	rl_scheduled *waiter = call->scheduled;
	rl_polls *polls = &waiter->scheduler->polls;

	waiter->poll = (rl_poll) {
		.client = call->client,
		.keys = keys,
		.process = call->process,
		.pokes = call->client->node_count == 0 && !call->server->cannot_block,
		.due_at = due_at,
	};
	link_poll(polls, waiter, false);
	if (due_at < polls->due_at || polls->first == waiter) {
		/* Become the sender, because the present sender would sleep past that moment. */
		polls->due_at = due_at;
		polls->sender = waiter;
	}
}

int64_t rl_poll_next_batch(rl_call *call)
{
	rl_polls *polls = &call->scheduled->scheduler->polls;

	if (call->scheduled->poll.keys != NULL && (polls->sender == NULL || polls->sender->poll.process != call->process)) {
		polls->sender = call->scheduled;
	}
	if (polls->sender != call->scheduled) {
		return INT64_MAX;
	}
	return polls->due_at > polls->rest_until ? polls->due_at : polls->rest_until;
}

bool rl_poll_leave(rl_call *call)
{
	rl_scheduled *waiter = call->scheduled;
	rl_polls *polls = &waiter->scheduler->polls;

	if (waiter->poll.keys == NULL) {
		return true;
	}
	unlink_poll(polls, waiter);
	waiter->poll.keys = NULL;
	if (polls->sender != waiter) {
		return true;
	}
	polls->sender = polls->last;
	return polls->sender == NULL || wake(call, polls->sender->wait_id);
}

bool rl_poll_sleep(rl_call *call, const rl_keys *keys, int64_t due_at)
{
	rl_poll *poll = &call->scheduled->poll;
	const int process = call->process;
	rl_suspension how = RL_RESUMED;
	int64_t moment = rl_runtime_now(call->runtime);

	rl_poll_join(call, keys, due_at);
	poll->repeats = true;
	poll->pause_us = due_at - moment > LEAST_PAUSE_US ? due_at - moment : LEAST_PAUSE_US;
	while (poll->result == RL_POLL_PENDING && moment < call->wait_until) {
		const int64_t recheck = RECHECK_US + (int64_t) call->scheduled->scheduler->line_count * RECHECK_PER_NAME_US;
		const int64_t until = rl_clock_earlier(call->wait_until, moment + recheck);

		how = rl_call_suspend(call, NULL, rl_clock_earlier(until, rl_poll_next_batch(call)));
		if (how != RL_RESUMED || rl_call_interrupt(call) || call->process != process || !rl_poll_tend(call)) {
			break;
		}
		moment = rl_runtime_now(call->runtime);
	}
	rl_poll_leave(call);
	if (how == RL_CANNOT_SUSPEND && !call->stopped) {
		return rl_call_sleep(call, rl_clock_earlier(call->wait_until, due_at));
	}
	return !call->stopped;
}
