#include "renewal.h"

#include "cluster.h"
#include "incident.h"

#include "rl_clock.h"
#include "rl_keeper.h"
#include "rl_thread.h"

#include <stdio.h>

enum {
	MOST_LEASES = 6,
	CALLER_LEASE_MS = 500
};

typedef struct lease {
	rl_lock lock;
	rl_client *client;
} lease;

static void (*thread)(void *argument);
static int64_t end;

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker chooses these names. */
bool __wrap_rl_thread_start(void (*run)(void *argument), void *argument);
void __wrap_rl_thread_rest(int64_t until);

/* The holder does the work of the thread itself, so that a seed still decides everything. */
bool __wrap_rl_thread_start(void (*run)(void *argument), void *argument)
{
	(void) argument;
	thread = run;
	return true;
}

/* Only rl_keeper_stop() gets here. */
void __wrap_rl_thread_rest(int64_t until)
{
	(void) until;
	rl_thread_end_work();
	thread(NULL);
	rl_thread_begin_work();
}

void __wrap_rl_thread_leave_work(void);
void __wrap_rl_thread_resume_work(void);

/* All simulated processes share one real thread: a wait of the caller must not touch the holder's mutex. */
void __wrap_rl_thread_leave_work(void)
{
}

void __wrap_rl_thread_resume_work(void)
{
}
/* NOLINTEND(bugprone-reserved-identifier) */

static store_text text_of(rl_slice slice)
{
	return (store_text) {slice.data, slice.length};
}

static int shards(void)
{
	return sim_profile.sharded ? sim_profile.masters : 1;
}

/* Gives the lock a name on the master with that number, so that consecutive numbers are on consecutive masters. */
static void init_lock(process *process, rl_lock *lock, int number, int64_t lease_ms)
{
	for (int i = 0;; i++) {
		char name[40];

		snprintf(name, sizeof(name), "c%d.%d.%d", process->id, number, i);
		rl_lock_init(lock, process->client.prefix, rl_slice_text(name), lease_ms, &process->error);
		if (cluster_shard(text_of(lock->keys.lock)) == number % shards()) {
			return;
		}
		rl_lock_free(lock);
	}
}

static rl_client *new_client(process *process, int replicas)
{
	rl_client *client;

	process->client.endpoint->replicas = replicas;
	client = rl_client_copy(&process->client, &process->client);
	client->prefix = process->client.prefix;
	return client;
}

/*
 * Checks that enough servers have the lease: the master and, with `replicas`, its replica, or a majority of a quorum.
 */
static void check_stored(const lease *lease, int64_t until)
{
	const int needed = sim_profile.quorum ? sim_profile.nodes / 2 + 1 : 1 + lease->client->endpoint->replicas;
	const store_text name = text_of(lease->lock.keys.lock);
	int copies = 0;

	for (int i = 0; i < cluster_servers(); i++) {
		node *node = &node_all[i];
		const store_key *key;

		node->store.time_us = node_clock(node);
		key = store_find(&node->store, name);
		/* Allow 2 microseconds, because converting between clocks rounds. */
		copies += key != NULL && node_when_over(node, key->expires_ms) + 2 >= until;
	}
	/* A key that has just moved is not on the new master's replica yet. */
	if (copies < (sim_profile.changes == CHANGES_NONE ? needed : 1)) {
		sim_break("confirmed: the holder relies on %.*s until %.6f, and %d of the %d required servers have that lease",
			(int) name.length, name.data, (double) until / SIM_S, copies, needed);
	}
}

static void check_lease(const process *process, const lease *lease)
{
	const store_text name = text_of(lease->lock.keys.lock);
	const int64_t until = process_when(process, rl_lock_valid_until(&lease->lock));
	const bool affected = incident_affects(name);
	const bool may_be_forgotten = affected && cluster_home() != 0 && lease->client->endpoint->replicas == 0;

	if (until > sim_now && !may_be_forgotten) {
		check_stored(lease, until);
	}
	if (!affected && (until <= sim_now || rl_kept_get_state(lease->lock.kept) != RL_KEPT_FINE)) {
		sim_break("renewal: the lease of %.*s is lost or at risk, and its master is reachable", (int) name.length,
			name.data);
	}
}

static void on_loss(void *context)
{
	const lease *lease = context;

	check_lease(&process_all[0], lease);
}

static void take(process *process, lease *lease, int number)
{
	init_lock(process, &lease->lock, number, sim_profile.lease_ms[0]);
	lease->lock.self_renewing = true;
	if (!sim_profile.quorum && sim_chance(30)) {
		rl_keys_set_permits(&lease->lock.keys, 1, 2);
	}
	if (rl_lock_acquire(&lease->lock, lease->client, 1000, NULL, &process->error) != RL_OK) {
		sim_break("error: nothing has failed, and the holder gets no lock: %s", process->error.message);
		return;
	}
	rl_keeper_keep(&lease->lock, lease->client, process_clock(process) + 3600 * SIM_S,
		(rl_listener) {.tell = on_loss, .context = lease});
}

/* Renews a lease for three times its TTL, so that the thread's renewals find it long enough already. */
static void renew_for_longer(process *process, lease *lease)
{
	sim_trace("c0: renews %.*s for longer", (int) lease->lock.keys.lock.length, lease->lock.keys.lock.data);
	rl_token_renew(lease->client, &lease->lock.keys, rl_slice_make(lease->lock.token, lease->lock.token_length),
		3 * sim_profile.lease_ms[0], &process->error);
}

/*
 * Checks that a renewal is repeated on the same master at once if its connection breaks, because that is no failure of
 * the master.
 */
static void renew_through_reset(process *process, lease *lease)
{
	const int64_t deadline = sim_now + 200 * SIM_MS;

	if (!sim_profile.sharded || deadline > incident_start() || sim_broken() != NULL) {
		return;
	}
	node_cut_connections(&node_all[cluster_shard(text_of(lease->lock.keys.lock))], false);
	if (rl_lock_renew(&lease->lock, lease->client, sim_profile.lease_ms[0], &process->error) != RL_OK
		|| sim_now > deadline) {
		sim_break("recovery: a reset connection keeps the holder from its healthy master");
	}
}

static void keep_renewing(process *process, lease *leases, int count, int64_t until)
{
	while (sim_now < until && sim_broken() == NULL) {
		int64_t due;

		rl_thread_begin_work();
		due = rl_clock_earlier(rl_keeper_work(), process_clock(process) + until - sim_now);
		rl_thread_end_work();
		for (int i = 0; i < count; i++) {
			check_lease(process, &leases[i]);
			/* The thread reports a risk also while it waits for a server. */
			atomic_store(&leases[i].lock.kept->listens, !incident_affects(text_of(leases[i].lock.keys.lock)));
		}
		process_sleep(process, due > process_clock(process) ? process_when(process, due) + 1 - sim_now : 1);
	}
}

static void hold(process *process)
{
	const int count = (int) sim_between(shards(), sim_profile.sharded ? MOST_LEASES : 3);
	rl_client *clients[2];
	lease leases[MOST_LEASES] = {0};

	clients[0] = new_client(process, sim_profile.replicas);
	clients[1] = new_client(process, 0);
	rl_keeper_start(&process->runtime);
	for (int i = 0; i < count; i++) {
		leases[i].client = clients[sim_profile.replicas > 0 && sim_chance(25)];
		take(process, &leases[i], i);
	}
	if (sim_chance(25)) {
		renew_through_reset(process, &leases[0]);
	}
	keep_renewing(process, leases, count, incident_start() + SIM_MS);
	if (sim_profile.replicas > 0 && sim_broken() == NULL && sim_chance(50)) {
		renew_for_longer(process, &leases[sim_between(0, count - 1)]);
	}
	if (incident_is_migration() && sim_broken() == NULL
		&& rl_lock_renew(&leases[0].lock, leases[0].client, sim_profile.lease_ms[0], &process->error) != RL_OK) {
		sim_break("migration: the holder cannot renew its lease: %s", process->error.message);
	}
	keep_renewing(process, leases, count, end);
	for (int i = 0; i < count; i++) {
		rl_lock_forget(&leases[i].lock);
		rl_lock_free(&leases[i].lock);
	}
	rl_keeper_stop();
	rl_client_release(clients[0]);
	rl_client_release(clients[1]);
}

static void cycle(process *process, int number)
{
	const int64_t started = sim_now;
	rl_status status;
	rl_lock lock;

	init_lock(process, &lock, number, sim_profile.timeout_us / SIM_MS + CALLER_LEASE_MS);
	status = rl_lock_acquire(&lock, &process->client, 0, NULL, &process->error);
	if (status == RL_OK) {
		status = rl_lock_release(&lock, &process->client, &process->error);
	}
	sim_counts[status == RL_OK ? SIM_RELEASED : SIM_FAILED]++;
	sim_trace("c1: acquire and release: %s", status == RL_OK ? "ok" : status == RL_NO ? "no" : process->error.message);
	/* RL_NO is an answer: an earlier call that failed may have left the lock behind. */
	if (status != RL_OK && status != RL_NO && started > incident_recovered_at()) {
		sim_break("recovery: all servers are healthy, and a call fails: %s", process->error.message);
	}
	rl_lock_free(&lock);
}

/* A worker that starts before the incident, or in the middle of it. */
static void call(process *process)
{
	process_sleep(process, sim_chance(50) ? 0 : incident_start() + sim_spread(1, SIM_S));
	while (sim_now < end && sim_broken() == NULL) {
		cycle(process, (int) sim_between(0, shards() - 1));
		process_sleep(process, sim_between(1, 900 * SIM_MS));
	}
}

void renewal_begin(void)
{
	incident_plan();
	end = incident_recovered_at() + sim_profile.lease_ms[0] * SIM_MS * 3 / 2;
	process_start(0, hold);
	process_start(1, call);
	process_start(2, incident_run);
}
