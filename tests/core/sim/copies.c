#include "copies.h"

#include "profile.h"
#include "rules.h"

#include <stdio.h>
#include <stdlib.h>

/* The shortest quarantine that a node with a fast clock keeps. */
static const int64_t quarantine_us = 179 * SIM_S;

static int64_t fence_before;
static int64_t reserved_at[SIM_NODES];
static int64_t confirmed_at[SIM_CLIENTS][SIM_NODES];
static bool has_copy[SIM_NODES];

void copies_begin(void)
{
	memset(confirmed_at, 0, sizeof(confirmed_at));
	memset(has_copy, 0, sizeof(has_copy));
}

static int64_t number_of(store_text text)
{
	char digits[24];

	snprintf(digits, sizeof(digits), "%.*s", (int) text.length, text.data);
	return strtoll(digits, NULL, 10);
}

static int64_t stored_fence(node *node)
{
	const store_key *key = store_find(&node->store, process_fence_key());

	return key != NULL ? number_of(store_text_of(key)) : 0;
}

void copies_before_script(node *node)
{
	fence_before = sim_profile.quorum ? stored_fence(node) : 0;
}

/* Whether the key is the reservation of this repair. `values` are the mode, token, fence and number of the repair. */
static bool is_its_reservation(const store_key *key, const store_text *values)
{
	char text[64];
	const int length = snprintf(text, sizeof(text), "~copy:%.*s:%.*s", (int) values[2].length, values[2].data,
		(int) values[3].length, values[3].data);

	return key != NULL && store_same(store_text_of(key), (store_text) {text, (size_t) length});
}

/* Returns what is wrong with the token that has just replaced a reservation, or NULL if nothing is. */
static const char *judge_commit(node *node, int client, const store_text *values)
{
	int confirmations = 0;

	for (int i = 0; i < sim_profile.nodes; i++) {
		confirmations += confirmed_at[client][i] >= reserved_at[node_number(node)];
	}
	if (confirmations <= sim_profile.nodes / 2) {
		return "wrote the token, and no majority has confirmed it since the reservation";
	}
	return stored_fence(node) < number_of(values[2]) ? "wrote the token without its fence" : NULL;
}

static const char *judge_change(node *node, int client, const store_key *before, const store_text *values)
{
	const store_key *key = store_find(&node->store, process_lock_key());

	if (before != NULL && !is_its_reservation(before, values)) {
		return "changed a key that is not its reservation";
	}
	if (key == NULL) {
		return NULL;
	}
	/* initializeQuorum() skips the quarantine. */
	if (node->lost_at >= 0 && sim_now < node->lost_at + quarantine_us && !sim_profile.initialize
		&& rules_are_leases_kept()) {
		return "wrote on a node that has to sit out";
	}
	if (before == NULL) {
		reserved_at[node_number(node)] = sim_now;
		return is_its_reservation(key, values) ? NULL : "wrote the token without a reservation";
	}
	if (!store_same(store_text_of(key), values[1]) || key->expires_ms != before->expires_ms) {
		return "did not turn its reservation into the token, for the rest of its time";
	}
	sim_counts[SIM_COPIES]++;
	has_copy[node_number(node)] = true;
	return judge_commit(node, client, values);
}

void copies_after_script(node *node, int client, rl_script_id id, const store_key *before, const store_text *values,
	int64_t verdict)
{
	const char *problem = NULL;

	if (!sim_profile.quorum) {
		return;
	}
	if (id == RL_SCRIPT_RENEW && verdict == 1) {
		confirmed_at[client][node_number(node)] = sim_now;
	}
	if (id == RL_SCRIPT_QUORUM_COPY && !store_is_equal(before, store_find(&node->store, process_lock_key()))) {
		problem = judge_change(node, client, before, values);
	}
	if (stored_fence(node) < fence_before) {
		problem = "made the stored fence smaller";
	}
	if (problem != NULL) {
		sim_break("copy: %s of c%d on n%d %s", rl_script_get(id)->name, client, node_number(node), problem);
	}
}

void copies_check_released(const process *process)
{
	for (int i = 0; i < sim_profile.nodes; i++) {
		if (has_copy[i] && node_all[i].up && !node_all[i].hangs && node_lock(&node_all[i]) != NULL) {
			sim_break("copy: c%d has released the lock, and n%d keeps its copy", process->id, i);
		}
	}
}
