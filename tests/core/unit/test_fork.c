/* A forked child owns nothing of its parent's, says nothing on its parent's connections, and goes on by itself. */
#include "fixture.h"

#include "rl_admin.h"
#include "rl_pool.h"
#include "rl_quorum.h"

#include <malloc.h>

void *__real_calloc(size_t count, size_t size);
void __real_free(void *memory);
void *__wrap_calloc(size_t count, size_t size);
void __wrap_free(void *memory);

/* The sanitizer never reuses an address soon. So the next connection gets the address of this one once it is freed. */
static rl_connection *watched;
static enum { OF_PARENT, FREED, OF_CHILD, FREED_AGAIN } stage;

void *__wrap_calloc(size_t count, size_t size)
{
	if (watched != NULL && stage == FREED && count * size == malloc_usable_size(watched)) {
		stage = OF_CHILD;
		return memset(watched, 0, count * size);
	}
	return __real_calloc(count, size);
}

void __wrap_free(void *memory)
{
	if (watched != NULL && memory == watched) {
		if (stage == OF_PARENT) {
			stage = FREED;
			return;
		}
		stage = FREED_AGAIN;
		watched = NULL;
	}
	__real_free(memory);
}

static void a_child_holds_nothing(void **state)
{
	fixture *f = *state;
	int parent = f->process->pid;

	assert_int_equal(acquire(f, 0), RL_OK);
	world_fork();
	assert_false(is_held(f));
	assert_int_equal(rl_lock_remaining(&f->lock, f->client), 0);
	assert_false(rl_lock_owes_release(&f->lock, f->client));
	/* Asking changed nothing: the parent goes on as before. */
	f->process->pid = parent;
	assert_true(is_held(f));
	world_fork();
	world_sent();
	assert_int_equal(renew(f, 60000), RL_NO);
	assert_int_equal(release(f), RL_NO);
	rl_lock_abandon(&f->lock, f->client);
	assert_sent("");
	/* It is locked out like everybody else, and asks on a connection of its own. */
	assert_int_equal(acquire(f, 0), RL_NO);
	assert_sent("2 acquire lock fence | B 30000\n");
	assert_holder("A");
}

static void a_child_does_not_name_what_its_parent_left_unanswered(void **state)
{
	fixture *f = *state;

	world_next(ANY, (world_plan) {.fate = LOST});
	world_next(ANY, (world_plan) {.fate = LOST});
	assert_int_equal(acquire(f, 0), RL_UNCERTAIN);
	world_fork();
	world_sent();
	rl_lock_abandon(&f->lock, f->client);
	assert_int_equal(acquire(f, 0), RL_OK);
	assert_sent("3 acquire lock fence | C 30000\n");
}

/* The parent's send runs, and its answer is for the parent: no release behind it. */
static void a_fork_while_an_answer_is_outstanding(void **state)
{
	fixture *f = *state;

	world_next(ANY, (world_plan) {.answer_us = 500 * MS});
	world_signal(50 * MS, FORKS);
	assert_int_equal(acquire(f, 0), RL_CONNECTION);
	assert_contains(f->error.message, "forked");
	assert_false(rl_lock_owes_release(&f->lock, f->client));
	assert_sent("1 acquire lock fence | A 30000\n");
	assert_holder("A");
	/* With time left the child tries for itself. */
	world_redis(0, "DEL lock");
	world_next(ANY, (world_plan) {.travel_us = SIM_NEVER});
	world_signal(50 * MS, FORKS);
	assert_int_equal(acquire(f, 5000), RL_OK);
	assert_sent("2 acquire lock fence wake wait | B 30000 86400000 2500 -\n"
		"3 acquire lock fence wake wait | C 30000 86400000 2500 -\n");
}

static void a_fork_during_another_call(void **state)
{
	fixture *f = *state;

	assert_int_equal(acquire(f, 0), RL_OK);
	world_next(ANY, (world_plan) {.answer_us = 500 * MS});
	world_signal(50 * MS, FORKS);
	assert_int_not_equal(renew(f, 60000), RL_OK);
	assert_false(is_held(f));
	assert_sent("1 acquire lock fence | A 30000\n1 renew lock | A 60000\n");
}

/* Between two tries, and between two repeats. */
static void a_fork_in_a_pause(void **state)
{
	fixture *f = *state;

	for (int i = 0; i < 4; i++) {
		world_next(ANY, (world_plan) {.fate = LOST});
	}
	world_signal(1 * MS, FORKS);
	assert_int_equal(acquire(f, 20000), RL_OK);
	assert_sent("1 acquire lock fence wake wait | A 30000 86400000 2500 -\n"
		"2 acquire lock fence wake wait | B 30000 86400000 2500 - A\n"
		"3 acquire lock fence wake wait | C 30000 86400000 2500 -\n"
		"4 acquire lock fence wake wait | D 30000 86400000 2500 - C\n"
		"5 acquire lock fence wake wait | E 30000 86400000 2500 - C D\n");
	assert_true(is_held(f));
}

/* How many clients waited in BLPOP. */
static int blocked;

static void count_blocked(void)
{
	blocked = node_all[0].blocked_count;
}

static void a_fork_in_the_queue(void **state)
{
	fixture *f = *state;

	world_redis(0, "SET lock another PX 3000");
	world_signal(500 * MS, FORKS);
	world_at(700 * MS, count_blocked);
	assert_int_equal(acquire(f, 10000), RL_OK);
	assert_true(is_held(f));
	/* The parent still had its place, and the child one of its own. */
	assert_int_equal(blocked, 2);
}

/* The child must not say anything on the connection that keeps its parent's place, not even that it hangs up. */
static void a_fork_during_the_last_try(void **state)
{
	fixture *f = *state;

	world_redis(0, "SET lock another PX 60000");
	world_next(RL_SCRIPT_ACQUIRE, (world_plan) {0});
	world_next(RL_SCRIPT_ACQUIRE, (world_plan) {.answer_us = 500 * MS});
	world_signal(600 * MS, FORKS);
	assert_int_not_equal(acquire(f, 550), RL_OK);
	world_pass(1);
	count_blocked();
	assert_int_equal(blocked, 1);
}

/* A wake-up is for the process that was woken. */
static void a_fork_between_the_wake_up_and_the_claim(void **state)
{
	fixture *f = *state;

	world_redis(0, "SET lock another PX 500");
	world_next(PLAIN, (world_plan) {.reply = "*2\r\n$1\r\nk\r\n$4\r\n4711\r\n", .answer_us = 100 * MS});
	world_next(RL_SCRIPT_ACQUIRE, (world_plan) {0});
	world_next(RL_SCRIPT_ACQUIRE, (world_plan) {.fate = UNANSWERED, .travel_us = SIM_NEVER});
	world_signal(300 * MS, FORKS);
	assert_int_equal(acquire(f, 5000), RL_OK);
	assert_null(strstr(strstr(world_sent(), "handoff:4711") + 1, "handoff:4711"));
}

/* The hook said that the call must end now: it must, in the child as well. */
static void a_child_that_throws_ends_the_call(void **state)
{
	/* One try, and a place in the queue. */
	static const int commands[] = {1, 2, 0};
	fixture *f = *state;

	for (int i = 0; i < COUNT(commands); i++) {
		int before;

		world_redis(0, i == 1 ? "SET lock another PX 60000" : "DEL lock");
		if (i == 2) {
			world_stop(0, true);
		} else if (i == 0) {
			world_next(ANY, (world_plan) {.answer_us = 500 * MS});
		}
		before = f->process->pid;
		world_signal(50 * MS, FORKS_AND_THROWS);
		assert_int_equal(i == 0 ? acquire_chosen(f, 5000, "worker") : acquire(f, 5000), RL_INTERRUPTED);
		assert_int_not_equal(f->process->pid, before);
		assert_false(rl_lock_owes_release(&f->lock, f->client));
		assert_int_equal(world_count(ANY), commands[i]);
		world_sent();
	}
}

static void use_another_lock(process *process)
{
	rl_error error;
	rl_lock other;

	rl_lock_init(&other, process->client.prefix, rl_slice_text("other"), 30000, &error);
	assert_int_equal(rl_lock_acquire(&other, &process->client, 0, NULL, &error), RL_OK);
	assert_int_equal(rl_lock_release(&other, &process->client, &error), RL_OK);
	rl_lock_free(&other);
	assert_int_equal(stage, OF_CHILD);
}

/* The call must close the child's copy of its connection, but not one that the handler has opened at that address. */
static void fork_during(fixture *f, int script, world_plan plan, bool (*call)(fixture *f))
{
	rl_pool *pool = f->client->runtime->connections;

	for (int uses_lock = 0; uses_lock <= 1; uses_lock++) {
		assert_int_equal(acquire(f, 0), RL_OK);
		assert_int_equal(release(f), RL_OK);
		world_pass(1 * S);
		watched = uses_lock ? rl_pool_idle(pool, f->client->endpoint) : NULL;
		stage = OF_PARENT;
		for (int i = 0; i == 0 || i < f->client->node_count; i++) {
			world_next(script, plan);
		}
		f->process->handler = uses_lock ? use_another_lock : NULL;
		world_signal(50 * MS, FORKS_AND_THROWS);
		assert_false(call(f));
		if (uses_lock) {
			assert_int_equal(stage, OF_CHILD);
		} else {
			assert_int_equal(rl_pool_count(pool), 0);
		}
	}
}

static bool try_acquire(fixture *f)
{
	return acquire(f, 0) == RL_OK;
}

static void ignore_reply(void *context, const rl_reply *reply, const rl_endpoint *server)
{
	(void) context;
	(void) reply;
	(void) server;
}

static bool try_ping(fixture *f)
{
	rl_command ping;
	const rl_admin_pipeline pipeline = {.commands = &ping, .count = 1, .on_reply = ignore_reply};

	rl_command_init_plain(&ping, "PING");
	return rl_admin_send(f->client, f->client->endpoint, &pipeline, &f->error);
}

static void an_unsent_command_spares_the_connection_of_the_child(void **state)
{
	fork_during(*state, ANY, (world_plan) {.fate = STUCK}, try_acquire);
}

static void an_unanswered_command_spares_the_connection_of_the_child(void **state)
{
	fork_during(*state, ANY, (world_plan) {.travel_us = SIM_NEVER}, try_acquire);
}

static void a_command_of_the_tool_spares_the_connection_of_the_child(void **state)
{
	fork_during(*state, PLAIN, (world_plan) {.travel_us = SIM_NEVER, .reply = "+PONG\r\n"}, try_ping);
}

static int begin_quorum(void **state)
{
	fixture *f;

	begin_with(state, 3);
	f = *state;
	return rl_quorum_initialize(f->client, &f->error) != RL_OK;
}

static void a_round_spares_the_connection_of_the_child(void **state)
{
	fork_during(*state, RL_SCRIPT_QUORUM_ACQUIRE, (world_plan) {.travel_us = SIM_NEVER}, try_acquire);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_child_holds_nothing),
		TEST(a_child_does_not_name_what_its_parent_left_unanswered),
		TEST(a_fork_while_an_answer_is_outstanding),
		TEST(a_fork_during_another_call),
		TEST(a_fork_in_a_pause),
		TEST(a_fork_in_the_queue),
		TEST(a_fork_during_the_last_try),
		TEST(a_fork_between_the_wake_up_and_the_claim),
		TEST(a_child_that_throws_ends_the_call),
		TEST(an_unsent_command_spares_the_connection_of_the_child),
		TEST(an_unanswered_command_spares_the_connection_of_the_child),
		TEST(a_command_of_the_tool_spares_the_connection_of_the_child),
		cmocka_unit_test_setup_teardown(a_round_spares_the_connection_of_the_child, begin_quorum, end),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
