#include "rl_batch.h"

#include "rl_call_private.h"

#include <stdlib.h>

struct rl_batch {
	rl_call *call;
	rl_request **requests;
	int count;
	bool decided;
	rl_request *copies; /* for the pipelines, in the order of `requests`; on a quorum once for each node */
	int pipeline_count;
	rl_pipeline pipelines[];
};

void rl_batch_route(const rl_client *client, rl_request *request, int64_t moment)
{
	if (!request->asking && rl_masters_is_cluster(client->masters)) {
		request->server = rl_masters_route(client->masters, request->slot, moment);
	}
}

/* Brings the requests of each server together, and keeps their order. Returns the number of servers. */
static int group_by_server(rl_request **requests, int count)
{
	int servers = 0;

	for (int end = 0; end < count; servers++) {
		const rl_endpoint *server = requests[end++]->server;

		for (int i = end; i < count; i++) {
			rl_request *request = requests[i];

			if (request->server == server) {
				memmove(&requests[end + 1], &requests[end], (size_t) (i - end) * sizeof(rl_request *));
				requests[end++] = request;
			}
		}
	}
	return servers;
}

rl_batch *rl_batch_new(rl_call *call, const rl_request_kind *kind, rl_request **requests, int count, int64_t limit_us)
{
	const int nodes = call->client->node_count;
	const int servers = nodes > 0 ? nodes : group_by_server(requests, count);
	const int total = nodes > 0 ? nodes * count : count;
	rl_batch *batch = calloc(1,
		sizeof(*batch) + (size_t) servers * sizeof(rl_pipeline) + (size_t) total * sizeof(rl_request));

	if (batch == NULL) {
		return NULL;
	}
	batch->call = call;
	batch->requests = requests;
	batch->count = count;
	batch->copies = (rl_request *) &batch->pipelines[servers];
	for (int i = 0; i < total; i++) {
		rl_request *copy = &batch->copies[i];

		*copy = *requests[i % count];
		copy->outcome = RL_REQUEST_NOT_RUN;
		if (i % count == 0 || copy->server != copy[-1].server) {
			batch->pipelines[batch->pipeline_count++] = (rl_pipeline) {
				.call = call,
				.kind = kind,
				.server = nodes > 0 ? call->client->nodes[i / count].endpoint : copy->server,
				.requests = copy,
				.limit_us = limit_us,
			};
		}
		batch->pipelines[batch->pipeline_count - 1].count++;
	}
	return batch;
}

static int compare_descending(const void *a, const void *b)
{
	const int64_t one = *(const int64_t *) a, other = *(const int64_t *) b;

	return (one < other) - (one > other);
}

/* Sets a request to what the nodes of a quorum have said so far. Its value is the largest that a majority reaches. */
static void count_votes(const rl_batch *batch, int index)
{
	const int nodes = batch->pipeline_count, majority = nodes / 2 + 1;
	rl_request *request = batch->requests[index];
	int64_t values[RL_QUORUM_MAX_NODES];
	int yes = 0, no = 0, unknown = 0;

	request->sent_at = INT64_MAX;
	for (int i = 0; i < nodes; i++) {
		const rl_request *vote = &batch->pipelines[i].requests[index];

		if (vote->outcome == RL_REQUEST_YES) {
			values[yes++] = vote->value;
			request->sent_at = rl_clock_earlier(request->sent_at, vote->sent_at);
		}
		no += vote->outcome == RL_REQUEST_NO;
		unknown += vote->outcome == RL_REQUEST_UNKNOWN;
	}
	if (yes >= majority) {
		qsort(values, (size_t) yes, sizeof(*values), compare_descending);
		request->outcome = RL_REQUEST_YES;
		request->value = values[majority - 1];
	} else if (no > nodes - majority) {
		request->outcome = RL_REQUEST_NO;
	} else {
		request->outcome = yes + unknown > 0 ? RL_REQUEST_UNKNOWN : RL_REQUEST_NOT_RUN;
	}
}

/* done: no pipeline is at work any more. */
static void decide(rl_batch *batch, bool done)
{
	const bool quorum = batch->call->client->node_count > 0;

	if (batch->decided || (!quorum && !done)) {
		return;
	}
	batch->decided = true;
	for (int i = 0; i < batch->count; i++) {
		if (quorum) {
			count_votes(batch, i);
		} else {
			*batch->requests[i] = batch->copies[i];
		}
		if (!done && !rl_request_is_answered(batch->requests[i])) {
			batch->decided = false;
		}
	}
}

rl_batch_state rl_batch_step(rl_batch *batch)
{
	bool done = true;

	for (int i = 0; i < batch->pipeline_count; i++) {
		done = rl_pipeline_step(&batch->pipelines[i]) && done;
		if (batch->call->stopped || batch->call->forked) {
			rl_batch_cancel(batch);
			return RL_BATCH_DONE;
		}
	}
	decide(batch, done);
	if (done) {
		return RL_BATCH_DONE;
	}
	return batch->decided ? RL_BATCH_DECIDED : RL_BATCH_PENDING;
}

void rl_batch_watch(const rl_batch *batch, rl_watchlist *watchlist)
{
	for (int i = 0; i < batch->pipeline_count; i++) {
		rl_pipeline_watch(&batch->pipelines[i], watchlist);
	}
}

bool rl_batch_has_failed(const rl_batch *batch)
{
	int failures = 0;

	for (int i = 0; i < batch->pipeline_count; i++) {
		failures += batch->pipelines[i].failed;
	}
	return failures > 0 && 2 * failures >= batch->call->client->node_count;
}

void rl_batch_cancel(rl_batch *batch)
{
	for (int i = 0; i < batch->pipeline_count; i++) {
		rl_pipeline_cancel(&batch->pipelines[i]);
	}
	decide(batch, true);
}

void rl_batch_free(rl_batch *batch)
{
	free(batch);
}

static void await(rl_batch *batch)
{
	rl_call *call = batch->call;
	int64_t interrupt_at = rl_call_now(call) + RL_CALL_SLICE_US;

	while (!call->stopped && !call->forked && rl_batch_step(batch) == RL_BATCH_PENDING) {
		rl_watchlist watchlist = {.until = interrupt_at};

		rl_batch_watch(batch, &watchlist);
		if (!rl_connection_wait(watchlist.connections, watchlist.count, rl_call_now(call), watchlist.until)
			|| rl_call_now(call) >= interrupt_at) {
			rl_call_interrupt(call);
			interrupt_at = rl_call_now(call) + RL_CALL_SLICE_US;
		}
	}
	rl_batch_cancel(batch);
}

/* Moves the requests that should be sent again to the front. Returns how many. */
static int gather_resends(rl_request **requests, int count)
{
	int resends = 0;

	for (int i = 0; i < count; i++) {
		rl_request *request = requests[i];

		if (request->outcome == RL_REQUEST_RESEND) {
			requests[i] = requests[resends];
			requests[resends++] = request;
		}
	}
	return resends;
}

void rl_batch_run(rl_call *call, const rl_request_kind *kind, rl_request **requests, int count)
{
	for (int resends = 0; count > 0 && resends <= RL_REQUEST_MAX_RESENDS; resends++) {
		const int64_t moment = rl_call_now(call);
		rl_batch *batch;

		if (call->stopped || call->forked || moment >= call->end) {
			return;
		}
		for (int i = 0; i < count; i++) {
			rl_batch_route(call->client, requests[i], moment);
		}
		batch = rl_batch_new(call, kind, requests, count, INT64_MAX);
		if (batch == NULL) {
			return;
		}
		await(batch);
		rl_batch_free(batch);
		count = gather_resends(requests, count);
	}
}
