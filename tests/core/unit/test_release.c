/* Giving a lock back: at once, after lost answers, by token, by force, and without waiting for the answer. */
#include "fixture.h"

static void it_is_one_round_trip(void **state)
{
	fixture *f = *state;
	int64_t began;

	assert_int_equal(release(f), RL_NO);
	assert_int_equal(acquire(f, 0), RL_OK);
	began = sim_now;
	world_next(ANY, (world_plan) {.travel_us = 3 * MS, .answer_us = 4 * MS});
	assert_int_equal(release(f), RL_OK);
	assert_took(began, 7 * MS);
	assert_holder("nobody");
	assert_null(f->lock.token);
	/* The fence stays: of the last acquisition. */
	assert_true(f->lock.fence > 0);
	assert_int_equal(release(f), RL_NO);
	/* A random token is never used twice, so there is no fence to compare; of a chosen one there is. */
	assert_int_equal(acquire_chosen(f, 0, "worker"), RL_OK);
	assert_int_equal(release(f), RL_OK);
	assert_sent("1 acquire lock fence | A 30000\n1 release lock fence wake wait | A\n"
		"1 acquire lock fence | worker 30000\n1 release lock fence wake wait | worker fence\n");
}

/* The server's clock decides, as long as it was not said to be over. */
static void a_lock_whose_lease_is_over_by_our_clock_is_still_given_back(void **state)
{
	fixture *f = *state;

	assert_int_equal(acquire(f, 0), RL_OK);
	world_pass(29800 * MS);
	assert_false(is_held(f));
	assert_int_equal(release(f), RL_OK);
	assert_holder("nobody");
}

/* ----------------------------------------------------------------------------------------------------- lost answers */

/* Run or not: the second answer, the fence and the lease tell. */
static void a_lost_answer(void **state)
{
	static const struct {
		world_plan first;
		const char *meanwhile;
		int64_t held_us;
		rl_status status;
	} cases[] = {
		/* Nobody came after us: the fence still stands at ours. */
		{{.fate = UNANSWERED}, NULL, 0, RL_OK},
		{{.fate = UNANSWERED, .travel_us = SIM_NEVER}, NULL, 0, RL_OK},
		{{.fate = LOST}, NULL, 0, RL_OK},
		/* Somebody came after us, or nobody can know. */
		{{.fate = UNANSWERED}, NULL, 29 * S, RL_UNCERTAIN},   /* our lease may have ended by itself */
		{{.fate = UNANSWERED}, "SET fence 1790000999999999", 0, RL_UNCERTAIN},
		{{.fate = UNANSWERED}, NULL, 29 * S, RL_UNCERTAIN},
		{{.fate = UNANSWERED}, "DEL fence", 0, RL_UNCERTAIN}
	};
	fixture *f = *state;

	for (int i = 0; i < COUNT(cases); i++) {
		assert_int_equal(i % 2 == 0 ? acquire(f, 0) : acquire_chosen(f, 0, "worker"), RL_OK);
		world_pass(cases[i].held_us);
		if (cases[i].meanwhile != NULL) {
			world_redis(0, cases[i].meanwhile);
		}
		world_next(ANY, cases[i].first);
		assert_int_equal(release(f), cases[i].status);
		assert_false(is_held(f));
		assert_null(f->lock.token);
		assert_holder("nobody");
		world_redis(0, "DEL fence");
	}
}

static void without_any_answer_nobody_may_rely_on_the_lock(void **state)
{
	fixture *f = *state;
	int64_t began;

	assert_int_equal(acquire(f, 0), RL_OK);
	began = sim_now;
	world_always(0, ANY, (world_plan) {.fate = UNANSWERED, .travel_us = SIM_NEVER});
	assert_int_equal(release(f), RL_UNCERTAIN);
	assert_took(began, 2 * S);
	assert_false(is_held(f));
	assert_int_equal(renew(f, 1000), RL_NO);
	/* The token is kept, to try again. */
	assert_true(rl_lock_owes_release(&f->lock, f->client));
	world_plan_nothing();
	assert_int_equal(release(f), RL_OK);
	assert_holder("nobody");
}

/* Nothing was sent, or Redis refused: it is still ours. */
static void a_release_that_was_not_run_leaves_the_lease_as_it_is(void **state)
{
	fixture *f = *state;

	assert_int_equal(acquire(f, 0), RL_OK);
	world_next(ANY, (world_plan) {.reply = "-NOPERM this user has no permissions\r\n"});
	assert_int_equal(release(f), RL_SERVER);
	assert_string_equal(f->error.code, "NOPERM");
	assert_true(is_held(f));
	world_close_connections();
	world_stop(0, true);
	world_signal(50 * MS, THROWS);
	assert_int_equal(release(f), RL_INTERRUPTED);
	assert_true(is_held(f));
	assert_int_equal(release(f), RL_CONNECTION);
	assert_true(is_held(f));
	world_start(0);
	assert_int_equal(release(f), RL_OK);
}

/* The release was sent, and may have run: whoever is told that the lock is held would be told wrongly. */
static void an_answer_that_is_none_means_that_nobody_may_rely_on_the_lock(void **state)
{
	static const char *const wrong[] = {"+OK\r\n", "*0\r\n", "*1\r\n:2\r\n", "*1\r\n$1\r\nx\r\n", "HTTP/1.1 400\r\n",
		"$-1\r\n"};
	fixture *f = *state;

	for (int i = 0; i < COUNT(wrong); i++) {
		assert_int_equal(acquire(f, 0), RL_OK);
		world_next(ANY, (world_plan) {.reply = wrong[i]});
		assert_int_equal(release(f), RL_SERVER);
		assert_false(is_held(f));
		assert_int_equal(release(f), RL_OK);
	}
}

static void a_release_that_was_interrupted_is_run_all_the_same(void **state)
{
	fixture *f = *state;

	assert_int_equal(acquire(f, 0), RL_OK);
	world_next(ANY, (world_plan) {.travel_us = 200 * MS});
	world_signal(50 * MS, THROWS);
	assert_int_equal(release(f), RL_INTERRUPTED);
	assert_false(is_held(f));
	world_pass(1 * S);
	assert_holder("nobody");
}

/* However many sends of acquire were never answered, one call has one budget. */
static void giving_back_many_unanswered_sends_stays_within_the_budget(void **state)
{
	fixture *f = *state;
	int64_t began;

	for (int i = 0; i < 6; i++) {
		world_next(RL_SCRIPT_ACQUIRE, (world_plan) {.fate = LOST});
	}
	for (int i = 0; i < 3; i++) {
		assert_int_equal(acquire(f, 0), RL_UNCERTAIN);
	}
	assert_int_equal(f->lock.unanswered_count, 6);
	world_always(0, ANY, (world_plan) {.answer_us = 900 * MS});
	began = sim_now;
	release(f);
	assert_in_range(sim_now - began, 0, 2 * S + 2 * MS);
}

/* -------------------------------------------------------------------------------------------- by token and by force */

static rl_status release_token(fixture *f, const char *token)
{
	return rl_token_release(f->client, &f->lock.keys, rl_slice_text(token), &f->error);
}

static void by_token(void **state)
{
	fixture *f = *state;

	assert_int_equal(acquire_chosen(f, 0, "elsewhere"), RL_OK);
	world_sent();
	assert_int_equal(release_token(f, "nobody"), RL_NO);
	assert_int_equal(release_token(f, "elsewhere"), RL_OK);
	assert_sent("1 release lock fence wake wait | nobody\n1 release lock fence wake wait | elsewhere\n");
	assert_holder("nobody");
	/* After a lost answer nothing local can decide what "not yours" means. "Given back" is clear. */
	world_redis(0, "SET lock elsewhere PX 30000");
	world_next(ANY, (world_plan) {.fate = UNANSWERED});
	assert_int_equal(release_token(f, "elsewhere"), RL_UNCERTAIN);
	world_redis(0, "SET lock elsewhere PX 30000");
	world_next(ANY, (world_plan) {.fate = LOST});
	assert_int_equal(release_token(f, "elsewhere"), RL_OK);
}

/* A second one could hit the next holder. */
static void by_force_is_never_repeated(void **state)
{
	static const struct {
		world_plan plan;
		rl_status status;
	} cases[] = {
		{{0}, RL_OK}, {{.fate = UNANSWERED}, RL_UNCERTAIN}, {{.fate = BROKEN}, RL_UNCERTAIN},
		{{.reply = "*1\r\n:7\r\n"}, RL_SERVER}
	};
	fixture *f = *state;

	assert_int_equal(rl_force_release(f->client, &f->lock.keys, &f->error), RL_NO);
	for (int i = 0; i < COUNT(cases); i++) {
		world_redis(0, "SET lock another");
		world_next(ANY, cases[i].plan);
		world_sent();
		assert_int_equal(rl_force_release(f->client, &f->lock.keys, &f->error), cases[i].status);
		assert_int_equal(world_count(RL_SCRIPT_WITHDRAW), cases[i].status == RL_OK);
		assert_int_equal(world_count(ANY) - world_count(RL_SCRIPT_WITHDRAW), 1);
	}
}

/* ------------------------------------------------------------------------------------------------------- abandoning */

static void abandoning_writes_and_does_not_wait(void **state)
{
	fixture *f = *state;
	int64_t began;

	rl_lock_abandon(&f->lock, f->client);
	assert_sent("");
	assert_int_equal(acquire(f, 0), RL_OK);
	began = sim_now;
	world_next(ANY, (world_plan) {.travel_us = 100 * MS, .answer_us = 100 * MS});
	rl_lock_abandon(&f->lock, f->client);
	assert_true(sim_now == began);
	assert_null(f->lock.token);
	/* The connection can be used at once; the answer is dropped when it comes. */
	assert_int_equal(acquire_chosen(f, 0, "worker"), RL_OK);
	rl_lock_abandon(&f->lock, f->client);
	/* Whole: nobody will be there to send it again. */
	assert_sent("1 acquire lock fence | A 30000\n1 release+text lock fence wake wait | A\n"
		"1 acquire lock fence | worker 30000\n1 release+text lock fence wake wait | worker fence\n");
}

/* 100 locks are held as Redis goes: only the first destructor waits, for one timeout. */
static void abandoning_many_waits_once_for_a_server_that_is_gone(void **state)
{
	fixture *f = *state;
	rl_lock locks[3];

	for (int i = 0; i < COUNT(locks); i++) {
		char name[2] = {(char) ('a' + i)};

		rl_lock_init(&locks[i], f->client->prefix, rl_slice_text(name), 30000, &f->error);
		assert_int_equal(rl_lock_acquire(&locks[i], f->client, 0, NULL, &f->error), RL_OK);
	}
	assert_int_equal(acquire(f, 0), RL_OK);
	world_close_connections();
	world_stop(0, true);
	f->client->connect_timeout_us = 60 * S;
	for (int i = 0; i < COUNT(locks); i++) {
		int64_t began = sim_now;

		rl_lock_abandon(&locks[i], f->client);
		assert_took(began, i == 0 ? 1 * S : 0);
		assert_null(locks[i].token);
		rl_lock_free(&locks[i]);
	}
	/* Once it was reached again, it gets its releases again. */
	world_start(0);
	assert_int_equal(renew(f, 30000), RL_OK);
	rl_lock_abandon(&f->lock, f->client);
	world_pass(1);
	assert_holder("nobody");
}

/* The connect did not fail: code of the application ended the call. A destructor lets none run. */
static void an_interrupted_connect_says_nothing_about_the_server(void **state)
{
	fixture *f = *state;

	assert_int_equal(acquire(f, 0), RL_OK);
	world_close_connections();
	sim_profile.delay_most = 200 * MS;
	world_signal(50 * MS, THROWS);
	assert_int_equal(renew(f, 30000), RL_INTERRUPTED);
	world_interruptions = 0;
	world_signal(50 * MS, THROWS);
	rl_lock_abandon(&f->lock, f->client);
	assert_int_equal(world_interruptions, 0);
	world_pass(1 * S);
	assert_holder("nobody");
}

static void what_a_token_may_be(void **state)
{
	char large[RL_TOKEN_MAX_FOREIGN + 1];

	(void) state;
	memset(large, 't', sizeof(large));
	assert_null(rl_token_problem(rl_slice_text("x"), RL_TOKEN_MAX_CHOSEN));
	assert_null(rl_token_problem(rl_slice_make("\0", 1), RL_TOKEN_MAX_CHOSEN));
	assert_null(rl_token_problem(rl_slice_text("handoff"), RL_TOKEN_MAX_CHOSEN));
	assert_null(rl_token_problem(rl_slice_text("Handoff:1"), RL_TOKEN_MAX_CHOSEN));
	assert_null(rl_token_problem(rl_slice_make(large, 255), RL_TOKEN_MAX_CHOSEN));
	assert_null(rl_token_problem(rl_slice_make(large, 65535), RL_TOKEN_MAX_FOREIGN));
	assert_contains(rl_token_problem(rl_slice_text(""), RL_TOKEN_MAX_CHOSEN), "empty");
	assert_contains(rl_token_problem(rl_slice_make(large, 256), RL_TOKEN_MAX_CHOSEN), "255");
	assert_contains(rl_token_problem(rl_slice_make(large, 65536), RL_TOKEN_MAX_FOREIGN), "65535");
	assert_contains(rl_token_problem(rl_slice_text("handoff:"), RL_TOKEN_MAX_CHOSEN), "handoff:");
	assert_contains(rl_token_problem(rl_slice_text("handoff:17"), RL_TOKEN_MAX_FOREIGN), "handoff:");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(it_is_one_round_trip),
		TEST(a_lock_whose_lease_is_over_by_our_clock_is_still_given_back),
		TEST(a_lost_answer),
		TEST(without_any_answer_nobody_may_rely_on_the_lock),
		TEST(a_release_that_was_not_run_leaves_the_lease_as_it_is),
		TEST(an_answer_that_is_none_means_that_nobody_may_rely_on_the_lock),
		TEST(a_release_that_was_interrupted_is_run_all_the_same),
		TEST(giving_back_many_unanswered_sends_stays_within_the_budget),
		TEST(by_token),
		TEST(by_force_is_never_repeated),
		TEST(abandoning_writes_and_does_not_wait),
		TEST(abandoning_many_waits_once_for_a_server_that_is_gone),
		TEST(an_interrupted_connect_says_nothing_about_the_server),
		TEST(what_a_token_may_be),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
