/* Permits on one server, where answers are lost or come late. tests/core/sim --mode=permits has all the rest. */
#include "fixture.h"

/* There, failures are tried again for longer: another server may be the master in a moment. */
static int begin_behind_sentinels(void **state)
{
	return begin_in(state, world_begin_sentinels(0));
}

/* The lock is a semaphore with three permits. Somebody has two of them, and hands them on by this token. */
static const char *hand_on(fixture *f)
{
	static char token[RL_TOKEN_LENGTH + 1];

	assert_true(rl_keys_set_permits(&f->lock.keys, 2, 3));
	assert_int_equal(acquire(f, 0), RL_OK);
	memcpy(token, f->lock.token, RL_TOKEN_LENGTH);
	rl_lock_forget(&f->lock);
	return token;
}

static void taking_over_is_repeated_as_often_as_it_takes(void **state)
{
	fixture *f = *state;
	const char *token = hand_on(f);

	f->client->timeout_us = 60 * S;
	world_sent();
	/* More sends than a lock remembers. */
	for (int i = 0; i < 2 * RL_MAX_UNANSWERED; i++) {
		world_next(RL_SCRIPT_PERMIT_ACQUIRE, (world_plan) {.fate = BROKEN});
	}
	assert_int_equal(attach(f, token), RL_OK);
	assert_in_range(world_count(RL_SCRIPT_PERMIT_ACQUIRE), 2 * RL_MAX_UNANSWERED + 1, 2 * RL_MAX_UNANSWERED + 1);
	assert_int_equal(release(f), RL_OK);
	assert_holder("nobody");
}

static void a_smaller_limit_takes_nothing_from_who_takes_over(void **state)
{
	fixture *f = *state;
	const char *token = hand_on(f);

	f->lock.keys.limit = 1;
	assert_int_equal(attach(f, token), RL_OK);
	assert_int_equal(release(f), RL_OK);
}

static void a_fence_that_is_no_number_leaves_nothing_locked(void **state)
{
	fixture *f = *state;

	assert_true(rl_keys_set_permits(&f->lock.keys, 1, 3));
	world_redis(0, "SET fence something");
	assert_int_equal(acquire(f, 0), RL_SERVER);
	assert_holder("nobody");
}

static void the_lease_of_a_repeated_turn_counts_from_the_repeat(void **state)
{
	fixture *f = *state;
	int64_t left_ms;

	assert_int_equal(acquire(f, 0), RL_OK);
	for (int shared = 1; shared >= 0; shared--) {
		world_next(RL_SCRIPT_PERMIT_TURN, (world_plan) {.fate = UNANSWERED});
		assert_int_equal(rl_lock_turn(&f->lock, f->client, shared, &f->error), RL_OK);
		left_ms = world_redis(0, "PTTL lock").integer;
		assert_in_range(rl_lock_remaining(&f->lock, f->client), 1, left_ms * MS);
	}
}

static void a_turn_that_was_interrupted_can_be_given_back(void **state)
{
	fixture *f = *state;

	assert_int_equal(acquire(f, 0), RL_OK);
	world_next(RL_SCRIPT_PERMIT_TURN, (world_plan) {.answer_us = 500 * MS});
	world_signal(100 * MS, THROWS);
	assert_int_equal(rl_lock_turn(&f->lock, f->client, true, &f->error), RL_INTERRUPTED);
	assert_int_equal(release(f), RL_OK);
	assert_holder("nobody");
}

/* The failed attach leaves the object counting as a reader, with the token of its earlier lock. */
static void a_release_after_a_failed_attach_spares_the_successor(void **state)
{
	fixture *f = *state;
	const rl_slice token = rl_slice_text("web");
	rl_lock next;

	assert_int_equal(acquire_chosen(f, 0, "web"), RL_OK);
	world_pass(31 * S);
	world_always(ANY, RL_SCRIPT_PERMIT_ACQUIRE, (world_plan) {.fate = BROKEN});
	assert_int_equal(attach(f, "another"), RL_UNCERTAIN);
	world_plan_nothing();
	rl_lock_init(&next, f->client->prefix, rl_slice_text("n"), 30000, &f->error);
	assert_int_equal(rl_lock_acquire(&next, f->client, 0, &token, &f->error), RL_OK);
	assert_int_equal(release(f), RL_NO);
	assert_int_equal(rl_lock_release(&next, f->client, &f->error), RL_OK);
	rl_lock_free(&next);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(taking_over_is_repeated_as_often_as_it_takes, begin_behind_sentinels, end),
		TEST(a_smaller_limit_takes_nothing_from_who_takes_over),
		TEST(a_fence_that_is_no_number_leaves_nothing_locked),
		TEST(the_lease_of_a_repeated_turn_counts_from_the_repeat),
		TEST(a_turn_that_was_interrupted_can_be_given_back),
		TEST(a_release_after_a_failed_attach_spares_the_successor),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
