#include "rl_commands.h"

void rl_command_init_for_lock(rl_command *command, rl_script_id script, const rl_keys *keys)
{
	rl_command_init_script(command, script);
	rl_command_add_key(command, keys->lock);
	rl_command_add_key(command, keys->fence);
	rl_command_add_key(command, keys->wake);
	rl_command_add_key(command, keys->wait);
}

void rl_command_init_for_permits(rl_command *command, rl_script_id script, const rl_keys *keys)
{
	rl_command_init_for_lock(command, script, keys);
	rl_command_add_key(command, keys->holders);
	rl_command_add_key(command, keys->queue);
	rl_command_add_key(command, keys->deadlines);
}

void rl_command_recheck(rl_command *command, const rl_keys *keys, rl_slice ticket)
{
	rl_command_init_for_permits(command, RL_SCRIPT_PERMIT_POKE, keys);
	rl_command_add(command, ticket);
	rl_command_add_number(command, keys->weight);
	rl_command_add_number(command, keys->limit);
}

void rl_command_release(rl_command *command, const rl_keys *keys, rl_slice token, int64_t fence)
{
	if (keys->weight > 0) {
		rl_command_init_for_permits(command, RL_SCRIPT_PERMIT_RELEASE, keys);
		rl_command_add(command, token);
		rl_command_add_number(command, keys->weight);
		rl_command_add_number(command, keys->limit);
		return;
	}
	rl_command_init_for_lock(command, RL_SCRIPT_RELEASE, keys);
	rl_command_add(command, token);
	if (fence > 0) {
		rl_command_add_number(command, fence);
	}
}

void rl_command_renew(rl_command *command, const rl_keys *keys, rl_slice token, int64_t lease_ms)
{
	rl_command_init_script(command, keys->weight > 0 ? RL_SCRIPT_PERMIT_RENEW : RL_SCRIPT_RENEW);
	command->lasting = true;
	rl_command_add_key(command, keys->lock);
	if (keys->weight > 0) {
		rl_command_add_key(command, keys->holders);
	}
	rl_command_add(command, token);
	rl_command_add_number(command, lease_ms);
	if (keys->weight > 0) {
		rl_command_add_number(command, keys->weight);
	}
}

void rl_command_inspect(rl_command *command, const rl_keys *keys)
{
	rl_command_init_script(command, RL_SCRIPT_INSPECT);
	rl_command_add_key(command, keys->lock);
	rl_command_add_key(command, keys->fence);
	rl_command_add_key(command, keys->wait);
}

bool rl_verdict_read(const rl_reply *reply, rl_script_id script, int64_t *verdict)
{
	/* release says yes with a number alone. */
	return rl_reply_number(reply, 0, 0, script == RL_SCRIPT_RELEASE ? 0 : 1, verdict)
		|| (script == RL_SCRIPT_RELEASE && reply->type == RL_REPLY_INTEGER
			&& rl_reply_number(reply, RL_REPLY_ROOT, 1, 1, verdict));
}

bool rl_grant_read(const rl_reply *reply, int64_t *fence, int64_t *ahead)
{
	int64_t verdict;

	*ahead = 0;
	if (reply->type == RL_REPLY_STRING) {
		return rl_reply_number(reply, RL_REPLY_ROOT, 1, RL_FENCE_MAX, fence);
	}
	return rl_reply_number(reply, 0, 1, 1, &verdict) && rl_reply_number(reply, 1, 1, RL_FENCE_MAX, fence)
		&& rl_reply_number(reply, 2, 0, INT64_MAX, ahead);
}

rl_request_outcome rl_renewal_read(const rl_reply *reply, int64_t *left_ms)
{
	int64_t verdict;

	if (!rl_verdict_read(reply, RL_SCRIPT_RENEW, &verdict)) {
		return RL_REQUEST_UNKNOWN;
	}
	if (verdict == 0) {
		return RL_REQUEST_NO;
	}
	return rl_reply_number(reply, 1, 0, INT64_MAX / 2000, left_ms) ? RL_REQUEST_YES : RL_REQUEST_UNKNOWN;
}

bool rl_inspection_read(rl_inspection *inspection, const rl_reply *reply)
{
	int64_t held, waiters;

	if (!rl_reply_number(reply, 0, 0, 1, &held) || !rl_reply_number(reply, 2, -1, INT64_MAX, &inspection->remaining_ms)
			|| !rl_reply_number(reply, 4, 0, 1, &waiters) || reply->elements[1].type != RL_REPLY_STRING) {
		return false;
	}
	inspection->held = held == 1;
	inspection->waiters = waiters == 1;
	/* What is stored may be anything that another program put there. */
	if (!rl_reply_number(reply, 3, 1, RL_FENCE_MAX, &inspection->fence)) {
		inspection->fence = 0;
	}
	return true;
}
