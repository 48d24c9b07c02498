#define _GNU_SOURCE
#include "deadlines.h"

#include "profile.h"
#include "rules.h"

#include <string.h>

/* Where the scripts have what may already be the caller's: its reservation or ticket, and then its earlier tokens. */
enum {
	ACQUIRE_RESERVATION = 4,
	PERMIT_TICKET = 7,
	PERMIT_HOLDERS_KEY = 4
};

/* The last acquiring call of each process. */
static struct {
	int64_t wait_until; /* by the process's clock */
	bool late;          /* a node has answered LATE to the process since the call began */
} calls[SIM_CLIENTS];

/* For each connection, the node's time after which its last acquire must get nothing. */
static int64_t due[WIRE_MOST];

/* Whether the running script can take over something that its caller already has. */
static bool takes_over;

void deadlines_begin(void)
{
	memset(calls, 0, sizeof(calls));
	for (int i = 0; i < WIRE_MOST; i++) {
		due[i] = SIM_NEVER;
	}
}

void deadlines_call_begins(const process *caller, int64_t wait_us)
{
	calls[caller->id].wait_until = process_clock(caller) + wait_us;
	calls[caller->id].late = false;
	/* A reading from an earlier call is no excuse. */
	process_all[caller->id].unseen_step = 0;
}

/*
 * Works out the deadline that docs/internals/faults.md promises. It does not look at the command, so that a missing
 * deadline is noticed too.
 */
void deadlines_acquire_sent(const wire *wire)
{
	const process *sender = &process_all[wire->client];
	const int64_t timeout_us = sender->client.timeout_us;
	/* The worker cannot know of a step of its clock between its reading and the write. */
	const int64_t ours = process_wall(sender) - sender->unseen_step;
	const int64_t theirs = node_clock(&node_all[wire->node]);

	due[wire_number(wire)] = SIM_NEVER;
	if (!sender->in_handler && !calls[sender->id].late && rules_are_leases_kept()
		&& process_clock(sender) <= calls[sender->id].wait_until + timeout_us / 10) {
		/* The clocks may have drifted apart by 1 % since the process learned the node's time. */
		due[wire_number(wire)] = (ours > theirs ? ours : theirs) + timeout_us + sim_now / 100 + SIM_MS;
	}
}

static bool is_acquire(rl_script_id id)
{
	return id == RL_SCRIPT_ACQUIRE || id == RL_SCRIPT_PERMIT_ACQUIRE;
}

/* Whether the lock key, or a member of the set of holders, contains that token or ticket. */
static bool mentions(const store_key *key, store_text text)
{
	if (key == NULL || text.length == 0) {
		return false;
	}
	if (key->type == STORE_IS_TEXT) {
		return memmem(key->text, key->text_length, text.data, text.length) != NULL;
	}
	for (int i = 0; i < key->item_count; i++) {
		if (memmem(key->items[i].text, strlen(key->items[i].text), text.data, text.length) != NULL) {
			return true;
		}
	}
	return false;
}

void deadlines_before_script(node *node, rl_script_id id, const store_text *arguments, int keys, int count)
{
	const bool is_permit = id == RL_SCRIPT_PERMIT_ACQUIRE;

	takes_over = false;
	if (!sim_profile.deadlines || !is_acquire(id)) {
		return;
	}
	for (int i = keys + (is_permit ? PERMIT_TICKET : ACQUIRE_RESERVATION); i < count; i++) {
		takes_over |= mentions(store_find(&node->store, arguments[0]), arguments[i])
			|| (is_permit && mentions(store_find(&node->store, arguments[PERMIT_HOLDERS_KEY]), arguments[i]));
	}
}

void deadlines_after_script(const node *node, const wire *wire, rl_script_id id, bool granted, const rl_buffer *reply)
{
	if (rl_slice_begins_with(rl_slice_make(reply->data, reply->length), "-LATE ")) {
		sim_counts[SIM_REFUSED_AS_LATE]++;
		calls[wire->client].late = true;
	}
	if (is_acquire(id) && granted && !takes_over && node->store.time_us > due[wire_number(wire)]) {
		sim_break("deadline: n%d granted %s of c%d, although it arrived %.3f s after its deadline",
			(int) (node - node_all), rl_script_get(id)->name, wire->client,
			(double) (node->store.time_us - due[wire_number(wire)]) / SIM_S);
	}
}
