#include "rl_quorum_batch.h"

#include "../call/rl_batch.h"
#include "../lock/rl_commands.h"

/* The nodes' answers for one lock of the set. */
typedef struct grant {
	rl_member *member;
	rl_slice node_key;
	int64_t proposal; /* our wall clock in microseconds; the same for all nodes */
	int64_t fence;    /* the largest fencing token that a node has granted */
	int agreed;       /* how many nodes have granted exactly that token */
	rl_request request;
} grant;

static rl_slice token_of(const grant *grant)
{
	return rl_lock_newest_token(grant->member->lock);
}

/* Adds the keys and the first arguments, which are the same for the scripts quorum_acquire and raise. */
static void begin_command(const rl_call *call, const grant *grant, int64_t number, rl_command *command)
{
	rl_command_add_key(command, grant->member->lock->keys.lock);
	rl_command_add_key(command, grant->member->lock->keys.fence);
	rl_command_add_key(command, grant->node_key);
	rl_command_add(command, token_of(grant));
	rl_command_add_number(command, number);
	rl_command_add_number(command, rl_lease_quorum_retention(call->client->retention_ms, grant->member->lease_ms));
}

static void build_acquire(const rl_call *call, const rl_request *vote, rl_command *command)
{
	const grant *grant = vote->subject;

	rl_command_init_script(command, RL_SCRIPT_QUORUM_ACQUIRE);
	begin_command(call, grant, grant->member->lease_ms, command);
	rl_command_add_number(command, grant->proposal);
	rl_command_add(command, rl_slice_text(vote->run_id));
	rl_command_add_details(command, grant->member->lock);
}

static void build_raise(const rl_call *call, const rl_request *vote, rl_command *command)
{
	const grant *grant = vote->subject;

	rl_command_init_script(command, RL_SCRIPT_RAISE);
	begin_command(call, grant, grant->fence, command);
	rl_command_add(command, rl_slice_text(vote->run_id));
	rl_command_add(command, rl_slice_text(""));
	rl_command_add_details(command, grant->member->lock);
}

static rl_request_outcome read_fence(const rl_reply *reply, int64_t *fence)
{
	int64_t verdict;

	if (!rl_reply_number(reply, 0, 0, 2, &verdict)) {
		return RL_REQUEST_UNKNOWN;
	}
	if (verdict != 1) {
		return verdict == 0 ? RL_REQUEST_NO : RL_REQUEST_NOT_RUN;
	}
	return rl_reply_number(reply, 1, 1, RL_FENCE_MAX, fence) ? RL_REQUEST_YES : RL_REQUEST_UNKNOWN;
}

static rl_request_outcome read_grant(rl_request *vote, const rl_reply *reply, rl_error *error)
{
	const rl_request_outcome outcome = read_fence(reply, &vote->value);
	grant *grant = vote->subject;

	(void) error;
	if (outcome == RL_REQUEST_YES && vote->value >= grant->fence) {
		grant->agreed = vote->value == grant->fence ? grant->agreed + 1 : 1;
		grant->fence = vote->value;
	}
	return outcome;
}

static void undo(const rl_request *vote, rl_command *command)
{
	const grant *grant = vote->subject;

	rl_command_release(command, &grant->member->lock->keys, token_of(grant), 0);
}

static void copy_outcome(const grant *grant)
{
	rl_request *result = &grant->member->request;

	result->outcome = grant->request.outcome;
	result->value = grant->fence;
	result->sent_at = grant->request.sent_at;
}

/*
 * Runs a second round for the locks whose fencing token is not yet stored on a majority. Until this round succeeds,
 * such a lock is held but has no fencing token. Its lease still counts from the first round.
 */
static void raise_fences(rl_call *call, grant *grants, int count)
{
	static const rl_request_kind kind = {.build = build_raise,
		.read = read_fence,
		.identifies = true,
		.unanimous = true};
	rl_request *requests[RL_LOCK_BATCH_MAX];
	int raises = 0;

	for (int i = 0; i < count; i++) {
		if (grants[i].request.outcome == RL_REQUEST_YES && 2 * grants[i].agreed <= call->client->node_count) {
			grants[i].request = rl_request_make(&grants[i], grants[i].member->lock->keys.lock);
			requests[raises++] = &grants[i].request;
			rl_stats_count_wire(call->runtime->stats, RL_COUNT_RAISES);
		}
	}
	rl_batch_run(call, &kind, requests, raises);
	for (int i = 0; i < raises; i++) {
		rl_request *result = &((grant *) requests[i]->subject)->member->request;

		result->outcome = requests[i]->outcome == RL_REQUEST_YES ? RL_REQUEST_YES : RL_REQUEST_UNKNOWN;
		result->value = requests[i]->value;
	}
}

void rl_quorum_batch_acquire(rl_call *call, rl_request **requests, int count, int probes)
{
	static const rl_request_kind kind = {.build = build_acquire,
		.read_vote = read_grant,
		.undo = undo,
		.identifies = true};
	const int64_t proposal = call->runtime->wall(call->runtime->context);
	grant grants[RL_LOCK_BATCH_MAX];
	rl_buffer node_key = {0};

	if (rl_keys_node(call->client->prefix, &node_key)) {
		for (int i = 0; i < count; i++) {
			grants[i] = (grant) {.member = requests[i]->subject,
				.proposal = proposal,
				.request = *requests[i],
				.node_key = rl_slice_make(node_key.data, node_key.length)};
			grants[i].request.subject = &grants[i];
			grants[i].member->lock->keys.asked_nodes = 0;
			requests[i] = &grants[i].request;
		}
		rl_batch_run(call, &kind, requests, count + probes);
		for (int i = 0; i < count; i++) {
			copy_outcome(&grants[i]);
		}
		raise_fences(call, grants, count);
	}
	rl_buffer_free(&node_key);
}
