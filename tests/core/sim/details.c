#include "details.h"

#include "keeping.h"
#include "profile.h"

#include <stdio.h>

static const char *const texts[SIM_CLIENTS] = {"~0 h\nc0", "~1 h\nc1", "~2 h\nc2", "~3 h\nc3", "~4 h\nc4", "~5 h\nc5"};

void details_give(process *process)
{
	process->lock.keys.has_details = sim_profile.details;
	process->lock.details = rl_slice_text(texts[process->id]);
}

static bool ends_with(const store_key *key, const char *text)
{
	const size_t length = strlen(text);

	return key->text_length >= length && memcmp(key->text + key->text_length - length, text, length) == 0;
}

/* Whether inspect() would show this record for that holder. */
static bool counts_for(const store_key *record, const store_key *fence, store_text token)
{
	char head[RL_TOKEN_MAX_CHOSEN + 24];
	const size_t length = (size_t) snprintf(head, sizeof(head), "%.*s %.*s\n", (int) fence->text_length, fence->text,
		(int) token.length, token.data);

	return record->text_length > length && memcmp(record->text, head, length) == 0;
}

static const char *judge(store *store, int client, rl_script_id id, int64_t verdict)
{
	static const char name[] = "{p:n}:redislock:details";
	const bool grants = id == RL_SCRIPT_ACQUIRE || id == RL_SCRIPT_ATTACH || id == RL_SCRIPT_QUORUM_ACQUIRE
		|| id == RL_SCRIPT_QUORUM_ATTACH || id == RL_SCRIPT_QUORUM_COPY;
	const store_key *lock, *fence, *record;
	store_text token;

	/* Drop expired keys first. Otherwise finding one of them would move a key that we already point to. */
	store_drop_expired(store);
	lock = store_find(store, process_lock_key());
	fence = store_find(store, process_fence_key());
	record = store_find(store, (store_text) {name, sizeof(name) - 1});
	if (lock == NULL || store_begins_with(lock, "handoff:") || store_begins_with(lock, "~")) {
		/* A waiter that passes its reservation on is no holder. */
		return id == RL_SCRIPT_RELEASE && verdict == 1 && record != NULL
				&& record->expires_ms > store->time_us / 1000 + 1
			? "left the holder's details behind"
			: NULL;
	}
	token = store_text_of(lock);
	if (store_begins_with(lock, "minhold:")) {
		token = (store_text) {token.data + 8, token.length - 8};
	}
	/* A lease in its last millisecond can gain one, see lib/replicate.lua. */
	if (lock->expires_ms <= store->time_us / 1000 + 1) {
		return NULL;
	}
	if (record == NULL || fence == NULL || !counts_for(record, fence, token)) {
		return "left a holder without its details";
	}
	if (record->expires_ms + 1 < lock->expires_ms || fence->expires_ms + 1 < lock->expires_ms) {
		return "left details that end before the lease";
	}
	client = client == keeping_actor() ? 0 : client;
	return grants && verdict == 1 && !ends_with(record, texts[client]) ? "left the details of another process" : NULL;
}

void details_after_script(node *node, int client, rl_script_id id, int64_t verdict)
{
	const char *problem = sim_profile.details ? judge(&node->store, client, id, verdict) : NULL;

	if (problem != NULL) {
		sim_break("details: %s of c%d on n%d %s", rl_script_get(id)->name, client, node_number(node), problem);
	}
}
