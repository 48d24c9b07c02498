/* A minimum hold ends at the same moment, whichever release sends it and however late that happens. */
#include "fixture.h"

#include "rl_lock_set.h"
#include "rl_quorum.h"

enum {
	HOLD_MS = 20000,
	LOCKS = 3
};

static int begin_quorum(void **state)
{
	fixture *f;

	begin_with(state, 3);
	f = *state;
	return rl_quorum_initialize(f->client, &f->error) == RL_OK ? 0 : -1;
}

/* Acquires the lock, asks for the hold two seconds later, and returns when it began to acquire. */
static int64_t acquire_and_hold(fixture *f)
{
	const int64_t began = sim_now;

	assert_int_equal(acquire(f, 0), RL_OK);
	world_pass(2 * S);
	rl_lock_set_min_hold(&f->lock, 1, HOLD_MS);
	return began;
}

static void refuse_scripts(void)
{
	world_always(ANY, ANY, (world_plan) {.reply = "-NOPERM this user may not run scripts\r\n"});
}

static void assert_hold_counts_from(const fixture *f, int64_t began)
{
	world_pass(1 * S);
	for (int i = 0; i == 0 || i < f->client->node_count; i++) {
		const int64_t ends_after_ms = (sim_now - began) / MS + world_redis(i, "PTTL lock").integer;

		assert_in_range(ends_after_ms, HOLD_MS - 2, HOLD_MS + 20);
	}
}

static void in_a_repeated_release(void **state)
{
	fixture *f = *state;
	const int64_t began = acquire_and_hold(f);

	refuse_scripts();
	assert_int_not_equal(release(f), RL_OK);
	world_plan_nothing();
	world_pass(5 * S);
	assert_int_equal(release(f), RL_OK);
	assert_hold_counts_from(f, began);
}

static void in_an_unconfirmed_release(void **state)
{
	fixture *f = *state;
	const int64_t began = acquire_and_hold(f);

	world_pass(5 * S);
	assert_true(rl_lock_release_unconfirmed(&f->lock, f->client));
	assert_hold_counts_from(f, began);
}

static void in_an_automatic_release(void **state)
{
	fixture *f = *state;
	const int64_t began = acquire_and_hold(f);

	world_pass(5 * S);
	rl_lock_abandon(&f->lock, f->client);
	assert_hold_counts_from(f, began);
}

static void in_the_release_before_the_next_acquire(void **state)
{
	fixture *f = *state;
	const int64_t began = acquire_and_hold(f);

	world_pass(5 * S);
	/* As at the end of synchronized(), when the release has failed. */
	f->lock.valid_until = 0;
	assert_int_equal(acquire(f, 0), RL_NO);
	assert_hold_counts_from(f, began);
}

static void in_the_repeated_release_of_a_set(void **state)
{
	static const char *const names[LOCKS] = {"m", "n", "o"};
	fixture *f = *state;
	rl_lock locks[LOCKS];
	rl_lock_set set = {.count = LOCKS, .locks = locks};
	const int64_t began = sim_now;

	for (int i = 0; i < LOCKS; i++) {
		assert_int_equal(rl_lock_init(&locks[i], f->client->prefix, rl_slice_text(names[i]), 30000, &f->error), RL_OK);
	}
	assert_int_equal(rl_lock_set_acquire(&set, f->client, 0, &f->error), RL_OK);
	world_pass(2 * S);
	rl_lock_set_min_hold(locks, LOCKS, HOLD_MS);
	refuse_scripts();
	assert_int_not_equal(rl_lock_set_release(&set, f->client, &f->error), RL_OK);
	world_plan_nothing();
	world_pass(5 * S);
	assert_int_equal(rl_lock_set_release(&set, f->client, &f->error), RL_OK);
	assert_hold_counts_from(f, began);
	for (int i = 0; i < LOCKS; i++) {
		rl_lock_free(&locks[i]);
	}
}

static void a_hold_that_is_over_frees_the_lock(void **state)
{
	fixture *f = *state;

	acquire_and_hold(f);
	world_pass(HOLD_MS * MS);
	assert_true(rl_lock_release_unconfirmed(&f->lock, f->client));
	world_pass(1 * S);
	assert_int_equal(acquire(f, 0), RL_OK);
}

#define ON_BOTH(test) \
 cmocka_unit_test_setup_teardown(test, begin, end), \
 { \
#  test "_on_a_quorum", test, begin_quorum, end, NULL \
 }

int main(void)
{
	const struct CMUnitTest tests[] = {
		ON_BOTH(in_a_repeated_release),
		ON_BOTH(in_an_unconfirmed_release),
		ON_BOTH(in_an_automatic_release),
		ON_BOTH(in_the_release_before_the_next_acquire),
		ON_BOTH(in_the_repeated_release_of_a_set),
		ON_BOTH(a_hold_that_is_over_frees_the_lock),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
