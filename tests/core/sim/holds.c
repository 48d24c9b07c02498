#include "holds.h"

#include "profile.h"
#include "rules.h"

#include <stdio.h>

static int64_t promised_at, promised_until;

void holds_begin(void)
{
	promised_at = promised_until = 0;
}

int64_t holds_draw(process *process)
{
	const int64_t hold_ms = sim_profile.min_holds && sim_chance(70) ? sim_between(1, process->lock.lease_ms) : 0;

	if (hold_ms == 0) {
		return 0;
	}
	sim_trace("c%d: keeps others out until %lld ms after its acquisition", process->id, (long long) hold_ms);
	rl_lock_set_min_hold(&process->lock, 1, hold_ms);
	/* Promise nothing for a chosen token, because a node may answer for the hold of an earlier acquisition. */
	return process->lock.chosen ? 0 : process_when(process, rl_lease_end(process->lock.account.since, hold_ms));
}

void holds_promised(int64_t until)
{
	if (until > sim_now) {
		sim_counts[SIM_HOLDS]++;
		promised_at = sim_now;
		promised_until = until;
	}
}

void holds_check_acquired(const process *process, int64_t started)
{
	/* A server that forgets, or is replaced, loses a hold as it loses a release. A quorum loses nothing. */
	const bool forgotten = !sim_profile.quorum && (sim_profile.cluster || node_all[0].lost_at >= 0);

	if (started >= promised_at && sim_now < promised_until && !forgotten && rules_are_leases_kept()) {
		sim_break("hold: c%d got the lock, and its minimum hold lasts until %.6f", process->id,
			(double) promised_until / SIM_S);
	}
}

const char *holds_judge(const store_key *before, const store_key *after, store_text token, int64_t verdict)
{
	char text[RL_TOKEN_MAX_CHOSEN + 16];
	const store_text held = {text,
		(size_t) snprintf(text, sizeof(text), "minhold:%.*s", (int) token.length, token.data)};

	if (verdict != 1) {
		return store_is_equal(before, after) ? NULL : "said that the lock is not its own, and changed it";
	}
	if (before == NULL || !(store_same(store_text_of(before), token) || store_same(store_text_of(before), held))) {
		return "took a lock that its token does not hold";
	}
	return after != NULL && store_same(store_text_of(after), held) ? NULL : "did not replace the token";
}
