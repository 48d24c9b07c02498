/* The steps of a repair. repair_plan.c decides which locks need one, and when. */
#include "rl_repair.h"

#include "../lock/rl_commands.h"

enum {
	/*
	 * The pause between two repairs that copy a lock. One repair fills at most a minority of the nodes, so a
	 * forceRelease() that reaches every node within this time ends the lock.
	 */
	SPACING_US = RL_US_PER_S,
	/* The shortest and the longest pause after a repair that found a node occupied or in quarantine. */
	LEAST_PAUSE_US = 20 * RL_US_PER_MS,
	MOST_PAUSE_US = 500 * RL_US_PER_MS,
	/* How often to check for signals. */
	SLICE_US = 100 * RL_US_PER_MS
};

typedef enum step {
	STEP_ASK, /* finds out which nodes lack the lock, if that is not clear */
	STEP_RESERVE,
	STEP_CONFIRM,
	STEP_COMMIT, /* turns the reservations into copies, or cancels them */
	STEP_EXTEND,
	STEP_DONE
} step;

/* The answers of quorum_copy.lua. */
enum {
	COPY_DONE = 1,
	COPY_QUARANTINED = 2,
	COPY_OCCUPIED = 3,
	COPY_NEEDLESS = 4,
	COPY_VERDICTS = 8
};

struct rl_repair {
	rl_call *call;
	rl_repair_item *items;
	int count;
	step step;
	rl_batch *batch;            /* the batch of STEP_CONFIRM */
	rl_request **confirmations; /* the requests of that batch, at most one for each item */
	rl_request *requests;       /* the requests of the other steps, at most one for each item and node */
	rl_pipeline pipelines[];    /* one for each node; a pipeline without requests is not used */
};

static bool is_given_up(const rl_repair_item *item)
{
	return item->kept != NULL && (atomic_load(&item->kept->ended) || rl_kept_valid_until(item->kept) == 0);
}

static void begin_copy(rl_command *command, const rl_copies *copies, const char *mode)
{
	rl_command_init_script(command, RL_SCRIPT_QUORUM_COPY);
	rl_command_add_key(command, copies->keys.lock);
	rl_command_add_key(command, copies->fence_key);
	rl_command_add_key(command, copies->node_key);
	if (copies->details.length > 0) {
		rl_command_add_key(command, copies->details_key);
	}
	rl_command_add(command, rl_slice_text(mode));
	rl_command_add(command, copies->token);
	rl_command_add_number(command, copies->fence);
	rl_command_add_number(command, copies->repairs);
}

static void build_reservation(const rl_call *call, const rl_request *request, rl_command *command)
{
	const rl_repair_item *item = request->subject;
	const int64_t timeouts_ms = 2 * call->client->timeout_us / RL_US_PER_MS + 1;

	begin_copy(command, item->copies, "reserve");
	rl_command_add_number(command, rl_clock_earlier(item->copies->lease_ms, timeouts_ms));
}

static void build_commit(const rl_call *call, const rl_request *request, rl_command *command)
{
	const rl_repair_item *item = request->subject;
	const rl_copies *copies = item->copies;
	const rl_grant *grant = &copies->keys.grant;

	(void) call;
	if (item->confirmation.outcome != RL_REQUEST_YES || is_given_up(item)) {
		begin_copy(command, copies, "cancel");
		return;
	}
	begin_copy(command, copies, "commit");
	rl_command_add_number(command, copies->retention_ms);
	rl_command_add_number(command, request->sent_at - copies->acquired_at);
	if (grant->fence == 0) {
		rl_command_add(command, rl_slice_text(""));
	} else if (grant->attached) {
		/* A lock that was attached has no grant ID, so its fencing token, which is unique, is used instead. */
		rl_command_add_number(command, grant->fence);
	} else {
		rl_command_add(command, rl_slice_make(grant->id, sizeof(grant->id)));
	}
	command->optional_keys = grant->fence > 0 ? RL_KEY_ATTACH : 0;
	if (copies->details.length > 0) {
		rl_command_add(command, copies->details);
	}
}

static void build_renewal(rl_command *command, const rl_copies *copies, int64_t lease_ms)
{
	rl_command_renew(command, &copies->keys, copies->token, lease_ms > 1 ? lease_ms : 1);
}

static void build_question(const rl_call *call, const rl_request *request, rl_command *command)
{
	const rl_repair_item *item = request->subject;

	(void) call;
	build_renewal(command, item->copies, item->lease_ms);
}

/* Asks how much of the lease is left, with a renewal for 1 ms. That works because a renewal never shortens a lease. */
static void build_confirmation(const rl_call *call, const rl_request *request, rl_command *command)
{
	const rl_repair_item *item = request->subject;

	(void) call;
	build_renewal(command, item->copies, 1);
}

/* Renews the copy, so that it expires when the lease on the majority does. */
static void build_extension(const rl_call *call, const rl_request *request, rl_command *command)
{
	const rl_repair_item *item = request->subject;
	const int64_t passed_ms = (request->sent_at - item->confirmation.sent_at) / RL_US_PER_MS;

	(void) call;
	build_renewal(command, item->copies, item->confirmation.value - passed_ms);
}

/* Reads a reply of quorum_copy.lua, and packs its verdict and its number into *value. */
static rl_request_outcome read_copy(const rl_reply *reply, int64_t *value)
{
	int64_t verdict, number;

	if (!rl_reply_number(reply, 0, COPY_DONE, COPY_NEEDLESS, &verdict)
		|| !rl_reply_number(reply, 1, 0, RL_FENCE_MAX, &number)) {
		return RL_REQUEST_UNKNOWN;
	}
	*value = number * COPY_VERDICTS + verdict;
	return verdict == COPY_DONE ? RL_REQUEST_YES : RL_REQUEST_NO;
}

static const rl_request_kind kinds[] = {
	[STEP_ASK] = {.build = build_question, .read = rl_renewal_read, .compares_token = true},
	[STEP_RESERVE] = {.build = build_reservation, .read = read_copy},
	[STEP_CONFIRM] = {.build = build_confirmation, .read = rl_renewal_read},
	[STEP_COMMIT] = {.build = build_commit, .read = read_copy},
	[STEP_EXTEND] = {.build = build_extension, .read = rl_renewal_read},
};

static int node_count(const rl_repair *repair)
{
	return repair->call->client->node_count;
}

static bool is_minority(const rl_repair *repair, rl_node_set nodes)
{
	int count = 0;

	for (; nodes != 0; nodes &= nodes - 1) {
		count++;
	}
	return 2 * count < node_count(repair);
}

static void begin_confirmation(rl_repair *repair)
{
	int count = 0;

	for (int i = 0; i < repair->count; i++) {
		rl_repair_item *item = &repair->items[i];

		item->confirmation = rl_request_make(item, item->copies->keys.lock);
		if (item->nodes != 0 && !is_given_up(item)) {
			repair->confirmations[count++] = &item->confirmation;
		}
	}
	if (count > 0) {
		repair->batch = rl_batch_new(repair->call, &kinds[STEP_CONFIRM], repair->confirmations, count, INT64_MAX);
	}
}

static void begin_pipeline(rl_repair *repair, int node)
{
	rl_pipeline *pipeline = &repair->pipelines[node];

	*pipeline = (rl_pipeline) {
		.call = repair->call,
		.node = &repair->call->client->nodes[node],
		.kind = &kinds[repair->step],
		.server = repair->call->client->nodes[node].endpoint,
		.requests = &repair->requests[(size_t) node * (size_t) repair->count],
		.limit_us = INT64_MAX,
	};
	for (int i = 0; i < repair->count; i++) {
		rl_repair_item *item = &repair->items[i];
		const rl_node_set nodes = repair->step == STEP_ASK ? item->unheard : item->nodes;

		if ((nodes >> node & 1) != 0 && (repair->step == STEP_COMMIT || !is_given_up(item))) {
			pipeline->requests[pipeline->count++] = rl_request_make(item, item->copies->keys.lock);
		}
	}
}

/*
 * Chooses the nodes for the next step, and makes sure that only a minority gets reservations. Reservations on more
 * nodes would keep everybody out if the lock were released before they arrived.
 */
static void choose_nodes(const rl_repair *repair, rl_repair_item *item)
{
	if (repair->step == STEP_ASK && (item->unheard != 0 || !is_minority(repair, item->nodes))) {
		item->unheard |= item->nodes;
		item->nodes = 0;
	} else if (!is_minority(repair, item->nodes)) {
		item->nodes = 0;
	}
}

static void begin_step(rl_repair *repair)
{
	for (int i = 0; i < repair->count; i++) {
		choose_nodes(repair, &repair->items[i]);
	}
	if (repair->step == STEP_CONFIRM) {
		begin_confirmation(repair);
		return;
	}
	for (int node = 0; node < node_count(repair); node++) {
		begin_pipeline(repair, node);
	}
}

/*
 * Applies one node's answer. A node that refuses the renewal of STEP_ASK needs a copy, and takes part in the later
 * steps for as long as it answers YES.
 */
static void apply_answer(const rl_repair *repair, int node, const rl_request *request)
{
	rl_repair_item *item = request->subject;
	const int64_t verdict = request->value % COPY_VERDICTS, number = request->value / COPY_VERDICTS;

	if (repair->step == STEP_ASK) {
		item->nodes |= request->outcome == RL_REQUEST_NO ? rl_node_bit(node) : 0;
		return;
	}
	if (request->outcome == RL_REQUEST_YES) {
		if (repair->step == STEP_RESERVE) {
			/*
			 * Record the node before build_commit() checks is_given_up(). An owner that releases the lock then either
			 * sees this node, or the copy is cancelled.
			 */
			atomic_fetch_or(&item->copies->nodes, rl_node_bit(node));
			item->reserved = true;
		}
		return;
	}
	item->nodes &= ~(UINT32_C(1) << node);
	if (request->outcome != RL_REQUEST_NO || repair->step == STEP_EXTEND) {
		return;
	}
	item->occupied |= verdict == COPY_OCCUPIED;
	if (verdict == COPY_QUARANTINED) {
		const int64_t ends = rl_runtime_now(repair->call->runtime) + rl_clock_earlier(number, INT32_MAX) * RL_US_PER_MS;

		item->quarantine_ends = item->quarantine_ends == 0 ? ends : rl_clock_earlier(ends, item->quarantine_ends);
	}
}

static void write_cancel(const rl_repair *repair, rl_connection *connection, const rl_repair_item *item)
{
	rl_command command;

	if (connection != NULL && !repair->call->forked && rl_connection_can_send(connection)) {
		begin_copy(&command, item->copies, "cancel");
		rl_call_send_release(repair->call, connection, &command);
	}
}

static void end_step(rl_repair *repair)
{
	if (repair->batch != NULL) {
		rl_batch_cancel(repair->batch);
		rl_batch_free(repair->batch);
		repair->batch = NULL;
	}
	for (int node = 0; node < node_count(repair); node++) {
		rl_pipeline *pipeline = &repair->pipelines[node];

		for (int i = 0; repair->step == STEP_RESERVE && i < pipeline->count; i++) {
			if (pipeline->requests[i].outcome == RL_REQUEST_UNKNOWN) {
				/* Cancel on the same connection, so that this arrives after the reservation, however late that is. */
				write_cancel(repair, pipeline->connection, pipeline->requests[i].subject);
			}
		}
		if (pipeline->count > 0) {
			rl_pipeline_cancel(pipeline);
		}
		for (int i = 0; i < pipeline->count; i++) {
			apply_answer(repair, node, &pipeline->requests[i]);
		}
		pipeline->count = 0;
	}
}

static bool is_aborted(const rl_call *call)
{
	return call->stopped || call->forked;
}

static bool is_step_done(rl_repair *repair)
{
	bool done = repair->batch == NULL || is_aborted(repair->call) || rl_batch_step(repair->batch) != RL_BATCH_PENDING;

	for (int node = 0; node < node_count(repair) && !is_aborted(repair->call); node++) {
		if (repair->pipelines[node].count > 0) {
			done = rl_pipeline_step(&repair->pipelines[node]) && done;
		}
	}
	/* A login callable may have stopped the call. */
	return done || is_aborted(repair->call);
}

static bool is_wanted(const rl_repair *repair)
{
	for (int i = 0; i < repair->count; i++) {
		if (!is_given_up(&repair->items[i])) {
			return true;
		}
	}
	return false;
}

void rl_repair_cancel(rl_repair *repair)
{
	const rl_call *call = repair->call;

	end_step(repair);
	for (int node = 0; node < node_count(repair) && repair->step != STEP_ASK && repair->step < STEP_COMMIT; node++) {
		for (int i = 0; i < repair->count && !call->forked; i++) {
			if ((repair->items[i].nodes & rl_node_bit(node)) != 0) {
				write_cancel(repair, rl_pool_idle(call->runtime->connections, call->client->nodes[node].endpoint),
					&repair->items[i]);
			}
		}
	}
	repair->step = STEP_DONE;
}

bool rl_repair_claim(rl_copies *copies, int64_t moment)
{
	int64_t not_before = atomic_load(&copies->not_before);

	if (moment < not_before || !atomic_compare_exchange_strong(&copies->not_before, &not_before, INT64_MAX)) {
		return false;
	}
	copies->repairs++;
	return true;
}

void rl_repair_postpone(rl_copies *copies, int64_t until)
{
	int64_t not_before = atomic_load(&copies->not_before);

	while (not_before < until && !atomic_compare_exchange_weak(&copies->not_before, &not_before, until)) {
	}
}

static void finish(rl_repair_item *items, int count, int64_t moment)
{
	for (int i = 0; i < count; i++) {
		rl_repair_item *item = &items[i];
		rl_copies *copies = item->copies;
		int64_t not_before;

		if (item->occupied || item->quarantine_ends != 0) {
			copies->pause_us = rl_clock_earlier(2 * copies->pause_us + LEAST_PAUSE_US, MOST_PAUSE_US);
		} else {
			/* Mark the refusals as handled. A node that failed is not repaired until it refuses another renewal. */
			copies->pause_us = 0;
			atomic_store(&copies->checked_at, moment);
		}
		not_before = moment + (item->reserved ? SPACING_US : copies->pause_us);
		item->retry_at = item->occupied ? not_before : item->quarantine_ends;
		atomic_store(&copies->not_before, not_before);
	}
}

rl_repair *rl_repair_new(rl_call *call, rl_repair_item *items, int count)
{
	const size_t nodes = (size_t) call->client->node_count;
	const size_t item_size = nodes * sizeof(rl_request) + sizeof(rl_request *);
	rl_repair *repair = calloc(1, sizeof(*repair) + nodes * sizeof(rl_pipeline) + (size_t) count * item_size);

	if (repair == NULL) {
		finish(items, count, rl_runtime_now(call->runtime));
		return NULL;
	}
	repair->call = call;
	repair->items = items;
	repair->count = count;
	repair->requests = (rl_request *) &repair->pipelines[nodes];
	repair->confirmations = (rl_request **) &repair->requests[nodes * (size_t) count];
	begin_step(repair);
	return repair;
}

bool rl_repair_step(rl_repair *repair)
{
	rl_call *call = repair->call;

	while (repair->step != STEP_DONE) {
		const bool done = is_step_done(repair);

		/* Also cancel if all locks were given up, so that their reservations do not wait for a hanging node. */
		if (is_aborted(call) || rl_runtime_now(call->runtime) >= call->end
			|| (repair->step < STEP_COMMIT && !is_wanted(repair))) {
			rl_repair_cancel(repair);
		} else if (!done) {
			break;
		} else {
			end_step(repair);
			if (++repair->step != STEP_DONE) {
				begin_step(repair);
			}
		}
	}
	return repair->step == STEP_DONE;
}

void rl_repair_watch(const rl_repair *repair, rl_watchlist *watchlist)
{
	if (repair->batch != NULL) {
		rl_batch_watch(repair->batch, watchlist);
	}
	for (int node = 0; node < node_count(repair); node++) {
		if (repair->pipelines[node].count > 0) {
			rl_pipeline_watch(&repair->pipelines[node], watchlist);
		}
	}
}

void rl_repair_free(rl_repair *repair)
{
	finish(repair->items, repair->count, rl_runtime_now(repair->call->runtime));
	rl_batch_free(repair->batch);
	free(repair);
}

void rl_repair_run(rl_call *call, rl_repair_item *items, int count)
{
	rl_repair *repair = rl_repair_new(call, items, count);
	int64_t interrupt_at = rl_runtime_now(call->runtime) + SLICE_US;

	if (repair == NULL) {
		return;
	}
	while (!rl_repair_step(repair)) {
		rl_watchlist watchlist = {.until = interrupt_at};

		rl_repair_watch(repair, &watchlist);
		if (!rl_connection_wait(watchlist.connections, watchlist.count, rl_runtime_now(call->runtime), watchlist.until)
			|| rl_runtime_now(call->runtime) >= interrupt_at) {
			rl_call_interrupt(call);
			interrupt_at = rl_runtime_now(call->runtime) + SLICE_US;
		}
	}
	rl_repair_free(repair);
}
