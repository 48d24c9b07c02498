/* Leases that are renewed in the background. The thread runs when the test lets time pass. */
#include "fixture.h"

#include "rl_keeper.h"
#include "rl_quorum.h"
#include "rl_thread.h"

bool __wrap_rl_thread_start(void (*run)(void *argument), void *argument);
void __wrap_rl_thread_rest(int64_t until);

static void (*thread)(void *argument);
static bool no_thread;
static int told;

bool __wrap_rl_thread_start(void (*run)(void *argument), void *argument)
{
	(void) argument;
	thread = run;
	return !no_thread;
}

/* Only rl_keeper_stop() waits for it here. */
void __wrap_rl_thread_rest(int64_t until)
{
	(void) until;
	rl_thread_end_work();
	thread(NULL);
	rl_thread_begin_work();
}

/* Time passes, and the thread does what it is woken up for. */
static void pass(int64_t microseconds)
{
	int64_t end = rl_clock_now() + microseconds;

	while (rl_clock_now() < end) {
		int64_t next;

		rl_thread_begin_work();
		next = rl_clock_earlier(rl_keeper_work(), end);
		rl_thread_end_work();
		if (next > rl_clock_now()) {
			world_pass(next - rl_clock_now());
		}
	}
}

static void tell(void *context)
{
	assert_ptr_equal(context, &told);
	told++;
}

static void keep(rl_lock *lock, rl_client *client, int64_t keep_us)
{
	assert_true(rl_keeper_keep(lock, client, rl_runtime_now(client->runtime) + keep_us,
		(rl_listener) {.tell = tell, .context = &told}));
}

/* A lock that is kept for an hour, with a listener. */
static fixture *begin_kept(void **state)
{
	fixture *f = *state;

	told = 0;
	assert_true(rl_keeper_start(f->client->runtime));
	assert_int_equal(acquire(f, 0), RL_OK);
	keep(&f->lock, f->client, 3600 * INT64_C(1000000));
	atomic_store(&f->lock.kept->listens, true);
	return f;
}

static int end_kept(void **state)
{
	fixture *f = *state;

	rl_lock_forget(&f->lock);
	rl_keeper_stop();
	return end(state);
}

static void a_lease_is_renewed_at_a_third(void **state)
{
	fixture *f = begin_kept(state);

	world_sent();
	pass(9 * S);
	assert_sent("");
	pass(1 * S);
	assert_sent("2 renew lock | A 30000\n");
	pass(600 * S);
	assert_in_range(world_count(RL_SCRIPT_RENEW), 60, 63);
	assert_true(is_held(f));
	assert_int_equal(told, 0);
	assert_int_equal(release(f), RL_OK);
	world_sent();
	pass(60 * S);
	assert_sent("");
}

static int count_connections(void)
{
	int count = 0;

	for (int i = 0; i < WIRE_MOST; i++) {
		count += wire_all[i].client_open;
	}
	return count;
}

static void without_locks_it_has_no_connections(void **state)
{
	fixture *f = begin_kept(state);
	const int connections = count_connections();

	pass(20 * S);
	assert_int_equal(count_connections(), connections + 1);
	assert_int_equal(release(f), RL_OK);
	pass(20 * S);
	assert_int_equal(count_connections(), connections);
}

static void many_locks_are_renewed_together(void **state)
{
	fixture *f = begin_kept(state);
	rl_lock others[3];
	char name[2] = "a";

	for (int i = 0; i < 3; i++) {
		rl_lock_init(&others[i], f->client->prefix, rl_slice_text(name), 30000, &f->error);
		name[0]++;
		pass(500 * MS);
		assert_int_equal(rl_lock_acquire(&others[i], f->client, 0, NULL, &f->error), RL_OK);
		keep(&others[i], f->client, 3600 * INT64_C(1000000));
	}
	pass(20 * S);
	world_sent();
	/* They have fallen into step: one write renews all four. */
	pass(10 * S);
	assert_int_equal(world_count(RL_SCRIPT_RENEW), 1);
	for (int i = 0; i < 3; i++) {
		assert_true(rl_lock_is_held(&others[i], f->client));
		assert_int_equal(rl_lock_release(&others[i], f->client, &f->error), RL_OK);
		rl_lock_free(&others[i]);
	}
}

static void a_loss_is_told_until_nobody_listens(void **state)
{
	fixture *f = begin_kept(state);

	world_redis(0, "SET lock another PX 60000");
	pass(9 * S);
	assert_true(is_held(f));
	pass(1 * S);
	assert_false(is_held(f));
	assert_int_equal(rl_kept_get_state(f->lock.kept), RL_KEPT_LOST);
	assert_true(told > 0);
	told = 0;
	pass(1 * S);
	assert_in_range(told, 99, 101);
	atomic_store(&f->lock.kept->listens, false);
	told = 0;
	pass(1 * S);
	assert_int_equal(told, 0);
	assert_int_equal(release(f), RL_NO);
	assert_holder("another");
}

static void a_silent_server_is_told_before_the_lease_ends(void **state)
{
	fixture *f = begin_kept(state);

	world_stop(0, true);
	pass(24 * S);
	assert_int_equal(told, 0);
	assert_true(is_held(f));
	pass(2 * S);
	assert_true(told > 0 && is_held(f));
	assert_int_equal(rl_kept_get_state(f->lock.kept), RL_KEPT_AT_RISK);
	/* It comes back in time. */
	world_start(0);
	pass(2 * S);
	assert_int_equal(rl_kept_get_state(f->lock.kept), RL_KEPT_FINE);
	told = 0;
	pass(60 * S);
	assert_int_equal(told, 0);
	assert_true(is_held(f));
}

static void a_lease_that_ends_during_a_pause_has_expired(void **state)
{
	fixture *f = begin_kept(state);

	pass(45 * S);
	/* Time passes without the thread. */
	world_pass(31 * S);
	assert_true(rl_lock_has_expired(&f->lock, f->client));
	pass(1 * S);
	assert_int_equal(rl_kept_get_state(f->lock.kept), RL_KEPT_LOST);
	assert_true(rl_lock_has_expired(&f->lock, f->client));
	rl_lock_end_keeping(&f->lock);
	assert_true(rl_lock_has_expired(&f->lock, f->client));
	assert_false(f->lock.account.lost);
}

static void a_lease_that_ends_during_an_outage_is_lost(void **state)
{
	fixture *f = begin_kept(state);

	world_stop(0, true);
	pass(45 * S);
	assert_false(rl_kept_has_expired(f->lock.kept, rl_runtime_now(f->client->runtime)));
	world_start(0);
	pass(15 * S);
	assert_int_equal(rl_kept_get_state(f->lock.kept), RL_KEPT_LOST);
	rl_lock_end_keeping(&f->lock);
	assert_false(rl_lock_has_expired(&f->lock, f->client));
	assert_true(f->lock.account.lost);
}

static void a_dead_connection_does_not_use_up_the_lease(void **state)
{
	fixture *f = *state;

	f->client->timeout_us = f->client->connect_timeout_us = 100 * S;
	begin_kept(state);
	world_next(RL_SCRIPT_RENEW, (world_plan) {.travel_us = SIM_NEVER});
	pass(40 * S);
	assert_true(is_held(f));
	assert_holder("A");
	assert_int_equal(told, 0);
}

static void the_listener_is_not_called_during_the_grace_time(void **state)
{
	fixture *f = begin_kept(state);

	atomic_store(&f->lock.kept->grace_us, 20 * S);
	world_stop(0, true);
	pass(25 * S);
	assert_int_equal(rl_kept_get_state(f->lock.kept), RL_KEPT_AT_RISK);
	world_start(0);
	pass(2 * S);
	assert_int_equal(rl_kept_get_state(f->lock.kept), RL_KEPT_FINE);
	world_redis(0, "SET lock another PX 60000");
	pass(20 * S);
	assert_int_equal(rl_kept_get_state(f->lock.kept), RL_KEPT_LOST);
	assert_int_equal(told, 0);
	pass(10 * S);
	assert_true(told > 0);
	told = 0;
	atomic_store(&f->lock.kept->quiet_until, rl_runtime_now(f->client->runtime) + 2 * S);
	pass(1 * S);
	assert_int_equal(told, 0);
	pass(2 * S);
	assert_true(told > 0);
}

static void it_ends_with_its_time(void **state)
{
	fixture *f = *state;
	int64_t began = sim_now;

	told = 0;
	assert_true(rl_keeper_start(f->client->runtime));
	assert_int_equal(acquire(f, 0), RL_OK);
	keep(&f->lock, f->client, 50 * S);
	atomic_store(&f->lock.kept->listens, true);
	pass(50 * S - 1);
	assert_int_equal(told, 0);
	pass(20 * MS);
	assert_true(told > 0 && is_held(f));
	assert_int_equal(rl_kept_get_state(f->lock.kept), RL_KEPT_TIME_IS_UP);
	pass(5500 * MS);
	assert_false(is_held(f));
	/* The others need not wait for longer. */
	assert_in_range(sim_now - began, 55 * S, 56 * S);
	assert_holder("nobody");
}

static void a_renewal_behind_the_release_changes_nothing(void **state)
{
	fixture *f = begin_kept(state);

	pass(9 * S);
	/* The answer to the renewal is on its way while the owner releases the lock. */
	atomic_store(&f->lock.kept->ended, true);
	world_redis(0, "DEL lock");
	pass(5 * S);
	assert_int_equal(rl_kept_get_state(f->lock.kept), RL_KEPT_FINE);
	assert_int_equal(told, 0);
}

static void the_owner_renews_too(void **state)
{
	fixture *f = begin_kept(state);

	assert_int_equal(renew(f, 600000), RL_OK);
	world_sent();
	pass(300 * S);
	assert_sent("");
	assert_true(rl_lock_remaining(&f->lock, f->client) > 290 * S);
	world_redis(0, "DEL lock");
	assert_int_equal(renew(f, 600000), RL_NO);
	assert_null(f->lock.kept);
}

static void a_child_has_no_thread(void **state)
{
	fixture *f = begin_kept(state);

	world_fork();
	/* As pthread_atfork() has it. */
	atomic_store(&rl_thread_workers, 0);
	assert_false(is_held(f));
	thread = NULL;
	assert_true(rl_keeper_start(f->client->runtime));
	assert_non_null(thread);
	world_sent();
	pass(60 * S);
	assert_sent("");
}

static void without_a_thread_nothing_is_kept(void **state)
{
	fixture *f = *state;

	no_thread = true;
	assert_false(rl_keeper_start(f->client->runtime));
	no_thread = false;
	assert_true(rl_keeper_start(f->client->runtime));
}

static int begin_quorum(void **state)
{
	return begin_with(state, 3);
}

static void a_quorum_is_renewed_while_a_majority_answers(void **state)
{
	fixture *f;

	assert_int_equal(rl_quorum_initialize(((fixture *) *state)->client, &((fixture *) *state)->error), RL_OK);
	f = begin_kept(state);
	world_stop(1, false);
	pass(120 * S);
	assert_true(is_held(f));
	assert_int_equal(told, 0);
	world_stop(2, false);
	pass(30 * S);
	assert_true(told > 0);
	assert_false(is_held(f));
}

/* A client for one of the servers, which have nothing to do with each other. */
static rl_client *new_client(const fixture *f, int server)
{
	rl_client settings = *f->client;

	settings.topology = &rl_topology_server;
	return rl_client_new(&settings, f->client->prefix, &f->client->nodes[server].endpoint, 1);
}

static void a_silent_server_costs_no_lease_elsewhere(void **state)
{
	fixture *f = *state;
	rl_client *clients[3];
	rl_lock locks[3];

	told = 0;
	assert_true(rl_keeper_start(f->client->runtime));
	/* The one that answers is asked last. */
	for (int i = 0; i < 3; i++) {
		clients[i] = new_client(f, i);
		rl_lock_init(&locks[i], f->client->prefix, rl_slice_text("n"), i == 0 ? 2000 : 1900, &f->error);
		assert_int_equal(rl_lock_acquire(&locks[i], clients[i], 0, NULL, &f->error), RL_OK);
		keep(&locks[i], clients[i], 3600 * INT64_C(1000000));
	}
	atomic_store(&locks[0].kept->listens, true);
	world_stop(1, true);
	world_stop(2, true);
	pass(60 * S);
	assert_int_equal(told, 0);
	assert_true(rl_lock_is_held(&locks[0], clients[0]));
	assert_false(rl_lock_is_held(&locks[1], clients[1]));
	for (int i = 0; i < 3; i++) {
		rl_lock_free(&locks[i]);
		rl_client_release(clients[i]);
	}
}

static struct {
	rl_lock lock;
	rl_client *client;
} late;

/* Another thread can keep a lock while this one waits for a server. */
static void keep_late(void *context)
{
	(void) context;
	if (late.lock.kept == NULL) {
		rl_thread_end_work();
		keep(&late.lock, late.client, 3600 * INT64_C(1000000));
		rl_thread_begin_work();
	}
}

static void a_lock_that_comes_during_a_renewal_is_not_forgotten(void **state)
{
	fixture *f = *state;
	int64_t next;

	assert_true(rl_keeper_start(f->client->runtime));
	assert_int_equal(acquire(f, 0), RL_OK);
	assert_true(rl_keeper_keep(&f->lock, f->client, rl_runtime_now(f->client->runtime) + 600 * S,
		(rl_listener) {.tell = keep_late}));
	late.client = f->client;
	rl_lock_init(&late.lock, f->client->prefix, rl_slice_text("late"), 3000, &f->error);
	/* A first try fails. */
	world_pass(26 * S);
	world_next(RL_SCRIPT_RENEW, (world_plan) {.reply = "-ERR not now\r\n"});
	pass(10 * MS);
	world_pass(100 * MS);
	/* The second one takes long enough to tell the owner. */
	atomic_store(&f->lock.kept->listens, true);
	assert_int_equal(rl_lock_acquire(&late.lock, f->client, 0, NULL, &f->error), RL_OK);
	world_next(RL_SCRIPT_RENEW, (world_plan) {.answer_us = 300 * MS});
	rl_thread_begin_work();
	next = rl_keeper_work();
	rl_thread_end_work();
	assert_non_null(late.lock.kept);
	assert_true(next <= rl_clock_now() + 1 * S);
	rl_lock_free(&late.lock);
}

enum { MANY = 5 };

static void keep_many(fixture *f, rl_lock *locks, int64_t lease_ms)
{
	assert_true(rl_keeper_start(f->client->runtime));
	for (int i = 0; i < MANY; i++) {
		const char name[2] = {(char) ('a' + i), '\0'};

		rl_lock_init(&locks[i], f->client->prefix, rl_slice_text(name), lease_ms, &f->error);
		assert_int_equal(rl_lock_acquire(&locks[i], f->client, 0, NULL, &f->error), RL_OK);
		keep(&locks[i], f->client, 3600 * INT64_C(1000000));
	}
}

static int shard_of(const rl_lock *lock)
{
	return cluster_shard((store_text) {lock->keys.lock.data, lock->keys.lock.length});
}

static int begin_cluster(void **state)
{
	return begin_in(state, world_begin_cluster(0));
}

static int begin_replicated(void **state)
{
	return begin_in(state, world_begin_cluster(1));
}

static int begin_sentinels(void **state)
{
	return begin_in(state, world_begin_sentinels(0));
}

/* The silent one is the node in the DSN, and the leases are shorter than a timeout. */
static void a_silent_master_delays_no_other(void **state)
{
	fixture *f = *state;
	rl_lock locks[MANY];
	int healthy = 0;

	sim_profile.sharded = true;
	told = 0;
	keep_many(f, locks, 300);
	world_always(0, ANY, (world_plan) {.travel_us = SIM_NEVER});
	for (int i = 0; i < MANY; i++) {
		atomic_store(&locks[i].kept->listens, shard_of(&locks[i]) != 0);
	}
	for (int i = 0; i < 10; i++) {
		pass(500 * MS);
		world_sent();
	}
	assert_int_equal(told, 0);
	for (int i = 0; i < MANY; i++) {
		assert_int_equal(rl_lock_is_held(&locks[i], f->client), shard_of(&locks[i]) != 0);
		healthy += shard_of(&locks[i]) != 0;
		rl_lock_free(&locks[i]);
	}
	assert_in_range(healthy, 1, MANY - 1);
}

static void a_batch_counts_only_if_the_replicas_have_it(void **state)
{
	fixture *f = *state;
	rl_lock locks[MANY];

	keep_many(f, locks, 30000);
	world_sent();
	pass(11 * S);
	assert_int_equal(world_count(RL_SCRIPT_RENEW), 1);
	world_stop(2, false);
	pass(15 * S);
	for (int i = 0; i < MANY; i++) {
		assert_in_range(rl_lock_remaining(&locks[i], f->client), 13 * S, 14 * S);
		rl_lock_free(&locks[i]);
	}
}

static void a_lease_follows_its_slot(void **state)
{
	fixture *f = begin_kept(state);

	cluster_open(1);
	cluster_move_key(process_lock_key());
	pass(60 * S);
	cluster_move_key((store_text) {"{p:n}:redislock:fence", 21});
	cluster_close();
	pass(60 * S);
	assert_int_equal(told, 0);
	assert_int_equal(release(f), RL_OK);
}

static void a_lease_follows_a_failover(void **state)
{
	fixture *f = begin_kept(state);

	pass(15 * S);
	cluster_fail_over(true);
	pass(60 * S);
	assert_int_equal(told, 0);
	assert_true(is_held(f));
	assert_string_equal(world_holder(cluster_home()), "A");
}

static void released_locks_do_not_pile_up(void **state)
{
	fixture *f = begin_kept(state);
	rl_kept *first = f->lock.kept;

	atomic_fetch_add(&first->references, 1);
	for (int i = 0; i < 3; i++) {
		assert_int_equal(release(f), RL_OK);
		begin_kept(state);
	}
	assert_int_equal(atomic_load(&first->references), 1);
	rl_kept_release(first);
}

static void a_distant_quorum_node_gets_the_lock_too(void **state)
{
	fixture *f = *state;

	assert_int_equal(rl_quorum_initialize(f->client, &f->error), RL_OK);
	rl_pool_clear(f->client->runtime->connections);
	world_always(2, ANY, (world_plan) {.travel_us = 30 * MS});
	f->lock.self_renewing = true;
	begin_kept(state);
	pass(60 * S);
	world_stop(0, false);
	pass(60 * S);
	assert_int_equal(told, 0);
	assert_true(is_held(f));
}

/* Node 2 has a reservation for a copy. The others have confirmed the lock, and their answers are under way. */
static fixture *begin_repair(void **state)
{
	fixture *f = *state;

	assert_int_equal(rl_quorum_initialize(f->client, &f->error), RL_OK);
	f->lock.self_renewing = true;
	begin_kept(state);
	pass(1 * S);
	world_redis(2, "DEL lock");
	world_always(0, RL_SCRIPT_RENEW, (world_plan) {.answer_us = 300 * MS});
	world_always(1, RL_SCRIPT_RENEW, (world_plan) {.answer_us = 300 * MS});
	for (int i = 0; i < 1000 && world_count(RL_SCRIPT_QUORUM_COPY) == 0; i++) {
		pass(20 * MS);
	}
	pass(20 * MS);
	assert_int_equal(world_count(RL_SCRIPT_QUORUM_COPY), 1);
	assert_string_not_equal(world_holder(2), "nobody");
	assert_string_not_equal(world_holder(2), "A");
	return f;
}

static void a_lock_that_is_released_during_its_repair_gets_no_copy(void **state)
{
	fixture *f = begin_repair(state);

	assert_int_equal(release(f), RL_OK);
	pass(500 * MS);
	/* The reservation itself would last for two seconds. */
	assert_string_equal(world_holder(2), "nobody");
}

static void a_cancelled_repair_leaves_the_grant_of_another(void **state)
{
	fixture *f = begin_repair(state);

	/* As if the reservation had ended. */
	world_redis(2, "SET lock another PX 30000");
	assert_int_equal(release(f), RL_OK);
	pass(500 * MS);
	assert_int_equal(world_count(RL_SCRIPT_QUORUM_COPY), 2);
	assert_string_equal(world_holder(2), "another");
}

static void a_lease_without_a_majority_holds_back_no_other(void **state)
{
	fixture *f = *state;
	rl_lock locks[MANY];

	assert_int_equal(rl_quorum_initialize(f->client, &f->error), RL_OK);
	f->lock.lease_ms = 1500;
	begin_kept(state);
	atomic_store(&f->lock.kept->listens, false);
	keep_many(f, locks, 1500);
	atomic_store(&locks[0].kept->listens, true);
	world_redis(0, "DEL lock");
	world_stop(2, true);
	pass(10 * S);
	assert_int_equal(told, 0);
	assert_false(is_held(f));
	for (int i = 0; i < MANY; i++) {
		rl_lock_free(&locks[i]);
	}
}

/* Returns when attach() began. The lock has that much of its 30 seconds left. */
static int64_t attach_with(fixture *f, int64_t left_us, rl_status expected)
{
	int64_t began;

	world_pass(rl_lock_remaining(&f->lock, f->client) - left_us);
	rl_lock_forget(&f->lock);
	f->lock.self_renewing = true;
	began = sim_now;
	assert_int_equal(attach(f, "worker"), expected);
	return began;
}

static fixture *begin_handing_over(void **state)
{
	fixture *f = *state;

	told = 0;
	if (f->client->node_count > 0) {
		assert_int_equal(rl_quorum_initialize(f->client, &f->error), RL_OK);
	}
	assert_true(rl_keeper_start(f->client->runtime));
	assert_int_equal(acquire_chosen(f, 0, "worker"), RL_OK);
	return f;
}

static void attach_renews_a_short_lease(void **state)
{
	fixture *f = begin_handing_over(state);

	world_always(ANY, RL_SCRIPT_RENEW, (world_plan) {.travel_us = 300 * MS});
	/* The last lease would reach the safety margin while the thread's renewal is on its way. */
	for (int64_t left_us = 4 * S; left_us < 5 * S; left_us += 450 * MS) {
		attach_with(f, left_us, RL_OK);
		keep(&f->lock, f->client, 3600 * INT64_C(1000000));
		atomic_store(&f->lock.kept->listens, true);
		pass(1 * S);
		assert_int_equal(told, 0);
		assert_true(rl_lock_remaining(&f->lock, f->client) > 28 * S);
	}
}

static void attach_does_not_renew_other_leases(void **state)
{
	fixture *f = begin_handing_over(state);

	world_sent();
	attach_with(f, 11 * S, RL_OK);
	world_pass(7 * S);
	rl_lock_forget(&f->lock);
	f->lock.self_renewing = false;
	assert_int_equal(attach(f, "worker"), RL_OK);
	assert_int_equal(world_count(RL_SCRIPT_RENEW), 0);
}

static void attach_keeps_its_time_limit_if_the_renewal_gets_no_answer(void **state)
{
	fixture *f = begin_handing_over(state);
	int64_t began;

	world_always(ANY, f->client->node_count > 0 ? RL_SCRIPT_QUORUM_ATTACH : RL_SCRIPT_ATTACH,
		(world_plan) {.travel_us = 400 * MS});
	world_always(ANY, RL_SCRIPT_RENEW, (world_plan) {.travel_us = SIM_NEVER});
	began = attach_with(f, 9 * S, RL_OK);
	assert_in_range(sim_now - began, f->client->timeout_us, 2 * f->client->timeout_us + 2 * MS);
	assert_true(is_held(f));
}

static void a_short_lease_that_attach_cannot_renew_is_reported_at_once(void **state)
{
	fixture *f = begin_handing_over(state);
	char failure[200];

	f->client->timeout_us = 100 * S;
	world_always(ANY, RL_SCRIPT_RENEW, (world_plan) {.travel_us = SIM_NEVER});
	attach_with(f, 4 * S, RL_OK);
	assert_true(rl_lock_remaining(&f->lock, f->client) > 2 * S);
	keep(&f->lock, f->client, 3600 * INT64_C(1000000));
	assert_int_equal(rl_lock_kept_state(&f->lock, f->client), RL_KEPT_AT_RISK);
	assert_true(rl_lock_renewal_failure(&f->lock, failure, sizeof(failure)));
}

static void attach_does_not_return_a_lock_that_its_renewal_finds_lost(void **state)
{
	fixture *f = begin_handing_over(state);

	world_always(ANY, RL_SCRIPT_RENEW, (world_plan) {.reply = "*1\r\n:0\r\n"});
	attach_with(f, 4 * S, RL_NO);
	assert_false(is_held(f));
}

static void an_interrupted_attach_leaves_the_lock_to_its_token(void **state)
{
	fixture *f = begin_handing_over(state);

	world_next(RL_SCRIPT_RENEW, (world_plan) {.travel_us = SIM_NEVER});
	world_signal(rl_lock_remaining(&f->lock, f->client) - 4 * S + 200 * MS, THROWS);
	attach_with(f, 4 * S, RL_INTERRUPTED);
	assert_false(rl_lock_owes_release(&f->lock, f->client));
	assert_holder("worker");
}

#define ON_A_QUORUM(test) {#test "_on_a_quorum", test, begin_quorum, end_kept, NULL}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_lease_is_renewed_at_a_third, begin, end_kept),
		cmocka_unit_test_setup_teardown(without_locks_it_has_no_connections, begin, end_kept),
		cmocka_unit_test_setup_teardown(many_locks_are_renewed_together, begin, end_kept),
		cmocka_unit_test_setup_teardown(the_listener_is_not_called_during_the_grace_time, begin, end_kept),
		cmocka_unit_test_setup_teardown(a_loss_is_told_until_nobody_listens, begin, end_kept),
		cmocka_unit_test_setup_teardown(a_silent_server_is_told_before_the_lease_ends, begin, end_kept),
		cmocka_unit_test_setup_teardown(a_lease_that_ends_during_a_pause_has_expired, begin, end_kept),
		cmocka_unit_test_setup_teardown(a_lease_that_ends_during_an_outage_is_lost, begin, end_kept),
		cmocka_unit_test_setup_teardown(a_dead_connection_does_not_use_up_the_lease, begin, end_kept),
		cmocka_unit_test_setup_teardown(it_ends_with_its_time, begin, end_kept),
		cmocka_unit_test_setup_teardown(a_renewal_behind_the_release_changes_nothing, begin, end_kept),
		cmocka_unit_test_setup_teardown(the_owner_renews_too, begin, end_kept),
		cmocka_unit_test_setup_teardown(a_child_has_no_thread, begin, end_kept),
		cmocka_unit_test_setup_teardown(without_a_thread_nothing_is_kept, begin, end_kept),
		cmocka_unit_test_setup_teardown(a_quorum_is_renewed_while_a_majority_answers, begin_quorum, end_kept),
		cmocka_unit_test_setup_teardown(a_silent_server_costs_no_lease_elsewhere, begin_quorum, end_kept),
		cmocka_unit_test_setup_teardown(a_lock_that_comes_during_a_renewal_is_not_forgotten, begin, end_kept),
		cmocka_unit_test_setup_teardown(a_silent_master_delays_no_other, begin_cluster, end_kept),
		cmocka_unit_test_setup_teardown(a_batch_counts_only_if_the_replicas_have_it, begin_replicated, end_kept),
		cmocka_unit_test_setup_teardown(a_lease_follows_its_slot, begin_cluster, end_kept),
		cmocka_unit_test_setup_teardown(a_lease_follows_a_failover, begin_sentinels, end_kept),
		cmocka_unit_test_setup_teardown(released_locks_do_not_pile_up, begin, end_kept),
		cmocka_unit_test_setup_teardown(a_distant_quorum_node_gets_the_lock_too, begin_quorum, end_kept),
		cmocka_unit_test_setup_teardown(a_lock_that_is_released_during_its_repair_gets_no_copy, begin_quorum, end_kept),
		cmocka_unit_test_setup_teardown(a_cancelled_repair_leaves_the_grant_of_another, begin_quorum, end_kept),
		cmocka_unit_test_setup_teardown(a_lease_without_a_majority_holds_back_no_other, begin_quorum, end_kept),
		cmocka_unit_test_setup_teardown(attach_renews_a_short_lease, begin, end_kept),
		ON_A_QUORUM(attach_renews_a_short_lease),
		cmocka_unit_test_setup_teardown(attach_does_not_renew_other_leases, begin, end_kept),
		cmocka_unit_test_setup_teardown(attach_keeps_its_time_limit_if_the_renewal_gets_no_answer, begin, end_kept),
		ON_A_QUORUM(attach_keeps_its_time_limit_if_the_renewal_gets_no_answer),
		cmocka_unit_test_setup_teardown(a_short_lease_that_attach_cannot_renew_is_reported_at_once, begin, end_kept),
		ON_A_QUORUM(a_short_lease_that_attach_cannot_renew_is_reported_at_once),
		cmocka_unit_test_setup_teardown(attach_does_not_return_a_lock_that_its_renewal_finds_lost, begin, end_kept),
		cmocka_unit_test_setup_teardown(an_interrupted_attach_leaves_the_lock_to_its_token, begin, end_kept),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
