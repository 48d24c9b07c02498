#include "rules.h"

#include "cluster.h"
#include "deadlines.h"
#include "faults.h"
#include "keeping.h"
#include "profile.h"
#include "scheduler.h"

#include <string.h>

enum {
	ACQUISITIONS = 128,
	SHARED = 8,
	/* poll() counts whole milliseconds, and the simulated scheduler takes up to 60 us. */
	SLACK_US = 3000
};

/* One acquisition that was completed, in the order in which they were. */
typedef struct acquisition {
	int64_t fence;
	int64_t at;
	int client;
	bool attached;
} acquisition;

static acquisition acquisitions[ACQUISITIONS];
static int acquisition_count;

/* False if a node's clock was set: leases can end early then, and docs/reference/guarantees.md promises only the fences. */
static bool exclusive;

/* When the lock last changed its master, or its slot was last being moved. */
static int64_t moved_at;

/* Tokens that were given back by whoever knew them. */
static char given_back[SHARED][RL_TOKEN_MAX_CHOSEN];
static size_t given_back_length[SHARED];
static int given_back_count;

static const char *const names[] = {
	"", "acquire", "attach", "renew", "release", "abandon", "release by token", "renew by token", "inspect", "initialize"
};

void rules_begin(void)
{
	acquisition_count = 0;
	given_back_count = 0;
	exclusive = true;
	moved_at = -1;
	rules_progress_begin();
	copies_begin();
	holds_begin();
	rivals_begin();
	deadlines_begin();
}

void rules_clock_set(void)
{
	exclusive = false;
}

static store_text token_of(const process *process)
{
	return (store_text) {process->lock.token, process->lock.token_length};
}

static bool is_given_back(store_text token)
{
	for (int i = 0; i < given_back_count; i++) {
		if (store_same((store_text) {given_back[i], given_back_length[i]}, token)) {
			return true;
		}
	}
	return false;
}

bool rules_is_valid(const process *process)
{
	if (process->superseded || (process->superseded_fence != 0 && process->superseded_fence == process->lock.fence)) {
		return false;
	}
	return process->relies && process->lock.token != NULL
		&& keeping_valid_until(process) > process_clock(process) && !is_given_back(token_of(process));
}

bool rules_are_leases_kept(void)
{
	return exclusive;
}

/* One node only: what it forgot, no client can know of. The fence is what protects then. */
static bool is_from_before_a_loss(const process *process)
{
	return !sim_profile.quorum && process->acquired_by >= 0
		&& operation_all[process->acquired_by].started <= node_all[0].lost_at;
}

static void check_exclusion(const process *process)
{
	for (int i = 0; i < SIM_CLIENTS; i++) {
		const struct process *other = &process_all[i];

		if (other == process || !rules_is_valid(other) || store_same(token_of(other), token_of(process))
				|| is_from_before_a_loss(other) || is_from_before_a_loss(process)) {
			continue;
		}
		sim_break("exclusion: c%d (%.8s, fence %lld) and c%d (%.8s, fence %lld) hold the lock at the same time",
			process->id, process->lock.token, (long long) process->lock.fence, other->id, other->lock.token,
			(long long) other->lock.fence);
	}
}

/* A node that forgot, since the lease began, sits out instead: as good as a lease there. */
static bool protects(node *node, const process *process, int64_t until)
{
	const store_key *key = node_lock(node);

	if (node->lost_at >= operation_all[process->acquired_by].started && until < node->lost_at + 179 * SIM_S) {
		return true;
	}
	/* Two microseconds for what the conversions of clocks round. */
	return key != NULL && store_same((store_text) {key->text, key->text_length}, token_of(process))
		&& node_when_over(node, key->expires_ms) + 2 >= until;
}

/* A lease that is valid here is a lease there. */
static void check_lease(const process *process)
{
	int64_t until = process_when(process, keeping_valid_until(process));
	int protecting = 0;

	for (int i = 0; i < sim_profile.nodes; i++) {
		protecting += cluster_counts(&node_all[i]) && protects(&node_all[i], process, until);
	}
	if (protecting < (sim_profile.cluster ? 1 : sim_profile.nodes / 2 + 1)) {
		sim_break("lease: c%d relies on its lease (%.8s) until %.6f, but only %d of %d nodes protect it so long",
			process->id, process->lock.token, (double) until / SIM_S, protecting, sim_profile.nodes);
	}
}

/*
 * To release and renew, all processes with one token are one owner (docs/reference/api.md, acquire). So none of them can
 * rely on the lock against the others. detach() ends that.
 */
void rules_granted(store_text token, process *to)
{
	int number;
	const process *maker = process_of_token(token, &number);

	/* A far node's late grant to an attempt that has failed. Nobody shares that token, and it hides no other. */
	if (sim_profile.quorum && maker != NULL && !maker->tokens[number].owned && maker->tokens[number].operation >= 0
			&& operation_all[maker->tokens[number].operation].over) {
		return;
	}
	for (int i = 0; i < SIM_CLIENTS; i++) {
		process *other = &process_all[i];

		if (other != to && store_same((store_text) {other->granted, other->granted_length}, token)) {
			other->superseded = to->superseded = true;
		}
	}
	memcpy(to->granted, token.data, token.length);
	to->granted_length = token.length;
}

void rules_given_back(store_text token)
{
	if (given_back_count < SHARED) {
		memcpy(given_back[given_back_count], token.data, token.length);
		given_back_length[given_back_count++] = token.length;
	}
}

void rules_lock_changed(void)
{
	for (int i = 0; i < SIM_CLIENTS && exclusive; i++) {
		if (rules_is_valid(&process_all[i])) {
			check_lease(&process_all[i]);
		}
	}
}

void rules_moved(void)
{
	const store_key *key = node_lock(&node_all[cluster_home()]);

	moved_at = sim_now;
	rules_progress_delayed();
	if (key != NULL) {
		rules_progress_held(node_when_over(&node_all[cluster_home()], key->expires_ms));
	}
	rules_lock_changed();
}

bool rules_has_stayed(const node *master, int64_t since)
{
	return node_number(master) == cluster_home() && cluster_target() == cluster_home() && moved_at < since;
}

void rules_observe(process *process)
{
	operation_kind kind = process->operation < 0 ? OPERATION_NONE : operation_all[process->operation].kind;

	if (!process->has_lock || keeping_valid_until(process) == process->seen_valid_until) {
		return;
	}
	process->seen_valid_until = keeping_valid_until(process);
	if (keeping_valid_until(process) == 0 || kind == OPERATION_RELEASE || kind == OPERATION_ABANDON) {
		return;
	}
	/* With the same fence it is the earlier ownership, which the thread has just renewed. */
	if ((kind == OPERATION_ACQUIRE || kind == OPERATION_ATTACH) && process->lock.fence != process->seen_fence) {
		process->seen_fence = process->lock.fence;
		process->acquired_by = process->operation;
	}
	process->relies = true;
	if (exclusive && rules_is_valid(process)) {
		check_exclusion(process);
		check_lease(process);
	}
}

void rules_start_timing(process *process)
{
	process->operation_clock = process_clock(process);
	process->operation_paused = process->paused_us;
}

void rules_operation_begins(process *process, operation_kind kind, int64_t wait_us, int of)
{
	operation *operation = &operation_all[operation_count];

	rules_observe(process);
	*operation = (struct operation) {
		.kind = kind, .client = process->id, .of = of, .started = sim_now, .wait_us = wait_us
	};
	process->operation = process->last_operation = operation_count++;
	rules_start_timing(process);
	if (kind == OPERATION_ACQUIRE) {
		deadlines_call_begins(process, wait_us);
	}
	/* A signal before the call was dealt with before the call. */
	process->signal = process->signal_forks = false;
	if (kind == OPERATION_RELEASE || kind == OPERATION_ABANDON) {
		process->relies = false;
	}
	if (process->superseded && (kind == OPERATION_ACQUIRE || kind == OPERATION_ATTACH)) {
		process->superseded_fence = process->lock.fence;
		process->superseded = false;
	}
	if (wait_us > 0) {
		sim_trace("c%d: %s, waiting up to %.3f ms", process->id, names[kind], (double) wait_us / SIM_MS);
	} else {
		sim_trace("c%d: %s", process->id, names[kind]);
	}
}

static int64_t budget(const operation *operation, const rl_client *client)
{
	switch (operation->kind) {
		case OPERATION_ABANDON:
			return client->timeout_us;
		case OPERATION_INITIALIZE:
			/* Two calls, one after the other. */
			return 4 * client->timeout_us;
		default:
			return operation->wait_us + 2 * client->timeout_us;
	}
}

void rules_check_time(const process *process, const char *call, int64_t most)
{
	int64_t took = process_clock(process) - process->operation_clock
		- (process->paused_us - process->operation_paused);

	/* Behind sentinels the last try is three waits: for them, for a connection, and for the answer. */
	/* Under an event loop, a probe of a silent server is several waits, too. */
	if (took > most + SLACK_US * (sim_profile.sentinels > 0 || sim_profile.scheduler ? 2 : 1)) {
		sim_break("time: %s of c%d took %.3f ms, and its budget is %.3f ms", call, process->id,
			(double) took / SIM_MS, (double) most / SIM_MS);
	}
}

/*
 * Fences are unique, and larger than every one before. "Before" is certain for an acquisition that was completed before
 * this one began; and, as long as the leases exclude each other, for every one that was completed while this one now
 * still holds the lock. An attach shares the lock with others that have the token, so nothing orders those two.
 */
static void check_fence(const process *process, const operation *operation)
{
	bool strong = operation->kind == OPERATION_ACQUIRE && exclusive && rules_is_valid(process)
		&& !is_from_before_a_loss(process);
	int64_t fence = process->lock.fence;

	for (int i = 0; i < acquisition_count; i++) {
		const acquisition *before = &acquisitions[i];

		if (before->fence == fence) {
			sim_break("fence: c%d and c%d both got %lld", before->client, process->id, (long long) fence);
		}
		if (before->fence > fence && (strong || before->at < operation->started)) {
			sim_break("fence: c%d got %lld after c%d had got %lld", process->id, (long long) fence, before->client,
				(long long) before->fence);
		}
	}
	if (acquisition_count < ACQUISITIONS) {
		acquisitions[acquisition_count++] = (acquisition) {
			.fence = fence, .at = sim_now, .client = process->id, .attached = operation->kind == OPERATION_ATTACH
		};
	}
}

/* A lock that was lost stays lost, whatever is copied. Only an old snapshot, or a token used again, brings it back. */
static void check_renewal(const process *process, const operation *operation)
{
	if (!sim_profile.quorum || !exclusive || process->lock.chosen || sim_profile.memory == MEMORY_OLD
			|| sim_profile.memory == MEMORY_MIXED) {
		return;
	}
	for (int i = 0; i < acquisition_count; i++) {
		const acquisition *other = &acquisitions[i];

		if (!other->attached && other->fence > process->lock.fence && other->at < operation->started) {
			sim_break("renewal: c%d has renewed its lock, and c%d had acquired it since", process->id, other->client);
		}
	}
}

static void check_release(const process *process, const operation *operation)
{
	/* What a server forgot meanwhile, nobody can tell; and who has the same token counts as the same owner. */
	if (!exclusive || process->mixed || process->superseded || is_from_before_a_loss(process)
			|| is_given_back((store_text) {process->granted, process->granted_length})) {
		return;
	}
	if (operation->status == RL_OK && !operation->released) {
		sim_break("release: c%d was told that it gave the lock back, and it did not", process->id);
	}
	/* On a quorum, "not its own" is the answer of a majority, whatever the other nodes did. */
	if (sim_profile.quorum) {
		return;
	}
	/* In a cluster it may have been that of an earlier operation, which a node had turned away. */
	if (operation->status == RL_NO && operation->released && !sim_profile.cluster) {
		sim_break("release: c%d was told that the lock was not its own, and it gave it back", process->id);
	}
	if (operation->status == RL_NO && operation->not_ours > 0) {
		sim_break("release: c%d was told that the lock is not its own, and it still is", process->id);
	}
}

/*
 * As long as no server is gone and no message late, nobody hears that the slots move. A pause takes the time that a call has.
 */
static bool is_undisturbed(const process *process, const operation *operation)
{
	/* A server that was silent, or seemed to be, is spared for a part of the timeout. */
	const int64_t since = operation->started - sim_profile.timeout_us;

	return !sim_profile.overloaded && sim_profile.most_connections > SIM_CLIENTS * 4 && process->disturbed_until < since
		&& faults_calm_since() < since && cluster_serves_since() < operation->started;
}

static void check_error(const process *process, const operation *operation)
{
	/* A connection may have gone silent long before it is used. */
	const int about_connections = ~(FAULT_CRASH | FAULT_HANG);
	bool fails = operation->status == RL_CONNECTION || operation->status == RL_UNCERTAIN || operation->status == RL_SERVER;

	if (operation->status == RL_UNCERTAIN && (sim_profile.chosen_tokens || sim_profile.faults != 0)) {
		/*
		 * A connection that a server has closed, because it crashed or was replaced, may show it only when it is used next.
		 * A send with a chosen token is never repeated.
		 */
		return;
	}
	if (fails && (sim_profile.faults & about_connections) == 0 && is_undisturbed(process, operation)
			&& !is_from_before_a_loss(process)) {
		sim_break("error: nothing has failed, and %s of c%d says: %s", names[operation->kind], process->id,
			process->error.message);
	}
}

/* A second after most sentinels name another master, nobody takes a lock from the old one for his own any more. */
static void check_master(const process *process, const operation *operation)
{
	const int64_t known = cluster_serves_since();

	for (int i = 0; i < sim_profile.nodes && sim_profile.sentinels > 0; i++) {
		/* An attach that was repeated on the new master leaves its unused fence on the old one. */
		if (operation->kind == OPERATION_ATTACH && node_all[i].grant.fence != process->lock.fence) {
			continue;
		}
		if (node_all[i].grant.operation == process->operation && !cluster_counts(&node_all[i]) && node_all[i].follows < 0
				&& known != SIM_NEVER && known + 1400 * SIM_MS < operation->started && is_undisturbed(process, operation)) {
			sim_break("master: c%d has got the lock from n%d, and the sentinels have named n%d since %.6f", process->id, i,
				cluster_home(), (double) known / SIM_S);
		}
	}
}

/* Whether a node still has the lock for what it granted to that operation. */
static bool holds_something(int operation)
{
	for (int i = 0; i < sim_profile.nodes; i++) {
		if (node_lock(&node_all[i]) != NULL && node_all[i].grant.operation == operation) {
			return true;
		}
	}
	return false;
}

static void count(const operation *operation)
{
	static const sim_count good[] = {
		[OPERATION_ACQUIRE] = SIM_ACQUIRED, [OPERATION_ATTACH] = SIM_ATTACHED, [OPERATION_RENEW] = SIM_RENEWED,
		[OPERATION_RELEASE] = SIM_RELEASED, [OPERATION_TOKEN_RELEASE] = SIM_RELEASED,
		[OPERATION_TOKEN_RENEW] = SIM_RENEWED, [OPERATION_INSPECT] = SIM_EVENTS, [OPERATION_INITIALIZE] = SIM_EVENTS,
		[OPERATION_ABANDON] = SIM_EVENTS
	};

	switch (operation->status) {
		case RL_OK:
			sim_counts[good[operation->kind]]++;
			break;
		case RL_NO:
			sim_counts[operation->kind == OPERATION_ACQUIRE ? SIM_CONTENDED : SIM_NOT_OURS]++;
			break;
		case RL_LOST:
			sim_counts[SIM_LOST]++;
			break;
		case RL_UNCERTAIN:
			sim_counts[SIM_UNCERTAIN]++;
			break;
		case RL_QUORUM:
			sim_counts[SIM_NO_QUORUM]++;
			break;
		case RL_INTERRUPTED:
			sim_counts[SIM_INTERRUPTED]++;
			break;
		default:
			sim_counts[SIM_FAILED]++;
			break;
	}
}

void rules_operation_ends(process *process, rl_status status)
{
	static const char *const statuses[] = {
		"ok", "no", "no connection", "uncertain", "refused", "no quorum", "lost", "interrupted", "system", "invalid"
	};
	operation *operation = &operation_all[process->operation];

	if (process->dead) {
		process->operation = -1;
		return;
	}
	rules_observe(process);
	operation->status = status;
	if (status == RL_OK && rules_is_valid(process)) {
		sim_trace("c%d: %s: ok, fence %lld, valid until %.6f", process->id, names[operation->kind],
			(long long) process->lock.fence, (double) process_when(process, keeping_valid_until(process)) / SIM_S);
	} else {
		sim_trace("c%d: %s: %s %s", process->id, names[operation->kind], statuses[status],
			status == RL_OK || status == RL_NO ? "" : process->error.message);
	}
	if (status == RL_SYSTEM || status == RL_INVALID) {
		sim_break("status: %s of c%d: %s", names[operation->kind], process->id, process->error.message);
	}
	count(operation);
	sim_mix((uint64_t) status);
	rules_check_time(process, names[operation->kind], budget(operation, &process->client));
	rules_progress_check(process);
	if (operation->kind == OPERATION_ACQUIRE || operation->kind == OPERATION_ATTACH) {
		if (status == RL_OK) {
			check_fence(process, operation);
			check_master(process, operation);
			holds_check_acquired(process, operation->started);
		}
		scheduler_check_acquire(process, status);
	}
	if (operation->kind == OPERATION_RENEW && status == RL_OK) {
		check_renewal(process, operation);
	}
	if (operation->kind == OPERATION_RELEASE && !operation->forked) {
		check_release(process, operation);
	}
	if (sim_profile.cluster) {
		check_error(process, operation);
	}
	if (status == RL_CONNECTION && operation->ran && !operation->forked
			&& (operation->kind != OPERATION_ACQUIRE || holds_something(process->operation))) {
		sim_break("status: %s of c%d says that nothing was sent, and it was run", names[operation->kind], process->id);
	}
	operation->over = true;
	process->operation = -1;
	/* A call that gave nothing up leaves a lease as it was. */
	process->relies = process->has_lock && process->lock.token != NULL && keeping_valid_until(process) != 0;
	if (exclusive && rules_is_valid(process)) {
		check_exclusion(process);
		check_lease(process);
	}
	if (status == RL_OK && process->lock.token != NULL) {
		int number;
		struct process *maker = process_of_token(token_of(process), &number);

		if (maker != NULL) {
			maker->tokens[number].owned = true;
		}
	}
	for (int i = 0; i < sim_profile.nodes; i++) {
		rules_check_orphan(&node_all[i]);
	}
}

void rules_new_token(process *process)
{
	(void) process;
	for (int i = 0; i < sim_profile.nodes; i++) {
		rules_check_orphan(&node_all[i]);
	}
}

void rules_died(process *process, bool loud)
{
	(void) loud;
	process->relies = false;
	if (process->operation >= 0) {
		operation_all[process->operation].over = true;
	}
	faults_disturbed_all(sim_now);
}

/*
 * A process gives back at its end what it holds. Nobody waits for the answers, and yet they arrive where the lock is, but
 * for those that a fail-over has lost.
 */
static void check_last_releases(const process *process)
{
	const int64_t over_here = sim_now + 5 * SIM_MS + sim_profile.most_lease_ms * 20;

	for (int i = 0; i < WIRE_MOST; i++) {
		const wire *wire = &wire_all[i];

		if (wire->used && wire->client == process->id && wire->server_open && wire->up.taken < wire->up.bytes.length) {
			/* They are still on their way. */
			return;
		}
	}
	for (int i = 0; i < sim_profile.nodes; i++) {
		const store_key *key = cluster_counts(&node_all[i]) ? node_lock(&node_all[i]) : NULL;
		int number;

		if (key != NULL && process_of_token((store_text) {key->text, key->text_length}, &number) == process
				&& node_when_over(&node_all[i], key->expires_ms) > over_here) {
			sim_break("locked: c%d has ended, and n%d still has the lock for it", process->id, i);
		}
	}
}

void rules_process_ended(process *process)
{
	process->relies = false;
	if (sim_profile.cluster && !process->dead && process->last_operation >= 0
			&& sim_profile.faults == 0 && sim_profile.changes == CHANGES_GENTLE
			&& !sim_profile.attaches && !process->was_forked
			&& is_undisturbed(process, &operation_all[process->last_operation])) {
		check_last_releases(process);
	}
}

void rules_nothing_is_locked(void)
{
	for (int i = 0; i < sim_profile.nodes && exclusive; i++) {
		const store_key *key = node_lock(&node_all[i]);

		if (key != NULL) {
			sim_break("locked: n%d still has the lock for %.*s, and every lease is over", i, (int) key->text_length,
				key->text);
		}
	}
}
