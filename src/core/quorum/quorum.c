/* Everything on a quorum but taking a lock: one question to all nodes, and a majority of answers. */
#include "rl_quorum.h"

#include "../base/rl_clock.h"
#include "../lock/rl_commands.h"
#include "../lock/rl_copies.h"
#include "rl_quorum_batch.h"
#include "rl_quorum_round.h"
#include "rl_repair.h"

#include <string.h>

/* One question. */
typedef struct question {
	const rl_client *client;
	rl_script_id script;
	const rl_keys *keys;
	rl_slice token;
	rl_slice node_key;
	int64_t fence;
	int64_t lease_ms;
	const char *mode;                  /* of quorum_node: "check" or "serve" */
	bool refuse_yes;                   /* a node that says yes is what is wrong */
	bool all;                          /* every node must answer */
	rl_inspection *inspections;        /* of inspect, one per node */
	int told;                          /* of abandon: the nodes that got the release on an idle connection */
} question;

/* fence: as for rl_topology.release(). */
static void build_release(rl_command *command, const rl_keys *keys, rl_slice token, int64_t fence)
{
	rl_command_release_on_node(command, keys, token, fence > 0 ? &keys->grant : NULL);
}

static void build(const rl_call *call, const rl_request *vote, rl_command *command)
{
	const question *question = vote->subject;

	(void) call;
	switch (question->script) {
		case RL_SCRIPT_RELEASE:
			build_release(command, question->keys, question->token, question->fence);
			return;
		case RL_SCRIPT_RENEW:
			rl_command_renew(command, question->keys, question->token, question->lease_ms);
			return;
		case RL_SCRIPT_FORCE_RELEASE:
			rl_command_init_for_lock(command, RL_SCRIPT_FORCE_RELEASE, question->keys);
			return;
		case RL_SCRIPT_INSPECT:
			rl_command_inspect(command, question->keys);
			break;
		default:
			rl_command_init_script(command, question->script);
	}
	rl_command_add_key(command, question->node_key);
	rl_command_add(command, rl_slice_text(vote->run_id));
	if (question->mode != NULL) {
		rl_command_add(command, rl_slice_text(question->mode));
	} else if (question->keys->has_details) {
		rl_command_add(command, rl_slice_text("details"));
	}
}

static rl_request_outcome read_inspection(rl_request *vote, const rl_reply *reply, rl_error *error)
{
	const question *question = vote->subject;
	const rl_node *node = &question->client->nodes[vote->node];
	rl_inspection *inspection = &question->inspections[vote->node];
	int64_t sits_out;

	if (!rl_inspection_read(inspection, reply) || !rl_reply_number(reply, 5, 0, INT64_MAX, &sits_out)) {
		return RL_REQUEST_UNKNOWN;
	}
	if (!rl_inspection_copy_texts(inspection, reply)) {
		rl_error_set(error, RL_SYSTEM, "%s: out of memory", node->endpoint->display);
		return RL_REQUEST_NOT_RUN;
	}
	return sits_out > 0 ? rl_round_sits_out(node, sits_out, error) : RL_REQUEST_YES;
}

static rl_request_outcome read_verdict(rl_request *vote, const rl_reply *reply, rl_error *error)
{
	const question *question = vote->subject;
	int64_t verdict;

	if (!rl_verdict_read(reply, question->script, &verdict)) {
		return RL_REQUEST_UNKNOWN;
	}
	if (question->refuse_yes && verdict == 1) {
		rl_error_set(error, RL_SERVER, "%s: this node is already in service",
			question->client->nodes[vote->node].endpoint->display);
		memcpy(error->code, "INSERVICE", sizeof("INSERVICE"));
	}
	return verdict == 1 ? RL_REQUEST_YES : RL_REQUEST_NO;
}

static const rl_request_kind renewal = {.build = build, .read = rl_renewal_read, .compares_token = true};
static const rl_request_kind releasing = {.build = build, .read_vote = read_verdict, .releases = true};
static const rl_request_kind forcing = {.build = build, .read_vote = read_verdict};
static const rl_request_kind inspecting = {.build = build, .read_vote = read_inspection, .identifies = true};
static const rl_request_kind initializing = {.build = build, .read_vote = read_verdict, .identifies = true};

static rl_round_state judge_by_all(rl_round *round)
{
	return round->tally.pending == 0 ? RL_ROUND_DECIDED : RL_ROUND_OPEN;
}

static rl_round_state judge_by_majority(rl_round *round)
{
	const rl_tally *tally = &round->tally;
	const rl_request_outcome outcome = rl_tally_outcome(tally);

	if (outcome == RL_REQUEST_YES || outcome == RL_REQUEST_NO) {
		return RL_ROUND_DECIDED;
	}
	return rl_tally_can_become(tally, RL_REQUEST_YES) || rl_tally_can_become(tally, RL_REQUEST_NO) ? RL_ROUND_OPEN
		: RL_ROUND_SHORT;
}

/* The nodes that may have the lock from the holder's acquire or from a renewal. 0: not known. */
static rl_node_set holding_nodes(const rl_keys *keys)
{
	const rl_node_set nodes = keys->asked_nodes;

	return nodes != 0 && keys->copies != NULL ? nodes | atomic_load(&keys->copies->nodes) : nodes;
}

/* A node that may have the lock gets its release and its renewal, even if it has failed since. */
static rl_node_set skips_of(const rl_call *call, const rl_keys *keys)
{
	const rl_node_set resting = rl_batch_suspects(call, true);

	return resting == 0 ? 0 : resting & ~holding_nodes(keys);
}

/* A node that misses the release keeps the lock for the rest of the lease. */
static rl_status spread_release(rl_round *round, const rl_keys *keys)
{
	rl_node_set nodes;

	if (!rl_round_has_unasked(round)) {
		return RL_OK;
	}
	nodes = holding_nodes(keys);
	return rl_round_reach(round, nodes != 0 ? nodes : ~rl_batch_suspects(round->call, false), RL_BATCH_REACH_US);
}

static rl_status status_of(rl_round *round, const question *question)
{
	const rl_tally *tally = &round->tally;
	const rl_request_outcome outcome = rl_tally_outcome(tally);

	if (question->mode != NULL) {
		return tally->yes == tally->nodes ? RL_OK : tally->no == tally->nodes ? RL_NO : rl_round_fail(round);
	}
	if (question->script == RL_SCRIPT_FORCE_RELEASE && tally->yes + tally->no >= tally->majority) {
		return tally->yes > 0 ? RL_OK : RL_NO;
	}
	return outcome == RL_REQUEST_YES ? RL_OK : outcome == RL_REQUEST_NO ? RL_NO : rl_round_fail(round);
}

/* Asks. RL_OK, RL_NO, or RL_QUORUM; *left_ms is what a majority is left with. */
static rl_status ask(rl_call *call, const rl_request_kind *kind, question *question, int64_t *left_ms)
{
	rl_round round;
	rl_status status = rl_round_begin(&round, call, kind, question, question->all ? 0 : skips_of(call, question->keys));

	if (status != RL_OK) {
		return status;
	}
	question->client = call->client;
	status = rl_round_run(&round, question->all ? judge_by_all : judge_by_majority);
	if (status == RL_OK && kind->releases) {
		status = spread_release(&round, question->keys);
	}
	if (status == RL_OK) {
		*left_ms = rl_tally_reached(&round.tally);
		status = status_of(&round, question);
	}
	rl_round_end(&round);
	return status;
}

static rl_status renew(rl_call *call, const rl_keys *keys, rl_slice token, int64_t lease_ms, int64_t *valid_until)
{
	question question = {.script = RL_SCRIPT_RENEW, .keys = keys, .token = token, .lease_ms = lease_ms};
	int64_t left_ms = 0;
	rl_status status = ask(call, &renewal, &question, &left_ms);

	*valid_until = rl_lease_end(call->started, left_ms);
	return status;
}

static rl_status release(rl_call *call, const rl_keys *keys, rl_slice token, int64_t fence, rl_release_result *result)
{
	question question = {.script = RL_SCRIPT_RELEASE, .keys = keys, .token = token, .fence = fence};
	int64_t left_ms;
	rl_status status = ask(call, &releasing, &question, &left_ms);

	if (result->maybe_run && status == RL_NO) {
		result->undecided = true;
		rl_error_set_timeout(call->error, RL_UNCERTAIN,
			"the release was sent twice or more, and an earlier attempt may have released the lock");
	}
	result->maybe_run = status != RL_OK && status != RL_NO;
	return status;
}

/* Waits for connections until a majority has been told. Many destructors must not all wait for a node that is down. */
static rl_round_state judge_by_writes(rl_round *round)
{
	const question *question = round->request.subject;
	const rl_tally *tally = &round->tally;
	const rl_node_set suspects = rl_batch_suspects(round->call, false);
	bool connecting = false;

	for (int i = 0; i < tally->nodes; i++) {
		connecting |= round->nodes[i].state == RL_PIPELINE_CONNECTING && (suspects & rl_node_bit(i)) == 0;
	}
	return connecting && question->told + tally->yes + tally->no + tally->unknown < tally->majority ? RL_ROUND_OPEN
		: RL_ROUND_DECIDED;
}

/* Waits for no answer. It waits for connections, because those of a long job have been closed as idle. */
static bool abandon(rl_call *call, const rl_keys *keys, rl_slice token, int64_t fence, bool connects)
{
	const rl_client *client = call->client;
	question question = {.client = client, .script = RL_SCRIPT_RELEASE, .keys = keys, .token = token, .fence = fence};
	rl_node_set skips = skips_of(call, keys);
	rl_command command;
	rl_tally ready;
	rl_round round;

	build_release(&command, keys, token, fence);
	/* A node outside of the holder's majority is right to say "not ours". */
	call->lease_until = 0;
	rl_tally_init(&ready, client->node_count);
	for (int i = 0; !connects && i < client->node_count; i++) {
		const bool can = rl_call_can_write(call, client->nodes[i].endpoint, &command);

		rl_tally_add(&ready, can ? RL_REQUEST_YES : RL_REQUEST_NO, 0);
	}
	if (!connects && rl_tally_outcome(&ready) != RL_REQUEST_YES) {
		/* Nothing is written: the caller will ask all nodes, and a node that was told before would say "not ours". */
		return false;
	}
	for (int i = 0; i < client->node_count; i++) {
		if (rl_call_write_if_ready(call, client->nodes[i].endpoint, &command, true)) {
			skips |= rl_node_bit(i);
			question.told++;
		} else {
			/* A stalled node answers no new connection. The parked one may be dead, so this is only a copy. */
			rl_call_write_behind(call, client->nodes[i].endpoint, &command);
		}
	}
	if (question.told < client->node_count && rl_round_begin(&round, call, &releasing, &question, skips) == RL_OK) {
		round.skipped = 0;
		if (rl_round_run(&round, judge_by_writes) == RL_OK) {
			spread_release(&round, keys);
		}
		rl_round_end(&round);
	}
	return true;
}

static rl_status force_release(rl_call *call, const rl_keys *keys)
{
	question question = {.script = RL_SCRIPT_FORCE_RELEASE, .keys = keys, .all = true};
	int64_t left_ms;

	return ask(call, &forcing, &question, &left_ms);
}

static bool is_same_holder(const rl_inspection *one, const rl_inspection *other)
{
	return one->held && other->held && rl_slice_equal(rl_slice_make(one->token.data, one->token.length),
		rl_slice_make(other->token.data, other->token.length));
}

/* Counts the nodes that name this holder, each with its lease. Returns the one with the largest fence, or NULL. */
static rl_inspection *count_holder(const rl_round *round, const rl_inspection *holder, rl_tally *tally)
{
	const question *question = round->request.subject;
	rl_inspection *newest = NULL;

	rl_tally_init(tally, round->tally.nodes);
	for (int i = 0; i < tally->nodes; i++) {
		rl_inspection *each = &question->inspections[i];

		if (rl_round_vote(round, i)->outcome == RL_REQUEST_YES && is_same_holder(each, holder)) {
			/* No time to live is the longest. */
			rl_tally_add(tally, RL_REQUEST_YES, each->remaining_ms < 0 ? INT64_MAX : each->remaining_ms);
			/* A node that missed a takeover has the same token, with the earlier holder's fence and details. */
			newest = newest == NULL || each->fence > newest->fence ? each : newest;
		}
	}
	return newest;
}

/* What a majority says. */
static void summarize(const question *question, const rl_round *round, rl_inspection *inspection)
{
	for (int i = 0; i < round->tally.nodes; i++) {
		const rl_inspection *each = &question->inspections[i];
		rl_inspection *newest;
		rl_tally tally;

		if (each->fence > inspection->fence && rl_round_vote(round, i)->outcome == RL_REQUEST_YES) {
			inspection->fence = each->fence;
		}
		newest = inspection->held ? NULL : count_holder(round, each, &tally);
		if (newest != NULL && rl_tally_outcome(&tally) == RL_REQUEST_YES) {
			inspection->held = true;
			inspection->remaining_ms = rl_tally_reached(&tally) == INT64_MAX ? -1 : rl_tally_reached(&tally);
			inspection->token = newest->token;
			inspection->details = newest->details;
			newest->token = newest->details = (rl_buffer) {0};
		}
	}
}

static rl_status inspect(rl_call *call, const rl_keys *keys, rl_inspection *inspection)
{
	rl_inspection inspections[RL_QUORUM_MAX_NODES] = {0};
	question question = {.client = call->client, .script = RL_SCRIPT_INSPECT, .keys = keys, .inspections = inspections};
	rl_buffer node_key = {0};
	rl_status status;
	rl_round round;

	if (!rl_keys_node(call->client->prefix, &node_key)
			|| rl_round_begin(&round, call, &inspecting, &question, 0) != RL_OK) {
		rl_buffer_free(&node_key);
		return rl_error_set(call->error, RL_SYSTEM, "out of memory");
	}
	question.node_key = rl_slice_make(node_key.data, node_key.length);
	/* Who asks wants to know of every node that can be asked. */
	status = rl_round_run(&round, judge_by_all);
	if (status == RL_OK) {
		status = status_of(&round, &question);
	}
	if (status == RL_OK) {
		summarize(&question, &round, inspection);
	}
	rl_round_end(&round);
	for (int i = 0; i < call->client->node_count; i++) {
		rl_inspection_free(&inspections[i]);
	}
	rl_buffer_free(&node_key);
	return status;
}

rl_status rl_quorum_initialize(const rl_client *client, rl_error *error)
{
	question question = {.script = RL_SCRIPT_QUORUM_NODE, .mode = "check", .refuse_yes = true, .all = true};
	rl_buffer node_key = {0};
	int64_t left_ms;
	rl_status status;
	rl_call call;

	rl_call_begin(&call, client, rl_runtime_now(client->runtime), 0, rl_slice_text(""), error);
	if (!rl_keys_node(client->prefix, &node_key)) {
		return rl_error_set(error, RL_SYSTEM, "out of memory");
	}
	question.node_key = rl_slice_make(node_key.data, node_key.length);
	status = ask(&call, &initializing, &question, &left_ms);
	if (status == RL_NO) {
		/* None of them is in service. */
		question.mode = "serve";
		question.refuse_yes = false;
		rl_call_begin(&call, client, rl_runtime_now(client->runtime), 0, rl_slice_text(""), error);
		status = ask(&call, &initializing, &question, &left_ms);
	} else if (status == RL_OK) {
		status = rl_error_set(error, RL_QUORUM,
			"the nodes are already in service; call initializeQuorum() only for a new quorum");
	} else if (status == RL_QUORUM) {
		rl_error_wrap(error, RL_QUORUM,
			"initializeQuorum() requires that all nodes are reachable and that none is in service yet", error);
	}
	rl_buffer_free(&node_key);
	return status;
}

const rl_topology rl_topology_quorum = {
	.most_lease_ms = RL_QUORUM_MAX_LEASE_MS,
	.acquire = rl_quorum_acquire,
	.attach = rl_quorum_attach,
	.renew = renew,
	.release = release,
	.abandon = abandon,
	.force_release = force_release,
	.inspect = inspect,
	.acquire_batch = rl_quorum_batch_acquire,
	.after_renewal = rl_repair_after_renewal
};
