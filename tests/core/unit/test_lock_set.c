/* Several locks at once: their round trips, and what happens when a batch fails. */
#include "fixture.h"

#include "rl_lock_set.h"
#include "rl_quorum.h"

enum { LOCKS = 5 };

static rl_lock_set begin_set(fixture *f, rl_lock *locks)
{
	rl_lock_set set = {.count = LOCKS, .locks = locks};

	for (int i = 0; i < LOCKS; i++) {
		char name[2] = {(char) ('a' + i), '\0'};

		assert_int_equal(rl_lock_init(&locks[i], f->client->prefix, rl_slice_text(name), 30000, &f->error), RL_OK);
	}
	assert_true(rl_lock_set_sort(&set));
	assert_int_equal(rl_lock_set_acquire(&set, f->client, 0, &f->error), RL_OK);
	return set;
}

static void end_set(fixture *f, rl_lock_set *set)
{
	for (int i = 0; i < LOCKS; i++) {
		rl_lock_abandon(&set->locks[i], f->client);
		rl_lock_free(&set->locks[i]);
	}
}

/* As a server that is stopped: what was sent is run when it continues. */
static void a_release_takes_no_longer_than_that_of_one_lock(void **state)
{
	fixture *f = *state;
	rl_lock locks[LOCKS], again[LOCKS];
	rl_lock_set set = begin_set(f, locks);
	int64_t began = sim_now;

	world_always(0, ANY, (world_plan) {.travel_us = 10 * S});
	assert_int_equal(rl_lock_set_release(&set, f->client, &f->error), RL_UNCERTAIN);
	assert_took(began, 2 * S);
	assert_int_equal(rl_lock_set_remaining(&set, f->client), 0);
	world_plan_nothing();
	/* All of them are free then, although nobody has waited for most. */
	world_pass(13 * S);
	set = begin_set(f, again);
	end_set(f, &set);
	set.locks = locks;
	end_set(f, &set);
}

static void assert_all_free(fixture *f)
{
	rl_lock locks[LOCKS];
	rl_lock_set set = begin_set(f, locks);

	end_set(f, &set);
}

static void count_round_trips(fixture *f, int to_acquire)
{
	rl_lock locks[LOCKS];
	rl_lock_set set = begin_set(f, locks);
	int64_t began = sim_now;

	world_always(ANY, ANY, (world_plan) {.travel_us = 100 * MS});
	assert_int_equal(rl_lock_set_renew(&set, f->client, 60000, &f->error), RL_OK);
	assert_took(began, 100 * MS);
	assert_true(rl_lock_set_remaining(&set, f->client) > 59 * S);
	began = sim_now;
	assert_int_equal(rl_lock_set_release(&set, f->client, &f->error), RL_OK);
	assert_took(began, 100 * MS);
	began = sim_now;
	assert_int_equal(rl_lock_set_acquire(&set, f->client, 0, &f->error), RL_OK);
	assert_took(began, to_acquire * 100 * MS);
	end_set(f, &set);
}

static void round_trips_on_one_server(void **state)
{
	count_round_trips(*state, 2);
}

static int begin_cluster(void **state)
{
	return begin_in(state, world_begin_cluster(1));
}

static void round_trips_on_a_cluster_with_replicas(void **state)
{
	sim_profile.sharded = true;
	count_round_trips(*state, 2);
}

static int begin_quorum(void **state)
{
	return begin_with(state, 3);
}

static void round_trips_on_a_quorum_with_a_silent_node(void **state)
{
	fixture *f = *state;

	assert_int_equal(rl_quorum_initialize(f->client, &f->error), RL_OK);
	world_stop(2, true);
	count_round_trips(f, 2);
}

static void a_minority_renews_nothing(void **state)
{
	fixture *f = *state;
	rl_lock locks[LOCKS];
	rl_lock_set set;

	assert_int_equal(rl_quorum_initialize(f->client, &f->error), RL_OK);
	set = begin_set(f, locks);
	world_stop(1, false);
	world_stop(2, true);
	assert_int_equal(rl_lock_set_renew(&set, f->client, 60000, &f->error), RL_QUORUM);
	for (int i = 0; i < LOCKS; i++) {
		assert_true(rl_lock_remaining(&locks[i], f->client) < 30 * S);
	}
	end_set(f, &set);
}

static int begin_even_quorum(void **state)
{
	return begin_with(state, 4);
}

static void a_renewal_counts_on_the_lease_that_a_majority_has(void **state)
{
	fixture *f = *state;
	rl_lock locks[LOCKS];
	rl_lock_set set;

	assert_int_equal(rl_quorum_initialize(f->client, &f->error), RL_OK);
	set = begin_set(f, locks);
	world_pass(10 * S);
	/* Two of four nodes have longer leases, so every majority includes one of them. */
	for (int i = 0; i < LOCKS; i++) {
		const store_text key = {locks[i].keys.lock.data, locks[i].keys.lock.length};

		store_find(&node_all[0].store, key)->expires_ms += 60000;
		store_find(&node_all[1].store, key)->expires_ms += 60000;
	}
	assert_int_equal(rl_lock_set_renew(&set, f->client, 30000, &f->error), RL_OK);
	for (int i = 0; i < LOCKS; i++) {
		assert_in_range(rl_lock_remaining(&locks[i], f->client), 29 * S, 30 * S);
	}
	end_set(f, &set);
}

static void an_unreplicated_renewal_extends_nothing(void **state)
{
	fixture *f = *state;
	rl_lock locks[LOCKS];
	rl_lock_set set = begin_set(f, locks);

	world_stop(2, false);
	assert_int_equal(rl_lock_set_renew(&set, f->client, 60000, &f->error), RL_SERVER);
	assert_string_equal(f->error.code, "NOREPLICAS");
	for (int i = 0; i < LOCKS; i++) {
		assert_true(rl_lock_remaining(&locks[i], f->client) < 30 * S);
	}
	end_set(f, &set);
}

static void a_renewal_takes_no_longer_than_that_of_one_lock(void **state)
{
	fixture *f = *state;
	rl_lock locks[LOCKS];
	rl_lock_set set = begin_set(f, locks);
	int64_t began = sim_now;

	world_always(0, ANY, (world_plan) {.travel_us = 10 * S});
	assert_int_equal(rl_lock_set_renew(&set, f->client, 60000, &f->error), RL_UNCERTAIN);
	assert_took(began, 2 * S);
	end_set(f, &set);
}

/* Every batch is refused. Each single answer comes in time, but there is no time for all of them. */
static void slow_answers_take_no_longer_either(void **state)
{
	static const char refusals[] = "-BUSY\r\n-BUSY\r\n-BUSY\r\n-BUSY\r\n-BUSY\r\n";
	fixture *f = *state;
	rl_lock locks[LOCKS];
	rl_lock_set set = begin_set(f, locks);

	for (int releasing = 0; releasing <= 1; releasing++) {
		const int script = releasing ? RL_SCRIPT_RELEASE : RL_SCRIPT_RENEW;
		const int64_t began = sim_now;

		world_plan_nothing();
		for (size_t done = 0; done < 3; done++) {
			world_next(script, (world_plan) {.reply = refusals + done * strlen("-BUSY\r\n")});
			world_next(script, (world_plan) {.answer_us = 900 * MS});
		}
		assert_int_equal(releasing ? rl_lock_set_release(&set, f->client, &f->error)
			: rl_lock_set_renew(&set, f->client, 60000, &f->error), RL_UNCERTAIN);
		assert_took(began, 2 * S);
		world_pass(3 * S);
	}
	end_set(f, &set);
}

/* The fence on the lock's master, which every grant raises. */
static int64_t stored_fence(const rl_lock *lock)
{
	const store_text name = {lock->keys.fence.data, lock->keys.fence.length};
	const store_key *key = store_find(&node_all[cluster_shard(name)].store, name);
	char text[32];

	assert_non_null(key);
	snprintf(text, sizeof(text), "%.*s", (int) key->text_length, key->text);
	return strtoll(text, NULL, 10);
}

static rl_lock_set name_set(fixture *f, rl_lock *locks)
{
	/* The second name is the one that world_redis() knows. */
	for (int i = 0; i < LOCKS; i++) {
		rl_lock_init(&locks[i], f->client->prefix, rl_slice_make(&"mnopq"[i], 1), 30000, &f->error);
	}
	return (rl_lock_set) {.count = LOCKS, .locks = locks};
}

/* A slow node answers the raise with the larger fence that it had granted. Such an answer confirms no smaller one. */
static void a_majority_stores_exactly_the_fence_of_each_name(void **state)
{
	fixture *f = *state;
	rl_lock locks[LOCKS];
	rl_lock_set set = name_set(f, locks);
	char fence[24];
	int storing = 0;

	assert_int_equal(rl_quorum_initialize(f->client, &f->error), RL_OK);
	world_redis(0, "SET fence 1790003600000000");
	world_redis(2, "SET fence 1790007200000000");
	world_always(1, RL_SCRIPT_RAISE, (world_plan) {.travel_us = 300 * MS});
	world_always(2, RL_SCRIPT_QUORUM_ACQUIRE, (world_plan) {.travel_us = 10 * MS});
	assert_int_equal(rl_lock_set_acquire(&set, f->client, 0, &f->error), RL_OK);
	assert_true(world_count(RL_SCRIPT_RAISE) > 0);
	snprintf(fence, sizeof(fence), "%lld", (long long) locks[1].fence);
	for (int i = 0; i < 3; i++) {
		storing += memcmp(store_find(&node_all[i].store, process_fence_key())->text, fence, strlen(fence)) == 0;
	}
	assert_int_equal(storing, 2);
	end_set(f, &set);
}

static void a_blocked_set_leaves_later_names_alone(void **state)
{
	fixture *f = *state;
	rl_lock locks[LOCKS];
	rl_lock_set set;

	sim_profile.sharded = sim_profile.cluster && sim_profile.sentinels == 0;
	set = begin_set(f, locks);
	for (int held = 0; held < LOCKS - 1; held++) {
		const int64_t fence = locks[held + 1].fence;

		rl_lock_forget(&locks[held]);
		assert_int_equal(rl_lock_set_release(&set, f->client, &f->error), RL_NO);
		assert_int_equal(rl_lock_set_acquire(&set, f->client, 0, &f->error), RL_NO);
		assert_int_equal(rl_lock_set_acquire(&set, f->client, 1000, &f->error), RL_NO);
		assert_int_equal(stored_fence(&locks[held + 1]), fence);
		world_pass(31 * S);
		assert_int_equal(rl_lock_set_acquire(&set, f->client, 0, &f->error), RL_OK);
	}
	end_set(f, &set);
}

static int begin_sentinels(void **state)
{
	return begin_in(state, world_begin_sentinels(0));
}

/* The probes behind the first acquire write nothing, and must not cancel its WAIT. */
static void the_first_name_waits_for_replicas(void **state)
{
	fixture *f = *state;
	rl_lock locks[LOCKS];
	rl_lock_set set = begin_set(f, locks);
	const int64_t fence = locks[1].fence;

	assert_int_equal(rl_lock_set_release(&set, f->client, &f->error), RL_OK);
	world_stop(2, false);
	assert_int_equal(rl_lock_set_acquire(&set, f->client, 0, &f->error), RL_SERVER);
	assert_string_equal(f->error.code, "NOREPLICAS");
	assert_int_equal(stored_fence(&locks[1]), fence);
	end_set(f, &set);
}

static void take_second_name(void)
{
	world_redis(0, "SET lock another PX 5000");
}

static void a_name_taken_after_its_probe_frees_the_later_ones(void **state)
{
	fixture *f = *state;
	rl_lock locks[LOCKS];
	rl_lock_set set = {.count = LOCKS, .locks = locks}, later = {.count = LOCKS - 2, .locks = &locks[2]};

	for (int i = 0; i < LOCKS; i++) {
		rl_lock_init(&locks[i], f->client->prefix, rl_slice_make(&"mnopq"[i], 1), 30000, &f->error);
	}
	world_always(0, RL_SCRIPT_ACQUIRE, (world_plan) {.travel_us = 100 * MS});
	world_at(150 * MS, take_second_name);
	assert_int_equal(rl_lock_set_acquire(&set, f->client, 0, &f->error), RL_NO);
	assert_int_equal(world_count(RL_SCRIPT_RELEASE), LOCKS - 1);
	assert_int_equal(rl_lock_set_acquire(&later, f->client, 0, &f->error), RL_OK);
	end_set(f, &set);
}

static void an_acquire_takes_no_longer_than_that_of_one_lock(void **state)
{
	fixture *f = *state;
	rl_lock locks[LOCKS];
	rl_lock_set set = begin_set(f, locks);

	assert_int_equal(rl_lock_set_release(&set, f->client, &f->error), RL_OK);
	for (int first_answered = 0; first_answered <= 1; first_answered++) {
		const int64_t began = sim_now;

		if (first_answered) {
			world_next(RL_SCRIPT_ACQUIRE, (world_plan) {0});
		}
		world_always(0, ANY, (world_plan) {.answer_us = 10 * S});
		assert_int_equal(rl_lock_set_acquire(&set, f->client, 0, &f->error), RL_UNCERTAIN);
		assert_took(began, 2 * S);
		world_plan_nothing();
		world_pass(60 * S);
	}
	end_set(f, &set);
}

static void a_failed_batch_is_repeated(void **state)
{
	const world_plan faults[] = {{.fate = BROKEN}, {.fate = LOST}, {.fate = UNANSWERED}, {.travel_us = 3 * S}};
	fixture *f = *state;
	rl_lock locks[LOCKS];
	rl_lock_set set = begin_set(f, locks);

	for (size_t i = 0; i < sizeof(faults) / sizeof(faults[0]); i++) {
		world_next(RL_SCRIPT_RENEW, faults[i]);
		assert_int_equal(rl_lock_set_renew(&set, f->client, 30000, &f->error), RL_OK);
		world_next(RL_SCRIPT_RELEASE, faults[i]);
		assert_int_equal(rl_lock_set_release(&set, f->client, &f->error), RL_OK);
		world_next(RL_SCRIPT_ACQUIRE, (world_plan) {0});
		world_next(RL_SCRIPT_ACQUIRE, faults[i]);
		assert_int_equal(rl_lock_set_acquire(&set, f->client, 0, &f->error), RL_OK);
		world_sent();
	}
	/* The last batch arrives after this release, and must undo itself. */
	assert_int_equal(rl_lock_set_release(&set, f->client, &f->error), RL_OK);
	world_pass(5 * S);
	assert_all_free(f);
	end_set(f, &set);
}

static void an_interrupted_batch_holds_nothing(void **state)
{
	fixture *f = *state;
	rl_lock locks[LOCKS];
	rl_lock_set set = begin_set(f, locks);

	assert_int_equal(rl_lock_set_release(&set, f->client, &f->error), RL_OK);
	world_always(0, RL_SCRIPT_ACQUIRE, (world_plan) {.travel_us = 200 * MS});
	world_signal(300 * MS, THROWS);
	assert_int_equal(rl_lock_set_acquire(&set, f->client, 0, &f->error), RL_INTERRUPTED);
	world_plan_nothing();
	world_pass(1 * S);
	assert_all_free(f);
	end_set(f, &set);
}

static void a_child_forked_during_a_batch_holds_nothing(void **state)
{
	fixture *f = *state;
	rl_lock locks[LOCKS];
	rl_lock_set set = begin_set(f, locks);

	world_next(RL_SCRIPT_RENEW, (world_plan) {.travel_us = 200 * MS});
	world_signal(100 * MS, FORKS);
	assert_int_equal(rl_lock_set_renew(&set, f->client, 60000, &f->error), RL_NO);
	world_sent();
	assert_int_equal(rl_lock_set_release(&set, f->client, &f->error), RL_NO);
	assert_sent("");
	end_set(f, &set);
}

static void a_failed_refresh_is_retried_within_the_wait(void **state)
{
	fixture *f = *state;
	rl_lock locks[LOCKS];
	rl_lock_set set = begin_set(f, locks);

	/* Somebody else holds the last name for another 5 s. */
	rl_lock_forget(&locks[LOCKS - 1]);
	assert_int_equal(rl_lock_set_release(&set, f->client, &f->error), RL_NO);
	world_pass(25 * S);
	world_next(RL_SCRIPT_RENEW, (world_plan) {.travel_us = SIM_NEVER});
	world_next(RL_SCRIPT_RENEW, (world_plan) {.travel_us = SIM_NEVER});
	assert_int_equal(rl_lock_set_acquire(&set, f->client, 30000, &f->error), RL_OK);
	assert_true(rl_lock_set_remaining(&set, f->client) > 29 * S);
	end_set(f, &set);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_release_takes_no_longer_than_that_of_one_lock),
		TEST(a_renewal_takes_no_longer_than_that_of_one_lock),
		TEST(slow_answers_take_no_longer_either),
		TEST(an_acquire_takes_no_longer_than_that_of_one_lock),
		TEST(a_name_taken_after_its_probe_frees_the_later_ones),
		TEST(a_blocked_set_leaves_later_names_alone),
		{"a_blocked_set_on_a_cluster", a_blocked_set_leaves_later_names_alone, begin_cluster, end, NULL},
		{"a_blocked_set_behind_sentinels", a_blocked_set_leaves_later_names_alone, begin_sentinels, end, NULL},
		cmocka_unit_test_setup_teardown(the_first_name_waits_for_replicas, begin_cluster, end),
		TEST(round_trips_on_one_server),
		TEST(a_failed_refresh_is_retried_within_the_wait),
		TEST(a_failed_batch_is_repeated),
		TEST(an_interrupted_batch_holds_nothing),
		TEST(a_child_forked_during_a_batch_holds_nothing),
		cmocka_unit_test_setup_teardown(round_trips_on_a_cluster_with_replicas, begin_cluster, end),
		cmocka_unit_test_setup_teardown(an_unreplicated_renewal_extends_nothing, begin_cluster, end),
		cmocka_unit_test_setup_teardown(round_trips_on_a_quorum_with_a_silent_node, begin_quorum, end),
		cmocka_unit_test_setup_teardown(a_majority_stores_exactly_the_fence_of_each_name, begin_quorum, end),
		cmocka_unit_test_setup_teardown(a_minority_renews_nothing, begin_quorum, end),
		{"half_of_the_nodes_renew_nothing", a_minority_renews_nothing, begin_even_quorum, end, NULL},
		cmocka_unit_test_setup_teardown(a_renewal_counts_on_the_lease_that_a_majority_has, begin_even_quorum, end),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
