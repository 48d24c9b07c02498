#include "rivals.h"

#include "cluster.h"
#include "profile.h"
#include "rules.h"

#include <stdio.h>
#include <stdlib.h>

static int64_t fence_before;

/* Of all acquisitions that have been completed. */
static int64_t largest_fence;

void rivals_begin(void)
{
	largest_fence = 0;
}

static int64_t stored_fence(node *node)
{
	const store_key *key = store_find(&node->store, process_fence_key());
	char digits[24] = "";

	if (key != NULL) {
		snprintf(digits, sizeof(digits), "%.*s", (int) key->text_length, key->text);
	}
	return strtoll(digits, NULL, 10);
}

void rivals_before_script(node *node)
{
	fence_before = stored_fence(node);
}

static bool may_use_up_fence(rl_script_id id, int64_t verdict)
{
	switch (id) {
		case RL_SCRIPT_ACQUIRE:
		case RL_SCRIPT_QUORUM_ACQUIRE:
		case RL_SCRIPT_FORCE_RELEASE:
			return verdict == 1;
		case RL_SCRIPT_HOLD:
		case RL_SCRIPT_INSPECT:
		case RL_SCRIPT_POKE:
		case RL_SCRIPT_RELEASE:
		case RL_SCRIPT_RENEW:
			return false;
		default:
			return true;
	}
}

void rivals_after_script(node *node, int client, rl_script_id id, bool was_there, int64_t verdict)
{
	const bool has_grown = stored_fence(node) > fence_before;
	const char *problem = NULL;

	if (id == RL_SCRIPT_FORCE_RELEASE && was_there && verdict == 1 && fence_before > 0 && !has_grown) {
		problem = "broke the lock without using up a fence";
	} else if (has_grown && !may_use_up_fence(id, verdict)) {
		problem = "used up a fence, and neither got nor broke the lock";
	}
	if (problem != NULL) {
		sim_break("rival: %s of c%d on n%d %s", rl_script_get(id)->name, client, node_number(node), problem);
	}
}

void rivals_acquired(const process *process)
{
	if (process->lock.fence > largest_fence) {
		largest_fence = process->lock.fence;
	}
}

/* Only the fence table knows a rival that Redis has forgotten, or that an old master has never heard of. */
static bool remembers_since(int64_t since)
{
	for (int i = 0; i < sim_profile.nodes; i++) {
		if (node_all[i].lost_at >= since) {
			return false;
		}
	}
	return rules_are_leases_kept() && sim_now - since < sim_profile.retention_ms * SIM_MS / 2
		&& (!sim_profile.cluster || rules_has_stayed(&node_all[cluster_home()], since));
}

bool rivals_are_absent(process *process)
{
	const int64_t own = process->lock.fence;
	const int64_t since = operation_all[process->acquired_by].started;
	const bool had_rival = largest_fence > own;
	rl_inspection inspection;
	rl_status status;
	bool is_absent;

	rules_operation_begins(process, OPERATION_INSPECT, 0, -1);
	status = rl_inspect(&process->client, &process->lock.keys, &inspection, &process->error);
	is_absent = status == RL_OK && !process->dead && inspection.fence <= own;
	rl_inspection_free(&inspection);
	rules_operation_ends(process, status);
	if (is_absent && had_rival && remembers_since(since)) {
		sim_break("rival: c%d sees no fence after %lld, and somebody has had the lock since", process->id,
			(long long) own);
	}
	sim_counts[SIM_RIVALS_SEEN] += status == RL_OK && !is_absent;
	return is_absent;
}
