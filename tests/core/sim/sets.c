#include "sets.h"

#include "deadlines.h"
#include "profile.h"

#include "rl_lock_set.h"

#include <string.h>

enum {
	NAMES = 8,
	/* Promise 7 of docs/reference/guarantees.md: command timeouts beside the wait. */
	ACQUIRE_TIMEOUTS = 9,
	RELEASE_TIMEOUTS = 3,
	RENEW_TIMEOUTS = 2,
	/* poll() counts whole milliseconds, and a set makes several waits. */
	SLACK_US = 10 * SIM_MS
};

static const char names[NAMES + 1] = "abcdefgh";

/* The last completed acquisition of each name. */
static struct {
	int64_t fence;
	int64_t began;
	int64_t at;
	int64_t until; /* the end of its lease; 0 if it was given up */
	int client;
} holders[NAMES];

typedef struct stopwatch {
	int64_t began;
	int64_t paused_us;
} stopwatch;

void sets_begin(void)
{
	memset(holders, 0, sizeof(holders));
}

static stopwatch start(const process *process, const char *what, int count)
{
	sim_trace("c%d: %s of a set of %d", process->id, what, count);
	return (stopwatch) {process_clock(process), process->paused_us};
}

static void check_time(const process *process, stopwatch watch, const char *what, int64_t wait_us, int timeouts)
{
	const int64_t took = process_clock(process) - watch.began - (process->paused_us - watch.paused_us);
	const int64_t most = wait_us + timeouts * process->client.timeout_us;

	if (!process->dead && took > most + SLACK_US) {
		sim_break("time: %s of a set of c%d took %.3f ms, and its budget is %.3f ms", what, process->id,
			(double) took / SIM_MS, (double) most / SIM_MS);
	}
}

static int name_of(const rl_lock *lock)
{
	return lock->keys.lock.data[lock->keys.lock.length - 1] - names[0];
}

/* Checks exclusion and the order of fences. A failover may lose locks, but fences grow even then. */
static void check_acquired(const process *process, const rl_lock *lock, int64_t began)
{
	const int name = name_of(lock);
	const bool held = rl_lock_is_held(lock, &process->client);
	const bool excludes = held && !(sim_profile.cluster && node_all[0].lost_at >= holders[name].began);

	if (process->dead) {
		return;
	}
	if (excludes && holders[name].until > sim_now) {
		sim_break("exclusion: c%d and c%d hold %c at the same time", process->id, holders[name].client, names[name]);
	}
	if (lock->fence <= holders[name].fence && (excludes || holders[name].at < began)) {
		sim_break("fence: c%d got %lld for %c after c%d had got %lld", process->id, (long long) lock->fence,
			names[name], holders[name].client, (long long) holders[name].fence);
	}
	if (held) {
		holders[name].fence = lock->fence;
		holders[name].began = began;
		holders[name].at = sim_now;
		holders[name].until = process_when(process, lock->valid_until);
		holders[name].client = process->id;
	}
}

static void use(process *process, rl_lock_set *set)
{
	const int64_t lease_ms = sim_profile.lease_ms[process->id], began = sim_now;
	const int64_t wait_ms = sim_chance(50) ? 0 : sim_spread(1, 10 * sim_profile.timeout_us / SIM_MS);
	stopwatch watch = start(process, "acquire", set->count);
	rl_status status;

	deadlines_call_begins(process, wait_ms * SIM_MS);
	status = rl_lock_set_acquire(set, &process->client, wait_ms, &process->error);
	check_time(process, watch, "acquire", wait_ms * SIM_MS, ACQUIRE_TIMEOUTS);
	sim_mix((uint64_t) status);
	sim_counts[status == RL_OK ? SIM_ACQUIRED : status == RL_NO ? SIM_CONTENDED : SIM_FAILED]++;
	if (status != RL_OK) {
		return;
	}
	for (int i = 0; i < set->count; i++) {
		check_acquired(process, &set->locks[i], began);
	}
	process_sleep(process, sim_spread(1, 5 * sim_profile.timeout_us));
	if (sim_chance(50)) {
		watch = start(process, "renew", set->count);
		rl_lock_set_renew(set, &process->client, lease_ms, &process->error);
		check_time(process, watch, "renew", 0, RENEW_TIMEOUTS);
	}
	for (int name = 0; name < NAMES; name++) {
		if (holders[name].client == process->id) {
			holders[name].until = 0;
		}
	}
	watch = start(process, "release", set->count);
	rl_lock_set_release(set, &process->client, &process->error);
	check_time(process, watch, "release", 0, RELEASE_TIMEOUTS);
}

void sets_work(process *process)
{
	for (int rounds = (int) sim_between(1, 2); rounds > 0 && !process->dead; rounds--) {
		const int share = (int) sim_between(20, 100), certain = (int) sim_between(0, NAMES - 1);
		rl_lock locks[NAMES];
		rl_lock_set set = {.locks = locks};

		for (int name = 0; name < NAMES; name++) {
			if (name == certain || sim_chance(share)) {
				rl_lock_init(&locks[set.count++], process->client.prefix, rl_slice_make(&names[name], 1),
					sim_profile.lease_ms[process->id], &process->error);
			}
		}
		process_sleep(process, sim_spread(1, 10 * sim_profile.timeout_us));
		use(process, &set);
		for (int i = 0; i < set.count; i++) {
			rl_lock_free(&locks[i]);
		}
	}
}
