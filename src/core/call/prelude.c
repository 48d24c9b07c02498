#include "rl_prelude.h"

/* The order of the keys in the release scripts. */
enum {
	LOCK_KEY,
	FENCE_KEY
};

static bool runs(const rl_command *command, rl_script_id script)
{
	return command->script == rl_script_get(script);
}

static bool frees_any_holder(const rl_call *call, const rl_command *command)
{
	return runs(command, RL_SCRIPT_FORCE_RELEASE) || (call->any_owner && runs(command, RL_SCRIPT_RELEASE));
}

static void choose(rl_prelude *prelude, const rl_call *call, const rl_command *command, bool checks_role,
	int64_t moment)
{
	rl_masters *masters = call->client->masters;

	if (rl_masters_is_cluster(masters)) {
		/* Ask for the slot table on a new connection, because the address may belong to another cluster by now. */
		masters->changed = masters->changed || !call->reused;
		if (call->server->foreign || (!call->asking && rl_masters_want_slots(masters, moment))) {
			prelude->commands[prelude->count++] = RL_PRELUDE_SLOTS;
		}
		if (call->asking) {
			prelude->commands[prelude->count++] = RL_PRELUDE_ASKING;
		}
		return;
	}
	if (checks_role && call->reused) {
		prelude->commands[prelude->count++] = RL_PRELUDE_ROLE;
	}
	if (frees_any_holder(call, command) && command->key_count > FENCE_KEY) {
		prelude->commands[prelude->count++] = RL_PRELUDE_FENCE;
	}
	if (runs(command, RL_SCRIPT_FORCE_RELEASE)) {
		prelude->commands[prelude->count++] = RL_PRELUDE_HOLDER;
	}
}

static void send_one(rl_prelude_command which, rl_connection *connection, const rl_command *script, int64_t moment)
{
	rl_command command;

	switch (which) {
		case RL_PRELUDE_SLOTS:
			rl_slots_ask(connection, moment);
			return;
		case RL_PRELUDE_ASKING:
			rl_command_init_plain(&command, "ASKING");
			break;
		case RL_PRELUDE_ROLE:
			rl_command_init_role(&command);
			break;
		default:
			rl_command_init_plain(&command, "GET");
			rl_command_add(&command, script->keys[which == RL_PRELUDE_FENCE ? FENCE_KEY : LOCK_KEY]);
	}
	rl_connection_send(connection, &command, RL_BY_TEXT, moment);
}

void rl_prelude_send(rl_prelude *prelude, rl_call *call, rl_connection *connection, const rl_command *command,
	bool checks_role, int64_t moment)
{
	prelude->connection = connection;
	prelude->count = 0;
	prelude->fence = 0;
	prelude->holder_length = 0;
	rl_pool_send_returned(call->runtime->connections, connection, moment);
	choose(prelude, call, command, checks_role, moment);
	for (int i = 0; i < prelude->count; i++) {
		send_one(prelude->commands[i], connection, command, moment);
	}
}

static bool reject_server(const rl_prelude *prelude, rl_call *call, const char *reason)
{
	rl_connection_retire(prelude->connection);
	rl_error_set(call->error, RL_CONNECTION, "%s: %s", call->server->display, reason);
	rl_call_note_failure(call, false);
	return false;
}

bool rl_prelude_read(rl_prelude *prelude, rl_call *call, int i, const rl_reply *reply)
{
	switch (prelude->commands[i]) {
		case RL_PRELUDE_SLOTS:
			return rl_masters_learn(call->client->masters, reply, call->server)
				|| reject_server(prelude, call, "this server now belongs to another cluster");
		case RL_PRELUDE_ROLE:
			return !rl_reply_says_replica(reply) || reject_server(prelude, call, "this server has become a replica");
		case RL_PRELUDE_FENCE:
			if (!rl_reply_number(reply, RL_REPLY_ROOT, 1, INT64_MAX, &prelude->fence)) {
				prelude->fence = 0;
			}
			return true;
		case RL_PRELUDE_HOLDER:
			if (reply->type == RL_REPLY_STRING && reply->root.length <= sizeof(prelude->holder)) {
				prelude->holder_length = reply->root.length;
				memcpy(prelude->holder, rl_reply_text(reply, &reply->root).data, prelude->holder_length);
			}
			return true;
		default:
			return true;
	}
}

void rl_prelude_note_release(const rl_prelude *prelude, const rl_call *call, const rl_command *command, bool freed,
	int64_t moment)
{
	rl_command exact;

	if (!frees_any_holder(call, command)) {
		if (runs(command, RL_SCRIPT_RELEASE) || runs(command, RL_SCRIPT_PERMIT_RELEASE) || runs(command, RL_SCRIPT_HOLD)
			|| runs(command, RL_SCRIPT_PERMIT_HOLD)) {
			rl_masters_note_release(call->client->masters, command, moment);
		}
		return;
	}
	if (!freed || prelude->fence == 0) {
		return;
	}
	rl_command_init_script(&exact, RL_SCRIPT_RELEASE);
	for (int i = 0; i < command->key_count; i++) {
		rl_command_add_key(&exact, command->keys[i]);
	}
	rl_command_add(&exact,
		call->any_owner ? command->arguments[0] : rl_slice_make(prelude->holder, prelude->holder_length));
	rl_command_add_number(&exact, prelude->fence);
	rl_masters_note_release(call->client->masters, &exact, moment);
}
