/* Decides which locks need a repair, and runs the repair that follows an owner's renewal. */
#include "rl_repair.h"

enum {
	/* How long, and how often, an owner waits for a node that is only a little slower than the majority. */
	AWAIT_US = 2 * RL_US_PER_MS,
	AWAIT_EVERY_US = RL_US_PER_S,
	/* An owner whose repairs achieve nothing pauses this many times as long as the last one took. */
	OWNER_PAUSE_FACTOR = 10
};

static rl_slice copy_to(char **memory, rl_slice text)
{
	const rl_slice copy = rl_slice_make(*memory, text.length);

	if (text.length > 0) {
		memcpy(*memory, text.data, text.length);
	}
	*memory += text.length;
	return copy;
}

static rl_copies *new_copies(const rl_lock *lock, const rl_client *client, rl_slice node_key, rl_slice details_key)
{
	const rl_slice details = lock->keys.has_details ? lock->details : rl_slice_text("");
	const size_t keys = lock->keys.lock.length + lock->keys.fence.length + node_key.length + details_key.length;
	rl_copies *copies = calloc(1, sizeof(*copies) + keys + lock->token_length + details.length);
	char *texts;

	if (copies == NULL) {
		return NULL;
	}
	texts = (char *) (copies + 1);
	copies->keys.lock = copy_to(&texts, lock->keys.lock);
	copies->keys.has_details = details.length > 0;
	copies->keys.grant = lock->keys.grant;
	copies->fence_key = copy_to(&texts, lock->keys.fence);
	copies->node_key = copy_to(&texts, node_key);
	copies->details_key = copy_to(&texts, details_key);
	copies->token = copy_to(&texts, rl_slice_make(lock->token, lock->token_length));
	copies->details = copy_to(&texts, details);
	copies->fence = lock->fence;
	copies->acquired_at = lock->account.since;
	copies->lease_ms = lock->lease_ms;
	copies->retention_ms = rl_lease_quorum_retention(client->retention_ms, lock->lease_ms);
	atomic_init(&copies->references, 1);
	atomic_init(&copies->checked_at, lock->account.since);
	return copies;
}

rl_copies *rl_repair_copies_of(rl_lock *lock, const rl_client *client)
{
	rl_buffer node_key = {0}, details_key = {0};

	if (lock->keys.copies != NULL && lock->keys.copies->fence == lock->fence) {
		return lock->keys.copies;
	}
	rl_copies_release(lock->keys.copies);
	lock->keys.copies = NULL;
	if (rl_keys_node(client->prefix, &node_key)
		&& (!lock->keys.has_details || rl_keys_details(&lock->keys, &details_key))) {
		lock->keys.copies = new_copies(lock, client, rl_slice_make(node_key.data, node_key.length),
			rl_slice_make(details_key.data, details_key.length));
	}
	rl_buffer_free(&node_key);
	rl_buffer_free(&details_key);
	return lock->keys.copies;
}

/* Reads what has arrived on the idle connection to a node, and returns it. Returns NULL if it is missing or broken. */
static rl_connection *catch_up(const rl_client *client, int node)
{
	rl_connection *connection = rl_pool_idle(client->runtime->connections, client->nodes[node].endpoint);

	return connection != NULL && (rl_connection_outstanding(connection) == 0 || rl_connection_is_usable(connection))
		? connection
		: NULL;
}

void rl_repair_read_refusals(const rl_client *client, rl_refusals *refusals)
{
	for (int node = 0; node < client->node_count; node++) {
		const rl_connection *connection = catch_up(client, node);

		refusals->at[node] = connection != NULL ? rl_connection_refused_at(connection) : 0;
	}
}

uint32_t rl_repair_suspects(const rl_copies *copies, const rl_client *client, const rl_refusals *refusals)
{
	const int64_t checked_at = atomic_load(&copies->checked_at);
	uint32_t nodes = 0;

	for (int node = 0; node < client->node_count; node++) {
		nodes |= (uint32_t) (refusals->at[node] > checked_at) << node;
	}
	return nodes;
}

/*
 * Waits briefly for the slower nodes. Otherwise a refusal that is just too late would only be read by the next renewal,
 * which may be a minute away.
 */
static void await_replies(const rl_call *call)
{
	const int64_t until = rl_clock_earlier(rl_runtime_now(call->runtime) + AWAIT_US, call->end);

	for (;;) {
		const int64_t moment = rl_runtime_now(call->runtime);
		rl_connection *owing[RL_QUORUM_MAX_NODES];
		int count = 0;

		for (int node = 0; node < call->client->node_count; node++) {
			rl_connection *connection = catch_up(call->client, node);

			if (connection != NULL && rl_connection_owing_since(connection) >= call->started) {
				owing[count++] = connection;
			}
		}
		if (count == 0 || moment >= until || !rl_connection_wait(owing, count, moment, until)) {
			return;
		}
	}
}

/*
 * Returns the nodes whose answer this renewal has to wait for. Normally the next renewal reads a slow node's refusal,
 * but only if the connection lasts that long. So these are the nodes whose previous connection has not lasted, unless
 * they have already answered this renewal or have failed recently.
 */
static rl_node_set find_unheard(const rl_call *call, const rl_copies *copies)
{
	const unsigned renewal = rl_script_bit(rl_script_get(RL_SCRIPT_RENEW));
	rl_node_set nodes = 0;

	for (int node = 0; node < call->client->node_count; node++) {
		rl_connection *connection = rl_pool_idle(call->runtime->connections, call->client->nodes[node].endpoint);

		if (connection == NULL
			|| (rl_connection_opened_at(connection) > atomic_load(&copies->checked_at)
				&& (rl_connection_outstanding(connection) > 0
					|| (*rl_connection_known_scripts(connection) & renewal) == 0))) {
			nodes |= rl_node_bit(node);
		}
	}
	return nodes != 0 ? nodes & ~rl_batch_suspects(call, false) : 0;
}

/* Claims the locks that may need a repair, fills an item for each of them, and returns the number of items. */
static int claim_suspects(const rl_call *call, rl_lock *const *locks, int count, int64_t lease_ms,
	rl_repair_item *items)
{
	const int64_t moment = rl_runtime_now(call->runtime);
	rl_refusals refusals;
	int claimed = 0;

	rl_repair_read_refusals(call->client, &refusals);
	for (int i = 0; i < count; i++) {
		rl_copies *copies = rl_repair_copies_of(locks[i], call->client);
		const uint32_t nodes = copies != NULL ? rl_repair_suspects(copies, call->client, &refusals) : 0;
		const uint32_t unheard = copies != NULL ? find_unheard(call, copies) & ~nodes : 0;

		if ((nodes | unheard) != 0 && rl_repair_claim(copies, moment)) {
			items[claimed++] = (rl_repair_item) {.copies = copies,
				.nodes = nodes,
				.unheard = unheard,
				.lease_ms = lease_ms};
		}
	}
	return claimed;
}

rl_status rl_repair_after_renewal(rl_call *call, rl_lock *const *locks, int count, int64_t lease_ms)
{
	const int64_t started = rl_runtime_now(call->runtime), end = call->end;
	rl_copies *first = count > 0 && !call->forked ? rl_repair_copies_of(locks[0], call->client) : NULL;
	rl_repair_item *items = first != NULL ? malloc((size_t) count * sizeof(*items)) : NULL;
	int64_t moment;

	if (items == NULL) {
		return RL_OK;
	}
	call->end = rl_clock_earlier(end, call->started + lease_ms * RL_US_PER_MS / 2);
	if (started >= first->next_await) {
		first->next_await = started + AWAIT_EVERY_US;
		await_replies(call);
	}
	count = rl_runtime_now(call->runtime) < call->end ? claim_suspects(call, locks, count, lease_ms, items) : 0;
	if (count > 0) {
		rl_repair_run(call, items, count);
	}
	moment = rl_runtime_now(call->runtime);
	for (int i = 0; i < count; i++) {
		if (!items[i].reserved) {
			rl_repair_postpone(items[i].copies, moment + OWNER_PAUSE_FACTOR * (moment - started));
		}
	}
	free(items);
	call->end = end;
	return call->stopped ? RL_INTERRUPTED : RL_OK;
}
