/* What one node of a quorum may cost the others: when it hangs, loads, lags, or gets a repair's messages late. */
#include "fixture.h"

#include "rl_lock_set.h"
#include "rl_quorum.h"
#include "rl_repair.h"
#include "rl_scheduler.h"

enum {
	NODES = 3,
	NAMES = 20
};

static int begin_quorum(void **state)
{
	fixture *f;

	begin_with(state, NODES);
	f = *state;
	return rl_quorum_initialize(f->client, &f->error) != RL_OK;
}

static rl_connection *connection_to(const fixture *f, int node)
{
	return rl_pool_idle(f->process->pool, f->client->nodes[node].endpoint);
}

/* ---- fibers ---- */

static int64_t suspended_us;

static rl_suspension suspend(int64_t id, int descriptor, bool for_writing, int64_t timeout_us)
{
	const int64_t began = sim_now;

	(void) id, (void) descriptor, (void) for_writing;
	world_pass(timeout_us > 0 ? timeout_us : 1);
	suspended_us += sim_now - began;
	return RL_RESUMED;
}

static bool wake(int64_t id)
{
	(void) id;
	return true;
}

static void use_scheduler(fixture *f)
{
	static rl_scheduler scheduler;

	scheduler = (rl_scheduler) {.wait = suspend, .wake = wake};
	f->process->runtime.scheduler = &scheduler;
}

/* For how long an acquire that fails keeps the loop from running. */
static int64_t blocked_by_acquire(fixture *f, int64_t wait_ms)
{
	const int64_t began = sim_now;

	suspended_us = 0;
	assert_int_equal(acquire(f, wait_ms), RL_NO);
	return sim_now - began - suspended_us;
}

/* The holder has nodes 1 and 2, so only the node that hangs could decide a try. */
static void fibers_wait_for_a_hung_node_only_once(void **state)
{
	fixture *f = *state;

	use_scheduler(f);
	world_redis(1, "SET lock holder PX 600000");
	world_always(2, ANY, (world_plan) {.travel_us = SIM_NEVER});
	assert_in_range(blocked_by_acquire(f, 2000), 250 * MS, 1500 * MS);
	for (int i = 0; i < 30; i++) {
		world_sent();
		assert_in_range(blocked_by_acquire(f, 500), 0, 50 * MS);
		assert_in_range(world_count(RL_SCRIPT_QUORUM_ACQUIRE), 2, 40 * NODES);
	}
}

static void answer_slowly(void)
{
	world_plan_nothing();
	world_always(2, ANY, (world_plan) {.answer_us = 30 * MS});
}

static void a_fiber_uses_a_node_that_has_hung(void **state)
{
	fixture *f = *state;

	use_scheduler(f);
	world_redis(1, "SET lock dead PX 600000");
	world_always(2, ANY, (world_plan) {.travel_us = SIM_NEVER});
	world_at(5 * S, answer_slowly);
	assert_int_equal(acquire(f, 20000), RL_OK);
	assert_in_range(sim_now, 5 * S, 9 * S);
}

/* The batched polls of fibers are such calls. */
static void a_call_that_cannot_log_in_does_not_blame_the_node(void **state)
{
	fixture *f = *state;
	rl_endpoint *endpoint = f->client->nodes[2].endpoint;
	int64_t valid_until;
	rl_call call;

	world_close_connections();
	world_pass(1 * S);
	world_always(ANY, ANY, (world_plan) {.answer_us = 10 * MS});
	endpoint->asks_login = true;
	endpoint->user = strdup("worker");
	rl_call_begin(&call, f->client, process_clock(f->process), 0, f->lock.keys.lock, &f->error);
	call.interruptible = false;
	assert_int_equal(f->client->topology->renew(&call, &f->lock.keys, rl_slice_text("nobody"), 1000, &valid_until),
		RL_NO);
	assert_contains(f->process->nodes[2].error.message, "cannot authenticate");
	assert_null(rl_pool_health(f->process->pool, endpoint));
}

/* ---- a node that loads its data ---- */

static void a_loading_node_keeps_its_connection_and_is_left_alone(void **state)
{
	fixture *f = *state;
	const int64_t opened_at = rl_connection_opened_at(connection_to(f, 0));

	world_always(0, ANY, (world_plan) {.reply = "-LOADING Redis is loading the dataset in memory\r\n"});
	world_always(1, ANY, (world_plan) {.answer_us = 1 * MS});
	world_sent();
	for (int i = 0; i < 100; i++) {
		assert_int_equal(acquire(f, 0), RL_OK);
		assert_int_equal(release(f), RL_OK);
	}
	assert_in_range(world_count(RL_SCRIPT_QUORUM_ACQUIRE), 2 * 100 + 1, 2 * 100 + 10);
	assert_non_null(connection_to(f, 0));
	assert_int_equal(rl_connection_opened_at(connection_to(f, 0)), opened_at);
}

/* Its connection is replaced, because the address may lead to another server by then. */
static void a_node_that_has_become_a_replica_is_left_alone(void **state)
{
	fixture *f = *state;

	world_always(0, ANY, (world_plan) {.reply = "-READONLY replica\r\n"});
	world_always(1, ANY, (world_plan) {.answer_us = 1 * MS});
	assert_int_equal(acquire(f, 0), RL_OK);
	assert_int_equal(release(f), RL_OK);
	assert_null(connection_to(f, 0));
	assert_non_null(rl_pool_health(f->process->pool, f->client->nodes[0].endpoint));
}

/* ---- repairs ---- */

static void a_slow_node_gets_its_copy_although_no_connection_lasts(void **state)
{
	fixture *f = *state;

	assert_int_equal(acquire(f, 0), RL_OK);
	world_pass(1 * S);
	world_redis(2, "DEL lock");
	world_always(2, ANY, (world_plan) {.travel_us = 200 * MS, .answer_us = 200 * MS});
	for (int i = 0; i < 2; i++) {
		assert_int_equal(renew(f, 30000), RL_OK);
		world_pass(2 * S);
		rl_pool_clear(f->process->pool);
	}
	assert_non_null(node_lock(&node_all[2]));
	assert_memory_equal(node_lock(&node_all[2])->text, f->lock.token, f->lock.token_length);
	assert_true(node_when_over(&node_all[2], node_lock(&node_all[2])->expires_ms) > sim_now + 20 * S);
}

static void a_renewal_on_lasting_connections_waits_for_no_slow_node(void **state)
{
	fixture *f = *state;

	world_always(2, ANY, (world_plan) {.answer_us = 400 * MS});
	assert_int_equal(acquire(f, 0), RL_OK);
	for (int i = 0; i < 5; i++) {
		int64_t began;

		world_pass(2 * S);
		began = sim_now;
		assert_int_equal(renew(f, 30000), RL_OK);
		assert_in_range(sim_now - began, 0, 5 * MS);
	}
}

static void repair(fixture *f, rl_copies *copies, rl_node_set nodes)
{
	rl_repair_item item = {.copies = copies, .nodes = nodes};
	rl_call call;

	rl_call_begin(&call, f->client, process_clock(f->process), 0, f->lock.keys.lock, &f->error);
	assert_true(rl_repair_claim(copies, call.started));
	rl_repair_run(&call, &item, 1);
}

/* The refusals of other locks make every node a suspect, and the release overtakes the repair. */
static void a_repair_reserves_no_majority(void **state)
{
	fixture *f = *state;
	rl_copies *copies;

	assert_int_equal(acquire(f, 0), RL_OK);
	copies = rl_repair_copies_of(&f->lock, f->client);
	assert_int_equal(release(f), RL_OK);
	world_sent();
	repair(f, copies, 7);
	assert_int_equal(world_count(RL_SCRIPT_RENEW), NODES);
	assert_int_equal(world_count(RL_SCRIPT_QUORUM_COPY), 0);
}

static void a_late_reservation_is_taken_back(void **state)
{
	fixture *f = *state;

	assert_int_equal(acquire(f, 0), RL_OK);
	world_pass(1 * S);
	world_redis(2, "DEL lock");
	world_sent();
	world_next(RL_SCRIPT_QUORUM_COPY, (world_plan) {.travel_us = 1500 * MS});
	repair(f, rl_repair_copies_of(&f->lock, f->client), rl_node_bit(2));
	assert_contains(world_sent(), "| reserve ");
	world_pass(700 * MS);
	assert_string_equal(world_holder(2), "nobody");
}

/* ---- sets ---- */

static rl_lock_set make_set(fixture *f, rl_lock *locks, int count)
{
	for (int i = 0; i < count; i++) {
		const char name = (char) ('a' + i);

		rl_lock_init(&locks[i], f->client->prefix, rl_slice_make(&name, 1), 30000, &f->error);
	}
	return (rl_lock_set) {.count = count, .locks = locks};
}

static void free_set(rl_lock_set *set)
{
	for (int i = 0; i < set->count; i++) {
		rl_lock_free(&set->locks[i]);
	}
}

static void set_key(int node, rl_slice key, const char *value)
{
	const store_text words[] = {{"SET", 3}, {key.data, key.length}, {value, strlen(value)}};

	store_run(&node_all[node].store, words, 3);
}

static void stale_keys_on_one_node_cost_a_set_no_round_trip(void **state)
{
	fixture *f = *state;
	rl_lock locks[NAMES];
	rl_lock_set set = make_set(f, locks, NAMES);
	const int64_t began = sim_now;

	for (int i = 0; i < NAMES; i++) {
		set_key(0, locks[i].keys.lock, "stale");
	}
	world_always(1, ANY, (world_plan) {.travel_us = 60 * MS});
	world_always(2, ANY, (world_plan) {.travel_us = 80 * MS});
	assert_int_equal(rl_lock_set_acquire(&set, f->client, 0, &f->error), RL_OK);
	assert_took(began, 2 * 80 * MS);
	free_set(&set);
}

static void a_probe_does_not_wait_again_for_a_hung_node(void **state)
{
	fixture *f = *state;
	rl_lock locks[NAMES];
	rl_lock_set set = make_set(f, locks, 3);
	int64_t began;

	set_key(1, locks[1].keys.lock, "holder");
	world_always(2, ANY, (world_plan) {.travel_us = SIM_NEVER});
	assert_int_equal(rl_lock_set_acquire(&set, f->client, 0, &f->error), RL_NO);
	began = sim_now;
	assert_int_equal(rl_lock_set_acquire(&set, f->client, 0, &f->error), RL_NO);
	assert_in_range(sim_now - began, 0, 900 * MS);
	free_set(&set);
}

/* The set needs five round trips: two grants, two raises and the renewal of the aged leases. */
static void a_free_set_succeeds_if_each_answer_is_in_time(void **state)
{
	fixture *f = *state;
	rl_lock locks[NAMES];
	rl_lock_set set = make_set(f, locks, NAMES);
	const int64_t began = sim_now;

	for (int i = 0; i < NAMES; i++) {
		set_key(0, locks[i].keys.fence, "1790003600000000");
	}
	world_always(1, ANY, (world_plan) {.travel_us = 950 * MS});
	world_always(2, ANY, (world_plan) {.travel_us = 960 * MS});
	assert_int_equal(rl_lock_set_acquire(&set, f->client, 0, &f->error), RL_OK);
	assert_in_range(sim_now - began, 5 * 950 * MS, 6 * S);
	free_set(&set);
}

/* The last try ends after the wait. Two grants, two raises and the renewal follow it. */
static void a_set_succeeds_if_it_gets_a_held_name_with_the_last_try(void **state)
{
	fixture *f = *state;
	rl_lock locks[NAMES];
	rl_lock_set set = make_set(f, locks, NAMES);
	const int64_t began = sim_now;

	for (int i = 0; i < NAMES; i++) {
		set_key(0, locks[i].keys.fence, "1790003600000000");
	}
	for (int node = 0; node < NODES; node++) {
		const rl_slice key = locks[1].keys.lock;
		const store_text words[] = {{"SET", 3}, {key.data, key.length}, {"holder", 6}, {"PX", 2}, {"2000", 4}};

		store_run(&node_all[node].store, words, 5);
	}
	world_always(1, ANY, (world_plan) {.travel_us = 950 * MS});
	world_always(2, ANY, (world_plan) {.travel_us = 960 * MS});
	assert_int_equal(rl_lock_set_acquire(&set, f->client, 3000, &f->error), RL_OK);
	assert_in_range(sim_now - began, 9 * S, 11 * S);
	free_set(&set);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin_quorum, end)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(fibers_wait_for_a_hung_node_only_once),
		TEST(a_fiber_uses_a_node_that_has_hung),
		TEST(a_call_that_cannot_log_in_does_not_blame_the_node),
		TEST(a_loading_node_keeps_its_connection_and_is_left_alone),
		TEST(a_node_that_has_become_a_replica_is_left_alone),
		TEST(a_slow_node_gets_its_copy_although_no_connection_lasts),
		TEST(a_renewal_on_lasting_connections_waits_for_no_slow_node),
		TEST(a_repair_reserves_no_majority),
		TEST(a_late_reservation_is_taken_back),
		TEST(stale_keys_on_one_node_cost_a_set_no_round_trip),
		TEST(a_probe_does_not_wait_again_for_a_hung_node),
		TEST(a_free_set_succeeds_if_each_answer_is_in_time),
		TEST(a_set_succeeds_if_it_gets_a_held_name_with_the_last_try),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
