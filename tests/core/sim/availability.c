#include "availability.h"

#include "profile.h"
#include "rules.h"

#include "rl_clock.h"
#include "rl_keeper.h"
#include "rl_quorum.h"
#include "rl_thread.h"

#include <stdio.h>

typedef enum plan_kind {
	PLAN_RACE,            /* callers ask for a free lock at the same time: one of them gets it */
	PLAN_MINORITY_FAILS,  /* the holder keeps its lock */
	PLAN_ROLLING_RESTART, /* every node forgets the lock, one after the other: the holder keeps it */
	PLAN_EVICTION         /* an operator takes the lock away while the holder repairs it: the holder loses it */
} plan_kind;

enum {
	OPERATOR,
	HOLDER, /* a process with an odd number may have to log in, which takes a round trip */
	RIVAL,
	QUARANTINE_S = 182,
	/* The most explicit renewals in a schedule, because only a limited number of operations can be recorded. */
	MOST_RENEWALS = 400
};

static struct {
	plan_kind kind;
	bool by_thread;
	bool chosen;
	int64_t period; /* the time between two renewals */
	int64_t start;  /* when the race begins */
	int answered, winners;
	bool held; /* the holder has got the lock */
	bool evicted;
	int failed, silent; /* how many nodes have failed, and how many of those are silent */
	bool over;
} plan;

static void make_lock(process *process, int64_t lease_ms)
{
	rl_lock_init(&process->lock, process->client.prefix, rl_slice_text("n"), lease_ms, &process->error);
	process->has_lock = true;
	details_give(process);
}

static rl_status acquire(process *process, int64_t wait_ms)
{
	char text[16];
	const rl_slice token = {text, (size_t) snprintf(text, sizeof(text), "chosen-%d", process->id)};
	rl_status status;

	rules_operation_begins(process, OPERATION_ACQUIRE, wait_ms * SIM_MS, -1);
	status = rl_lock_acquire(&process->lock, &process->client, wait_ms, plan.chosen ? &token : NULL, &process->error);
	rules_operation_ends(process, status);
	return status;
}

static rl_status release(process *process)
{
	rl_status status;

	rules_operation_begins(process, OPERATION_RELEASE, 0, process->acquired_by);
	status = rl_lock_release(&process->lock, &process->client, &process->error);
	rules_operation_ends(process, status);
	return status;
}

/* Inspects the lock, which opens the process's connections. */
static void inspect(process *process)
{
	rl_inspection inspection;

	rl_inspect(&process->client, &process->lock.keys, &inspection, &process->error);
	rl_inspection_free(&inspection);
}

static bool goes_on(const process *process)
{
	return !plan.over && !process->dead && sim_broken() == NULL;
}

static void fail_minority(void)
{
	const int64_t duration = 3600 * SIM_S;
	const int first = (int) sim_between(0, sim_profile.nodes - 1);
	const int stride = sim_profile.nodes == 5 ? (int) sim_between(1, 2) : 1;

	for (int i = 0; i < (sim_profile.nodes - 1) / 2; i++) {
		node *victim = &node_all[(first + i * stride) % sim_profile.nodes];

		if (sim_chance(30)) {
			node_hang(victim, sim_now + duration);
		} else {
			node_crash(victim, duration, sim_chance(40));
		}
		plan.failed++;
		plan.silent += victim->hangs || victim->silent;
	}
}

/* ---- the race ---- */

static void race(process *process)
{
	rl_status status;

	make_lock(process, 30000);
	if (sim_chance(50)) {
		inspect(process);
	}
	process_sleep(process, plan.start - sim_now + (sim_chance(70) ? 0 : sim_spread(1, 60 * SIM_MS)));
	status = acquire(process, 0);
	plan.winners += status == RL_OK;
	if (status != RL_OK && status != RL_NO) {
		sim_break("race: a majority is healthy, and c%d gets an error: %s", process->id, process->error.message);
	}
	if (++plan.answered == sim_profile.clients && plan.winners != 1) {
		sim_break("race: %d callers asked for a free lock, and %d got it; %s", plan.answered, plan.winners,
			plan.silent > 0       ? "a node is silent"
				: plan.failed > 0 ? "a node is down"
								  : "all nodes answer");
	}
}

/* ---- the holder ---- */

static void ignore(void *context)
{
	(void) context;
}

static void run_thread(process *process)
{
	int64_t due;

	rl_thread_begin_work();
	due = rl_clock_earlier(rl_keeper_work(), process_clock(process) + plan.period);
	rl_thread_end_work();
	process_sleep(process, due > process_clock(process) ? process_when(process, due) + 1 - sim_now : 1);
}

static void renew(process *process)
{
	process_sleep(process, plan.period);
	rules_operation_begins(process, OPERATION_RENEW, 0, process->acquired_by);
	rules_operation_ends(process,
		rl_lock_renew(&process->lock, &process->client, process->lock.lease_ms, &process->error));
}

static void check_released(process *process)
{
	const rl_status status = release(process);

	if (status != RL_OK) {
		sim_break("holder: its release fails: %s", status == RL_NO ? "not ours" : process->error.message);
	}
	for (const int64_t until = sim_now + 3 * sim_profile.timeout_us; sim_now < until && !process->dead;) {
		if (plan.by_thread) {
			run_thread(process);
		} else {
			process_sleep(process, until - sim_now);
		}
	}
	copies_check_released(process);
}

static void hold(process *process)
{
	make_lock(process, sim_profile.lease_ms[HOLDER]);
	process->lock.self_renewing = plan.by_thread;
	if (acquire(process, 20000) != RL_OK) {
		sim_break("holder: it gets no lock");
		return;
	}
	plan.held = true;
	if (plan.by_thread) {
		rl_keeper_start(&process->runtime);
		rl_keeper_keep(&process->lock, &process->client, process_clock(process) + 36000 * SIM_S,
			(rl_listener) {.tell = ignore});
	}
	for (int renewals = 0; goes_on(process) && rl_lock_is_held(&process->lock, &process->client);) {
		if (plan.by_thread) {
			run_thread(process);
		} else if (renewals++ < MOST_RENEWALS) {
			renew(process);
		} else {
			break;
		}
	}
	if (plan.kind == PLAN_EVICTION) {
		if (plan.evicted && plan.over && rl_lock_is_held(&process->lock, &process->client)) {
			sim_break("eviction: every node was told to free the lock, and the holder still renews it");
		}
	} else if (!rl_lock_is_held(&process->lock, &process->client)) {
		sim_break("holder: it has lost its lock, and a majority was in service all the time");
	} else if (!process->dead) {
		check_released(process);
	}
	plan.over = true;
	process->relies = false;
	rl_lock_forget(&process->lock);
	if (plan.by_thread) {
		rl_keeper_stop();
	}
}

/* The rival takes nodes away from the holder's acquire, and leaves larger fences on the nodes that lack the lock. */
static void rival(process *process)
{
	make_lock(process, 1000);
	for (int tries = (int) sim_between(0, 4); tries > 0 && goes_on(process); tries--) {
		if (acquire(process, 0) == RL_OK) {
			release(process);
		}
		process_sleep(process, sim_spread(1, 200 * SIM_MS));
	}
	plan.answered++;
}

/*
 * How long a repair may take. The thread finds a node that lacks the lock with one renewal. An owner needs more,
 * because it only reads a slow node's refusal with the following renewal.
 */
static int64_t time_to_repair(void)
{
	return (plan.by_thread ? 1 : 4) * (plan.period + sim_profile.timeout_us) + 2 * SIM_S;
}

static void restart_all(process *process)
{
	const int first = (int) sim_between(0, sim_profile.nodes - 1);

	for (int i = 0; i < sim_profile.nodes && goes_on(process); i++) {
		node_crash(&node_all[(first + i) % sim_profile.nodes], sim_spread(SIM_MS, 5 * SIM_S), false);
		process_sleep(process, 6 * SIM_S);
		if (sim_chance(50)) {
			/* The first contact starts the quarantine. Otherwise the holder's repair is that contact. */
			inspect(process);
		} else {
			process_sleep(process, time_to_repair());
		}
		process_sleep(process, QUARANTINE_S * SIM_S + time_to_repair());
	}
}

static void evict(process *process)
{
	const rl_lock *lock = &process_all[HOLDER].lock;
	char text[RL_TOKEN_MAX_CHOSEN];
	const rl_slice token = {text, lock->token_length};

	if (lock->token == NULL) {
		return;
	}
	memcpy(text, lock->token, token.length);
	rules_given_back((store_text) {text, token.length});
	rules_operation_begins(process, OPERATION_TOKEN_RELEASE, 0, -1);
	rules_operation_ends(process,
		sim_chance(70) ? rl_force_release(&process->client, &process->lock.keys, &process->error)
					   : rl_token_release(&process->client, &process->lock.keys, token, &process->error));
	plan.evicted = true;
	process_sleep(process, 2 * sim_profile.lease_ms[HOLDER] * SIM_MS);
}

static void operate(process *process)
{
	make_lock(process, 1000);
	while (goes_on(process) && !(plan.held && plan.answered > 0)) {
		process_sleep(process, 100 * SIM_MS);
	}
	if (plan.kind == PLAN_EVICTION) {
		/* Open the connections first, so that the release by token also reaches every node. */
		inspect(process);
		process_sleep(process, sim_spread(1, 1500 * SIM_MS));
		evict(process);
	} else if (plan.kind == PLAN_ROLLING_RESTART) {
		process_sleep(process, time_to_repair());
		restart_all(process);
	} else {
		/* The thread needs less time, because it repairs before its first regular renewal. */
		process_sleep(process, plan.by_thread ? 3 * SIM_S : time_to_repair());
		fail_minority();
		process_sleep(process, sim_profile.lease_ms[HOLDER] * SIM_MS * 3 / 2);
	}
	plan.over = true;
}

static void plan_holder(void)
{
	profile *p = &sim_profile;

	p->lease_ms[HOLDER] = plan.kind == PLAN_ROLLING_RESTART ? sim_between(60000, RL_QUORUM_MAX_LEASE_MS)
		: plan.kind == PLAN_EVICTION
		? sim_between(700, 1000)
		: sim_spread(6000, 60000);
	plan.by_thread = sim_chance(50);
	plan.period = p->lease_ms[HOLDER] * SIM_MS / 3;
	if (plan.kind == PLAN_EVICTION && !plan.by_thread) {
		plan.period = sim_spread(10 * SIM_MS, 50 * SIM_MS);
		/* The faster the holder is, the more repairs fit between two messages of the operator. */
		for (int i = 0; i < p->nodes; i++) {
			p->distance[HOLDER][i] /= 50;
		}
	}
	process_start(OPERATOR, operate);
	process_start(HOLDER, hold);
	process_start(RIVAL, rival);
}

void availability_begin(void)
{
	const int64_t dice = sim_between(1, 100);

	memset(&plan, 0, sizeof(plan));
	plan.kind = dice <= 60 ? PLAN_RACE
		: dice <= 84       ? PLAN_MINORITY_FAILS
		: dice <= 90       ? PLAN_ROLLING_RESTART
						   : PLAN_EVICTION;
	plan.chosen = sim_chance(30);
	if (plan.kind != PLAN_RACE) {
		plan_holder();
		return;
	}
	plan.start = 3 * SIM_S;
	if (sim_chance(40)) {
		fail_minority();
	}
	for (int i = 0; i < sim_profile.clients; i++) {
		process_start(i, race);
	}
}
