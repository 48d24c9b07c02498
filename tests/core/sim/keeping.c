#include "keeping.h"

#include "profile.h"
#include "rules.h"

#include "rl_call.h"
#include "rl_repair.h"

#include <stdlib.h>
#include <string.h>

/* In one schedule: there is not room for any number of operations. */
enum { MOST_RENEWALS = 100 };

static int actor;

void keeping_begin(bool possible)
{
	actor = possible && sim_profile.clients > 2 && sim_chance(sim_profile.reuses_tokens ? 70 : 40)
		? sim_profile.clients - 1 : -1;
	if (actor >= 0) {
		process_all[actor].clock_base = process_all[0].clock_base;
		process_all[actor].rate = process_all[0].rate;
	}
}

int keeping_actor(void)
{
	return actor;
}

void keeping_got(process *process)
{
	if (actor < 0 || process->id != 0) {
		return;
	}
	process->lock.kept = calloc(1, sizeof(*process->lock.kept));
	atomic_init(&process->lock.kept->references, 1);
	atomic_init(&process->lock.kept->valid_until, process->lock.valid_until);
	if (sim_profile.quorum) {
		rl_repair_copies_of(&process->lock, &process->client);
	}
}

int64_t keeping_valid_until(const process *process)
{
	return process->lock.kept != NULL ? rl_kept_valid_until(process->lock.kept) : process->lock.valid_until;
}

static void repair(rl_call *call, rl_kept *kept, rl_copies *copies)
{
	rl_repair_item item = {.copies = copies, .kept = kept};
	rl_refusals refusals;

	rl_repair_read_refusals(call->client, &refusals);
	item.nodes = rl_repair_suspects(copies, call->client, &refusals);
	if (item.nodes != 0 && rl_repair_claim(copies, rl_runtime_now(call->runtime))) {
		rl_repair_run(call, &item, 1);
	}
}

/* Renews what the owner holds now, and does not know what the owner does meanwhile. */
static void renew(process *process, const rl_lock *lock)
{
	rl_kept *kept = lock->kept;
	rl_copies *copies = lock->keys.copies;
	char token[RL_TOKEN_MAX_CHOSEN];
	rl_keys keys = process->lock.keys;
	rl_slice slice = {token, lock->token_length};
	int64_t valid_until = 0;
	rl_status status;
	rl_call call;

	atomic_fetch_add(&kept->references, 1);
	if (copies != NULL) {
		atomic_fetch_add(&copies->references, 1);
	}
	memcpy(token, lock->token, lock->token_length);
	keys.grant = lock->keys.grant;
	rules_operation_begins(process, OPERATION_TOKEN_RENEW, 0, -1);
	rl_call_begin(&call, &process->client, process_clock(process), 0, process->lock.keys.lock, &process->error);
	status = process->client.topology->renew(&call, &keys, slice, sim_profile.lease_ms[0], &valid_until);
	rules_operation_ends(process, status);
	if (status == RL_OK) {
		rl_kept_extend(kept, valid_until);
		if (copies != NULL && !call.forked) {
			repair(&call, kept, copies);
		}
	} else if (status == RL_NO && !atomic_load(&kept->ended)) {
		atomic_store(&kept->valid_until, 0);
	}
	rl_copies_release(copies);
	rl_kept_release(kept);
}

void keeping_work(process *process)
{
	const struct process *owner = &process_all[0];
	int64_t rest = SIM_MS;
	rl_error error;

	rl_lock_init(&process->lock, process->client.prefix, rl_slice_text("n"), sim_profile.lease_ms[0], &error);
	process->has_lock = true;
	details_give(process);
	for (int renewals = 0; renewals < MOST_RENEWALS && !process->dead && !owner->dead && !owner->ends && !owner->finished;) {
		if (owner->has_lock && owner->lock.kept != NULL && keeping_valid_until(owner) > process_clock(process)) {
			renew(process, &owner->lock);
			renewals++;
			rest = sim_spread(1, sim_profile.lease_ms[0] * SIM_MS / 2);
		} else {
			/* The owner may do nothing for long. */
			rest *= 2;
		}
		process_sleep(process, rest);
	}
}
