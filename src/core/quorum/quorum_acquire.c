/* Taking a lock on a quorum: grants by a majority, then one fence that a majority stores. */
#include "rl_quorum.h"

#include "../base/rl_clock.h"
#include "../lock/rl_commands.h"
#include "rl_quorum_attempt.h"
#include "rl_quorum_round.h"

#include <string.h>

enum {
	/* How long an attempt that cannot succeed any more waits for nodes that may just be about to answer, at least. */
	FAILING_US = 20 * RL_US_PER_MS
};

/* What one node has done for an attempt. */
typedef struct share {
	bool granted;              /* it said yes once, whatever came of it */
	int64_t fence;             /* that it stores for us; 0: not known */
	int64_t raise;             /* the fence of the last raise that it was sent; 0: none */
	int64_t left_ms;           /* of the lease there, for attach */
	int64_t rival;             /* see rl_ballot.grants */
} share;

/* One attempt: one token on all nodes, and each node is asked once. */
typedef struct attempt {
	const rl_lock *lock;
	const rl_call *call;
	const rl_ballot *earlier;  /* see rl_quorum_try(); NULL for attach */
	rl_order *order;           /* the same */
	rl_node_set deferred;      /* nodes that are asked when the first one has answered */
	rl_slice token;
	rl_grant grant;            /* with a chosen token; without its fence */
	rl_slice node_key;
	bool attach;               /* the token holds the lock already */
	bool chosen;               /* others may use the same token */
	int64_t fence;             /* the largest that was granted or stored */
	int64_t round_trip_us;     /* of the slowest refusal or grant so far */
	bool raising;
	rl_node_set given_up;      /* late nodes that were not waited for any longer */
	share *shares;
	const rl_slice *numbers;   /* the lease, the retention and the proposal as text, made once for all nodes */
} attempt;

static int64_t now(const attempt *attempt)
{
	return rl_runtime_now(attempt->call->runtime);
}

static void build(const rl_call *call, const rl_request *vote, rl_command *command)
{
	const attempt *attempt = vote->subject;
	const share *share = &attempt->shares[vote->node];
	const rl_keys *keys = &attempt->lock->keys;

	(void) call;
	rl_command_init_script(command, share->raise > 0 ? RL_SCRIPT_RAISE
		: attempt->attach ? RL_SCRIPT_QUORUM_ATTACH : RL_SCRIPT_QUORUM_ACQUIRE);
	rl_command_add_key(command, keys->lock);
	rl_command_add_key(command, keys->fence);
	rl_command_add_key(command, attempt->node_key);
	rl_command_add(command, attempt->token);
	if (share->raise > 0) {
		rl_command_add_number(command, share->raise);
		rl_command_add(command, attempt->numbers[1]);
	} else {
		for (int i = 0; i < 3; i++) {
			rl_command_add(command, attempt->numbers[i]);
		}
	}
	rl_command_add(command, rl_slice_text(vote->run_id));
	if (attempt->chosen && !attempt->attach) {
		rl_command_add_key(command, keys->attach);
		rl_command_add(command, rl_slice_make(attempt->grant.id, sizeof(attempt->grant.id)));
	} else if (share->raise > 0) {
		/* attach() shares the lock with everybody who has the token. The last raise has the larger fence. */
		rl_command_add(command, rl_slice_make("", 0));
	}
	rl_command_add_details(command, attempt->lock);
}

/* The value of a refusal identifies the holder. That of a grant is the fence. */
static rl_request_outcome read_vote(rl_request *vote, const rl_reply *reply, rl_error *error)
{
	attempt *attempt = vote->subject;
	share *share = &attempt->shares[vote->node];
	const int64_t round_trip_us = now(attempt) - vote->sent_at;
	int64_t verdict, value, stored;

	if (!rl_reply_number(reply, 0, 0, 2, &verdict)) {
		return RL_REQUEST_UNKNOWN;
	}
	if (verdict == 2) {
		return rl_reply_number(reply, 1, 0, INT64_MAX, &value)
			? rl_round_sits_out(&attempt->call->client->nodes[vote->node], value, error) : RL_REQUEST_UNKNOWN;
	}
	if (round_trip_us > attempt->round_trip_us) {
		attempt->round_trip_us = round_trip_us;
	}
	if (verdict == 0) {
		share->fence = 0;
		if (rl_reply_number(reply, 2, 0, RL_FENCE_MAX, &vote->value)
				&& rl_reply_number(reply, 3, 0, RL_FENCE_MAX, &value)) {
			share->rival = 1 + vote->value + value;
			if (attempt->chosen) {
				/* Rivals may all use this token. Only a holder also has one fence on a majority. */
				vote->value = share->rival;
			}
		} else {
			/* It has refused a raise or an attach, and names no holder. */
			vote->value = -1 - vote->node;
		}
		return RL_REQUEST_NO;
	}
	if (!rl_reply_number(reply, 1, 1, RL_FENCE_MAX, &value)
			|| (share->raise == 0 && attempt->attach
				&& !rl_reply_number(reply, 2, 0, INT64_MAX / 2000, &share->left_ms))) {
		return RL_REQUEST_UNKNOWN;
	}
	share->granted = true;
	if (share->raise > 0 && attempt->chosen && !rl_reply_number(reply, 2, 1, 1, &stored)) {
		/*
		 * Other holders of the token may acquire or attach at the same time and agree on the same number. So only a
		 * fence that this raise itself stored belongs to this attempt.
		 */
		share->fence = 0;
		value++;
	} else {
		share->fence = value;
	}
	if (value > attempt->fence) {
		attempt->fence = value;
	}
	vote->value = share->fence;
	return RL_REQUEST_YES;
}

/* Whether a majority stores exactly the fence for us. */
static bool is_acquired(const rl_round *round)
{
	const attempt *attempt = round->request.subject;

	return attempt->fence > 0 && rl_tally_count(&round->tally, RL_REQUEST_YES, attempt->fence) >= round->tally.majority;
}

/*
 * Whether the answers of an attempt without a majority say that others were in the way, and not that nodes failed.
 * acquire: a majority answered. attach: the nodes that did not cannot hold it for the token by a majority.
 * more: as if so many further nodes had refused.
 */
static bool is_contention(const rl_round *round, int more)
{
	const attempt *attempt = round->request.subject;
	const rl_tally *tally = &round->tally;

	return attempt->attach ? tally->no + more > tally->nodes - tally->majority
		: tally->yes + tally->no + more >= tally->majority;
}

/* How many nodes name the holder that most of them name. */
static int count_holder(const rl_round *round)
{
	int64_t holder;

	return rl_tally_mode(&round->tally, RL_REQUEST_NO, &holder);
}

/* Beside a rival, the attempt keeps its grants until then at most. Rivals rely on that. */
static int64_t late_at(const rl_round *round)
{
	return round->began + round->call->client->timeout_us / RL_QUORUM_LATE_SHARE;
}

/* Whether each node that has yet to vote has left earlier tries waiting for as long as a try lingers. */
static bool are_late_nodes_stalled(const rl_round *round)
{
	const int64_t since = now(round->request.subject) - round->call->client->timeout_us / RL_QUORUM_LATE_SHARE;

	for (int i = 0; i < round->tally.nodes; i++) {
		if (rl_pipeline_is_working(&round->nodes[i]) && !rl_pipeline_is_stalled(&round->nodes[i], since)) {
			return false;
		}
	}
	return true;
}

/* Waits for late nodes until then, and ends the round afterwards. Missing that moment is no failure of theirs. */
static rl_round_state linger(rl_round *round, int64_t until, rl_round_state then)
{
	if (round->call->scheduled != NULL && are_late_nodes_stalled(round)) {
		/* The wait blocks the event loop, and each fiber would repeat it. */
		return then;
	}
	round->judge_at = rl_clock_earlier(round->judge_at, until);
	return round->tally.pending > 0 && now(round->request.subject) < round->judge_at ? RL_ROUND_OPEN : then;
}

/* A majority cannot come any more. Waits until it is known why: a holder, a split vote, or too few nodes. */
static rl_round_state explain(rl_round *round)
{
	const attempt *attempt = round->request.subject;
	const rl_tally *tally = &round->tally;
	int holder;

	if (attempt->raising && round->skipped != 0) {
		return RL_ROUND_SHORT;
	}
	if (!is_contention(round, 0)) {
		if (is_contention(round, tally->pending)) {
			return RL_ROUND_OPEN;
		}
		/* The errors should name the nodes that are the matter, and not those that are about to answer. */
		return round->skipped != 0 ? RL_ROUND_SHORT : linger(round, now(attempt) + FAILING_US, RL_ROUND_SHORT);
	}
	holder = count_holder(round);
	if (attempt->attach || holder >= tally->majority || holder + tally->pending < tally->majority) {
		return RL_ROUND_DECIDED;
	}
	/* The late nodes may show a holder, which saves a retry. */
	return linger(round, rl_clock_earlier(now(attempt) + FAILING_US + 2 * attempt->round_trip_us, late_at(round)),
		RL_ROUND_DECIDED);
}

/*
 * Somebody is in the way, and only late nodes can make a majority. Beside a rival, our grants must not block it while
 * we both wait for a node that hangs. What has outlasted an earlier try is no rival, and then the wait is worth it.
 */
static rl_round_state await_late_nodes(rl_round *round)
{
	attempt *attempt = round->request.subject;
	const rl_node_set suspects = rl_batch_suspects(round->call, false);
	rl_node_set late = 0;
	bool lasting = false;

	for (int i = 0; i < round->tally.nodes; i++) {
		late |= rl_pipeline_is_working(&round->nodes[i]) ? rl_node_bit(i) : 0;
		lasting |= attempt->shares[i].rival != 0 && attempt->shares[i].rival == attempt->earlier->grants[i];
	}
	if ((lasting && (late & ~suspects) != 0) || linger(round, late_at(round), RL_ROUND_DECIDED) == RL_ROUND_OPEN) {
		return RL_ROUND_OPEN;
	}
	attempt->given_up = late;
	return RL_ROUND_DECIDED;
}

/* Whether the round goes on with the other nodes. If the first one hangs, rl_round_run() asks them after a while. */
static bool pass_first_node(rl_round *round)
{
	const attempt *attempt = round->request.subject;
	rl_order *order = attempt->order;

	if (round->tally.pending > 0) {
		return false;
	}
	order->yielded = order->may_yield && round->tally.no > 0;
	if (!order->yielded) {
		rl_round_ask(round, attempt->deferred);
	}
	return !order->yielded;
}

/*
 * Granted by a majority, and the largest fence stored by a majority: done. Only nodes that store exactly that fence
 * count; the others are asked to raise theirs.
 */
static rl_round_state judge(rl_round *round)
{
	attempt *attempt = round->request.subject;
	const rl_tally *tally = &round->tally;

	if ((round->skipped & attempt->deferred) != 0 && !pass_first_node(round)) {
		return attempt->order->yielded ? RL_ROUND_DECIDED : RL_ROUND_OPEN;
	}
	if (is_acquired(round)) {
		return RL_ROUND_DECIDED;
	}
	if (!rl_tally_can_become(tally, RL_REQUEST_YES)) {
		return explain(round);
	}
	if (!attempt->raising && tally->yes < tally->majority) {
		return !attempt->attach && is_contention(round, 0) ? await_late_nodes(round) : RL_ROUND_OPEN;
	}
	if (!attempt->raising) {
		attempt->raising = true;
		rl_round_prolong(round);
	}
	for (int i = 0; i < tally->nodes; i++) {
		if (rl_round_vote(round, i)->outcome == RL_REQUEST_YES && attempt->shares[i].fence != attempt->fence) {
			attempt->shares[i].raise = attempt->fence;
			rl_pipeline_resend(&round->nodes[i]);
		}
	}
	return RL_ROUND_OPEN;
}

/* Whether a failed attempt has something to give back on this node, or may still be granted it. */
static bool needs_undo(const attempt *attempt, const rl_request *vote)
{
	/* An attach took nothing that was not held before. */
	return !attempt->attach && (attempt->shares[vote->node].granted || vote->outcome == RL_REQUEST_UNKNOWN);
}

static void undo(const rl_call *call, const rl_request *vote, rl_command *command)
{
	const attempt *attempt = vote->subject;
	const rl_keys *keys = &attempt->lock->keys;

	if (attempt->chosen) {
		/* Others may use the token. The attempt has no fence, so only its ID counts. */
		rl_command_release_on_node(command, keys, attempt->token, &attempt->grant);
	} else {
		rl_command_release(command, keys, attempt->token, 0);
	}
	rl_stats_count_wire(call->runtime->stats, RL_COUNT_ORPHANS);
}

static rl_request_outcome ignore_vote(rl_request *vote, const rl_reply *reply, rl_error *error)
{
	(void) vote, (void) reply, (void) error;
	return RL_REQUEST_NOT_RUN;
}

/* For nodes whose connection broke behind the attempt. Their errors stay those of the attempt. */
static void undo_on_new_connections(rl_call *call, attempt *attempt, rl_node_set nodes)
{
	static const rl_request_kind kind = {.build = undo, .read_vote = ignore_vote, .releases = true};
	rl_error unreported;
	rl_round round;

	if (rl_round_begin(&round, call, &kind, attempt, ~nodes) != RL_OK) {
		return;
	}
	for (int i = 0; i < call->client->node_count; i++) {
		round.nodes[i].error = &unreported;
	}
	rl_batch_advance(round.batch);
	rl_batch_reach(round.batch, nodes, RL_BATCH_REACH_US);
	rl_round_end(&round);
}

/*
 * After success with a caller's token: a node that is not among those that store the fence gets it, too. Until then the
 * holder's renewal does not count that node, because the late release of an earlier holder may free a smaller fence.
 */
static bool settle(attempt *attempt, const rl_request *vote, rl_command *command)
{
	share *share = &attempt->shares[vote->node];

	if (!attempt->chosen || vote->outcome == RL_REQUEST_NO || share->fence == attempt->fence
			|| (!share->granted && vote->outcome != RL_REQUEST_UNKNOWN)) {
		return false;
	}
	share->raise = attempt->fence;
	build(attempt->call, vote, command);
	return true;
}

/* The last command goes on the attempt's connection, so that it arrives behind the attempt, however late that is. */
static void end(rl_round *round, bool acquired)
{
	attempt *attempt = round->request.subject;
	rl_node_set broken = 0;

	for (int i = 0; i < round->tally.nodes && !round->call->forked; i++) {
		const rl_request *vote = rl_round_vote(round, i);
		rl_connection *connection = round->nodes[i].connection;
		rl_command command;

		if (connection == NULL) {
			broken |= !acquired && needs_undo(attempt, vote) ? rl_node_bit(i) : 0;
		} else if (acquired && settle(attempt, vote, &command)) {
			rl_call_send_release(round->call, connection, &command);
		} else if (!acquired && needs_undo(attempt, vote)) {
			undo(round->call, vote, &command);
			rl_call_send_release(round->call, connection, &command);
		}
	}
	rl_round_end(round);
	if (broken != 0) {
		undo_on_new_connections(round->call, attempt, broken);
	}
}

static void fill_ballot(const rl_round *round, rl_ballot *ballot)
{
	const attempt *attempt = round->request.subject;
	bool first = true;

	*ballot = (rl_ballot) {
		.split = count_holder(round) < round->tally.majority,
		.silent = round->tally.pending > 0,
		.began = round->began,
		.skipped = round->skipped,
		.failed = attempt->given_up & rl_batch_suspects(round->call, false),
		.late = attempt->given_up,
		.round_trip_us = attempt->round_trip_us
	};
	for (int i = 0; i < round->tally.nodes; i++) {
		const rl_request *vote = rl_round_vote(round, i);

		ballot->grants[i] = attempt->shares[i].rival;
		if (rl_request_is_answered(vote)) {
			ballot->leads |= first && vote->outcome == RL_REQUEST_YES;
			first = false;
		} else {
			ballot->failed |= round->nodes[i].state == RL_PIPELINE_HOLDING ? rl_node_bit(i) : 0;
			ballot->silent |= rl_pool_is_silent(round->call->runtime->connections, round->nodes[i].server);
		}
	}
}

/*
 * With the lock on a bare majority, one failure would end it. So nodes that are still being connected get as long again
 * as the majority took, and longer for a lock that is to last.
 */
static rl_status spread(rl_round *round, const rl_lock *lock)
{
	int64_t patience_us;

	if (!rl_round_has_unasked(round)) {
		return RL_OK;
	}
	patience_us = 2 * (now(round->request.subject) - round->began);
	if (lock->self_renewing && patience_us < RL_BATCH_REACH_US) {
		patience_us = RL_BATCH_REACH_US;
	}
	return rl_round_reach(round, ~rl_batch_suspects(round->call, false),
		rl_clock_earlier(patience_us, lock->lease_ms * RL_US_PER_MS / 10));
}

static rl_status own(rl_lock *lock, const rl_round *round)
{
	const attempt *attempt = round->request.subject;
	rl_node_set asked = 0;
	int64_t valid_until;
	rl_tally leases;

	rl_tally_init(&leases, round->tally.nodes);
	for (int i = 0; i < leases.nodes; i++) {
		const rl_request_outcome outcome = rl_round_vote(round, i)->outcome;

		rl_tally_add(&leases, outcome, attempt->shares[i].left_ms);
		asked |= attempt->shares[i].granted || outcome == RL_REQUEST_UNKNOWN ? rl_node_bit(i) : 0;
	}
	valid_until = rl_lease_end(round->began, attempt->attach ? rl_tally_reached(&leases) : lock->lease_ms);
	if (now(attempt) >= valid_until) {
		return rl_error_set(round->call->error, RL_LOST,
			"the lease of %.3f s expired before a majority of the nodes had granted the lock; use a longer TTL",
			(double) lock->lease_ms / RL_US_PER_MS);
	}
	if (!rl_lock_own(lock, attempt->token, attempt->chosen, round->call->process, attempt->fence, valid_until)) {
		return rl_error_set(round->call->error, RL_SYSTEM, "out of memory");
	}
	lock->keys.asked_nodes = asked;
	lock->keys.grant = attempt->grant;
	lock->keys.grant.fence = attempt->chosen ? attempt->fence : 0;
	return RL_OK;
}

static rl_status run(rl_lock *lock, rl_call *call, attempt *attempt, rl_node_set skips, rl_ballot *ballot)
{
	static const rl_request_kind kind = {.build = build, .read_vote = read_vote, .identifies = true};
	const rl_runtime *runtime = call->runtime;
	share shares[RL_QUORUM_MAX_NODES];
	rl_buffer node_key = {0};
	rl_command numbers;
	rl_status status;
	rl_round round;

	if (!rl_keys_node(call->client->prefix, &node_key)
			|| rl_round_begin(&round, call, &kind, attempt, skips | attempt->deferred) != RL_OK) {
		rl_buffer_free(&node_key);
		return rl_error_set(call->error, RL_SYSTEM, "out of memory");
	}
	attempt->lock = lock;
	attempt->call = call;
	attempt->node_key = rl_slice_make(node_key.data, node_key.length);
	attempt->shares = memset(shares, 0, (size_t) call->client->node_count * sizeof(*shares));
	rl_command_init_script(&numbers, RL_SCRIPT_QUORUM_ACQUIRE);
	rl_command_add_number(&numbers, lock->lease_ms);
	rl_command_add_number(&numbers, rl_lease_quorum_retention(call->client->retention_ms, lock->lease_ms));
	/* The proposed fence: our wall clock in microseconds. */
	rl_command_add_number(&numbers, runtime->wall(runtime->context));
	attempt->numbers = numbers.arguments;
	status = rl_round_run(&round, judge);
	if (status == RL_OK && !attempt->attach && is_acquired(&round)) {
		status = spread(&round, lock);
	}
	if (attempt->raising) {
		rl_stats_count_wire(runtime->stats, RL_COUNT_RAISES);
	}
	if (status == RL_OK && is_acquired(&round)) {
		status = own(lock, &round);
	} else if (status == RL_OK && attempt->deferred != 0 && attempt->order->yielded) {
		status = RL_NO;
	} else if (status == RL_OK && is_contention(&round, 0)) {
		status = RL_NO;
		lock->account.met_holder = true;
		call->failing_since = 0;
		fill_ballot(&round, ballot);
	} else if (status == RL_OK) {
		status = rl_round_fail(&round);
		rl_call_note_delay(call);
	}
	end(&round, status == RL_OK);
	rl_buffer_free(&node_key);
	return status != RL_OK && call->stopped ? RL_INTERRUPTED : status;
}

rl_status rl_quorum_try(rl_lock *lock, rl_call *call, const rl_slice *chosen, rl_node_set skips,
	const rl_ballot *earlier, rl_order *order, rl_ballot *ballot)
{
	char random[RL_TOKEN_LENGTH] = {0};
	attempt attempt = {.token = rl_slice_make(random, sizeof(random)), .chosen = chosen != NULL, .earlier = earlier};

	if (!rl_token_make(call->runtime, random)) {
		return rl_error_set(call->error, RL_SYSTEM,
			"could not get random bytes from the operating system to generate an owner token");
	}
	attempt.order = order;
	order->yielded = false;
	for (int i = 0; order->first != 0 && i < call->client->node_count; i++) {
		attempt.deferred |= rl_node_bit(i) & ~skips & ~order->first;
	}
	if (chosen != NULL) {
		memcpy(attempt.grant.id, random, sizeof(attempt.grant.id));
		attempt.token = *chosen;
	}
	return run(lock, call, &attempt, skips, ballot);
}

/* RL_NO also where the token holds the lock on some of the nodes, and not on a majority. */
rl_status rl_quorum_attach(rl_lock *lock, rl_call *call, rl_slice token)
{
	attempt attempt = {.token = token, .attach = true, .chosen = true, .grant.attached = true};
	rl_ballot ballot;

	return run(lock, call, &attempt, rl_batch_suspects(call, true), &ballot);
}
