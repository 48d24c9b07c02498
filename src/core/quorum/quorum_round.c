#include "rl_quorum_round.h"

#include "../base/rl_clock.h"

#include <string.h>

/* After this share of a command timeout without a decision, a node that was asked may hang: the others are needed. */
enum { HEDGE_SHARE = 4 };

static int64_t now(const rl_round *round)
{
	return rl_runtime_now(round->call->runtime);
}

static void set_deadline(rl_round *round, int64_t moment)
{
	const rl_call *call = round->call;

	round->reserve_us = call->end - rl_clock_earlier(call->end, moment + call->client->timeout_us);
}

rl_status rl_round_begin(rl_round *round, rl_call *call, const rl_request_kind *kind, void *subject, rl_node_set skips)
{
	round->call = call;
	round->request = (rl_request) {.subject = subject, .skips = skips};
	round->requests[0] = &round->request;
	round->batch = rl_batch_new(call, kind, round->requests, 1, INT64_MAX);
	if (round->batch == NULL) {
		return rl_error_set(call->error, RL_SYSTEM, "out of memory");
	}
	round->nodes = rl_batch_nodes(round->batch);
	round->skipped = skips;
	round->began = now(round);
	round->judge_at = INT64_MAX;
	set_deadline(round, round->began);
	/* A child that was forked earlier in the call has connections of its own. */
	round->was_forked = call->forked;
	call->forked = false;
	return RL_OK;
}

void rl_round_prolong(rl_round *round)
{
	set_deadline(round, now(round));
}

void rl_round_ask(rl_round *round, rl_node_set nodes)
{
	for (int i = 0; i < round->tally.nodes; i++) {
		if ((round->skipped & nodes & rl_node_bit(i)) != 0) {
			round->nodes[i].state = RL_PIPELINE_NEW;
		}
	}
	round->skipped &= ~nodes;
	rl_batch_advance(round->batch);
	rl_batch_tally(round->batch, 0, &round->tally);
}

/* Code of the application may have run. In a forked child, the connections and their answers are the parent's. */
static rl_status conclude(rl_round *round)
{
	for (int i = 0; round->call->forked && i < round->call->client->node_count; i++) {
		rl_pipeline_cancel(&round->nodes[i]);
		rl_round_vote(round, i)->outcome = RL_REQUEST_NOT_RUN;
		rl_error_set(rl_pipeline_error(&round->nodes[i]), RL_CONNECTION, "%s: the process was forked during the call",
			round->nodes[i].server->display);
	}
	if (round->call->forked) {
		rl_batch_tally(round->batch, 0, &round->tally);
	}
	return round->call->stopped ? RL_INTERRUPTED : RL_OK;
}

rl_status rl_round_run(rl_round *round, rl_round_state (*judge)(rl_round *round))
{
	const rl_call *call = round->call;
	const int64_t hedge_at = round->began + call->client->timeout_us / HEDGE_SHARE;

	for (;;) {
		rl_round_state state;
		int64_t moment, until;

		rl_batch_advance(round->batch);
		rl_batch_tally(round->batch, 0, &round->tally);
		if (call->stopped || call->forked || (state = judge(round)) == RL_ROUND_DECIDED) {
			break;
		}
		moment = now(round);
		until = call->end - round->reserve_us;
		if (round->skipped != 0 && moment < until && (state == RL_ROUND_SHORT || moment >= hedge_at)) {
			rl_round_ask(round, round->skipped);
			continue;
		}
		if (state == RL_ROUND_SHORT) {
			break;
		}
		if (moment >= until) {
			for (int i = 0; i < round->tally.nodes; i++) {
				rl_pipeline_expire(&round->nodes[i]);
			}
			rl_batch_tally(round->batch, 0, &round->tally);
			break;
		}
		until = rl_clock_earlier(until, round->judge_at > moment ? round->judge_at : INT64_MAX);
		rl_batch_wait(round->batch, round->skipped != 0 ? rl_clock_earlier(until, hedge_at) : until);
	}
	return conclude(round);
}

rl_status rl_round_reach(rl_round *round, rl_node_set nodes, int64_t patience_us)
{
	rl_batch_reach(round->batch, nodes, patience_us);
	return conclude(round);
}

void rl_round_end(rl_round *round)
{
	for (int i = 0; i < round->call->client->node_count; i++) {
		rl_pipeline_cancel(&round->nodes[i]);
	}
	rl_batch_free(round->batch);
	round->call->forked |= round->was_forked;
}

rl_request_outcome rl_round_sits_out(const rl_node *node, int64_t left_ms, rl_error *error)
{
	rl_error_set(error, RL_SERVER, "%s: this node is new or may have lost data, so it sits out for %lld s before it "
		"can grant locks; only call initializeQuorum() if no worker has used this quorum yet",
		node->endpoint->display, (long long) (left_ms / 1000 + (left_ms % 1000 != 0)));
	memcpy(error->code, "SITSOUT", sizeof("SITSOUT"));
	return RL_REQUEST_NOT_RUN;
}

/* Whether a majority is possible once the silent nodes answer. */
static bool has_timed_out(const rl_round *round)
{
	int silent = 0, failed = 0;

	for (int i = 0; i < round->tally.nodes; i++) {
		const rl_error *error = rl_pipeline_error(&round->nodes[i]);

		if (error->status != RL_OK) {
			silent += error->timed_out;
			failed += !error->timed_out;
		}
	}
	return silent > 0 && round->tally.nodes - failed >= round->tally.majority;
}

rl_status rl_round_fail(rl_round *round)
{
	const rl_tally *tally = &round->tally;
	const char *example = "";

	for (int i = 0; i < tally->nodes; i++) {
		const rl_pipeline *node = &round->nodes[i];

		if (rl_pipeline_is_working(node)) {
			/* The round ended before this node answered. Its error says so, for readers of QuorumException::$errors. */
			rl_error_set_timeout(rl_pipeline_error(node), node->requests->sent_at != 0 ? RL_UNCERTAIN : RL_CONNECTION,
				"%s: this node had not answered yet when it became clear that no majority could be reached",
				node->server->display);
		}
	}
	for (int i = 0; i < tally->nodes; i++) {
		const rl_error *error = rl_pipeline_error(&round->nodes[i]);

		if (error->status != RL_OK) {
			example = error->message;
			/* A node that is only late is not the cause. */
			if (!rl_pipeline_is_working(&round->nodes[i])) {
				break;
			}
		}
	}
	/* Where every node was needed, a majority may have answered. */
	if (tally->yes + tally->no >= tally->majority && example[0] != '\0') {
		rl_error_set(round->call->error, RL_QUORUM, "%s", example);
	} else {
		rl_error_set(round->call->error, RL_QUORUM, "%d of %d nodes gave no usable answer, so there is no majority: %s",
			tally->nodes - tally->yes - tally->no, tally->nodes, example);
	}
	round->call->error->timed_out = has_timed_out(round);
	return RL_QUORUM;
}
