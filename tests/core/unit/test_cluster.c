/* Locks where another server can take over: what is sent, to which one, and how many round trips it takes. */
#include "fixture.h"

static int begin_cluster(void **state)
{
	return begin_in(state, world_begin_cluster(0));
}

static int begin_cluster_with_replicas(void **state)
{
	return begin_in(state, world_begin_cluster(1));
}

static int begin_sentinels(void **state)
{
	return begin_in(state, world_begin_sentinels(0));
}

/* From now on every command needs a millisecond there, and its answer another one. */
static void slow_down(void)
{
	world_always(ANY, ANY, (world_plan) {.travel_us = 1 * MS, .answer_us = 1 * MS});
}

/* What there is of the lock goes where the slots move. */
static void move_lock_keys(void)
{
	cluster_move_key(process_lock_key());
	cluster_move_key((store_text) {"{p:n}:redislock:fence", 21});
}

/* ---------------------------------------------------------------------------------------------------- moved for good */

static void a_redirection_is_followed_and_the_slots_are_learned(void **state)
{
	fixture *f = *state;
	int64_t began = sim_now;

	cluster_move(1);
	slow_down();
	assert_int_equal(acquire(f, 0), RL_OK);
	assert_took(began, 4 * MS);
	/* The question goes with the command, and costs no round trip of its own. */
	assert_sent("0 acquire lock fence | A 30000\n1 CLUSTER SLOTS\n1 acquire lock fence | A 30000\n");
	began = sim_now;
	assert_int_equal(release(f), RL_OK);
	assert_took(began, 2 * MS);
	assert_sent("1 release lock fence wake wait | A\n");
	/* Not asked again within a second, however often the slots move. */
	cluster_move(0);
	assert_int_equal(acquire(f, 0), RL_OK);
	assert_sent("1 acquire lock fence | B 30000\n0 acquire lock fence | B 30000\n");
	world_pass(1 * S);
	assert_int_equal(release(f), RL_OK);
	assert_int_equal(acquire(f, 0), RL_OK);
	assert_sent("0 CLUSTER SLOTS\n0 release lock fence wake wait | B\n0 acquire lock fence | C 30000\n");
}

static void asking_a_seed_on_an_open_connection_counts_towards_the_deadline(void **state)
{
	fixture *f = *state;
	int64_t began;

	assert_int_equal(acquire(f, 0), RL_OK);
	rl_masters_become_cluster(f->client->masters);
	f->client->masters->supposed = true;
	world_next(PLAIN, (world_plan) {.answer_us = 50 * MS});
	world_always(ANY, RL_SCRIPT_RENEW, (world_plan) {.fate = UNANSWERED});
	began = sim_now;
	assert_int_equal(rl_lock_renew_until(&f->lock, f->client, 30000, process_clock(f->process) + 80 * MS, &f->error),
		RL_UNCERTAIN);
	assert_took(began, 80 * MS);
}

static void the_slots_say_where_a_replica_has_taken_over(void **state)
{
	fixture *f = *state;

	cluster_fail_over(true);
	assert_int_equal(acquire(f, 0), RL_OK);
	assert_int_equal(release(f), RL_OK);
	assert_sent("0 acquire lock fence | A 30000\n2 CLUSTER SLOTS\n2 acquire lock fence | A 30000\n"
		"2 release lock fence wake wait | A\n");
}

/* ------------------------------------------------------------------------------------------------------- open slots */

static void asking_is_for_one_command(void **state)
{
	fixture *f = *state;

	assert_int_equal(acquire(f, 0), RL_OK);
	cluster_open(1);
	move_lock_keys();
	memset(node_all[1].known, false, sizeof(node_all[1].known));
	world_sent();
	assert_int_equal(renew(f, 30000), RL_OK);
	/* Also for the one that is sent again with its text. */
	assert_sent("0 renew lock | A 30000\n1 ASKING\n1 renew lock | A 30000\n1 ASKING\n1 renew+text lock | A 30000\n");
	assert_int_equal(renew(f, 30000), RL_OK);
	assert_sent("0 CLUSTER SLOTS\n0 renew lock | A 30000\n1 ASKING\n1 renew lock | A 30000\n");
}

static void a_release_names_only_the_lock_while_its_slot_is_open(void **state)
{
	fixture *f = *state;
	int64_t began = sim_now;

	assert_int_equal(acquire(f, 0), RL_OK);
	cluster_open(1);
	world_sent();
	assert_int_equal(release(f), RL_OK);
	assert_sent("0 release lock fence wake wait | A\n0 release lock | A\n");
	assert_took(began, 0);
	assert_holder("nobody");
}

static void and_finds_it_on_the_other_side(void **state)
{
	fixture *f = *state;

	assert_int_equal(acquire(f, 0), RL_OK);
	cluster_open(1);
	assert_true(cluster_move_key(process_lock_key()));
	world_sent();
	assert_int_equal(release(f), RL_OK);
	assert_sent("0 release lock fence wake wait | A\n0 release lock | A\n1 ASKING\n1 release lock | A\n");
	assert_string_equal(world_holder(1), "nobody");
}

static void close_slots(void)
{
	move_lock_keys();
	cluster_close();
}

/* Nobody can take a free lock meanwhile, because only some of its keys are on either side. */
static void a_call_without_a_wait_waits_until_the_slot_is_closed(void **state)
{
	fixture *f = *state;
	int64_t began = sim_now;

	assert_int_equal(acquire(f, 0), RL_OK);
	assert_int_equal(release(f), RL_OK);
	cluster_open(1);
	world_at(300 * MS, close_slots);
	assert_int_equal(acquire(f, 0), RL_OK);
	assert_in_range(sim_now - began, 300 * MS, 401 * MS);
	assert_string_not_equal(world_holder(1), "nobody");
	/* With pauses in between: 5 to 100 ms. */
	assert_in_range(world_count(RL_SCRIPT_ACQUIRE), 5, 20);
}

static void a_slot_that_stays_open_is_an_error_of_the_server(void **state)
{
	fixture *f = *state;
	int64_t began = sim_now;

	assert_int_equal(acquire(f, 0), RL_OK);
	assert_int_equal(release(f), RL_OK);
	cluster_open(1);
	assert_int_equal(acquire(f, 0), RL_SERVER);
	assert_string_equal(f->error.code, "TRYAGAIN");
	/* Two timeouts, less what the last try would need. */
	assert_took(began, 1900 * MS);
}

/* ------------------------------------------------------------------------------------------------ masters that fail */

/* A connection can break for many reasons. The server that is asked next is the same one. */
static void a_connection_that_breaks_is_no_master_that_is_gone(void **state)
{
	fixture *f = *state;
	int64_t began;

	cluster_move(1);
	assert_int_equal(acquire(f, 0), RL_OK);
	f->client->timeout_us = 100 * MS;
	began = sim_now;
	world_next(RL_SCRIPT_RENEW, (world_plan) {.fate = LOST});
	assert_int_equal(renew(f, 30000), RL_OK);
	assert_true(sim_now - began < 20 * MS);
}

static void master_is_replaced(void)
{
	cluster_fail_over(true);
}

/* The lock has moved and come back, so the client knows the nodes. */
static void acquire_on_known_cluster(fixture *f)
{
	assert_int_equal(acquire(f, 0), RL_OK);
	cluster_move(1);
	assert_int_equal(renew(f, 30000), RL_OK);
	cluster_move(0);
	assert_int_equal(renew(f, 30000), RL_OK);
	world_sent();
}

/* The others name it until they notice, and would send us back. */
static void a_silent_master_is_spared_until_it_is_replaced(void **state)
{
	fixture *f = *state;
	int64_t began = sim_now;

	acquire_on_known_cluster(f);
	node_all[0].hangs = true;
	world_at(1200 * MS, master_is_replaced);
	assert_int_equal(renew(f, 30000), RL_OK);
	assert_in_range(sim_now - began, 1200 * MS, 1400 * MS);
	assert_contains_not(strchr(world_sent(), '\n'), "\n0 renew");
}

/* ----------------------------------------------------------------------------------------------------------- waiters */

static void move_slots(void)
{
	cluster_move(1);
}

static void holder_releases(void)
{
	rl_command command;
	rl_keys keys;
	rl_error error;

	rl_keys_make(&keys, rl_slice_text("p:"), rl_slice_text("n"), &error);
	rl_command_release(&command, &keys, rl_slice_text("another"), 0);
	world_another(&command);
	rl_keys_free(&keys);
}

static void a_waiter_moves_with_the_lock(void **state)
{
	fixture *f = *state;

	world_redis(0, "SET lock another PX 60000");
	world_redis(0, "SET fence 4711");
	world_at(300 * MS, move_slots);
	world_at(700 * MS, holder_releases);
	assert_int_equal(acquire(f, 10000), RL_OK);
	/* Woken, and not found by looking. */
	assert_in_range(sim_now, 700 * MS, 702 * MS);
	assert_contains(world_sent(), "\n1 BLPOP ");
}

/* -------------------------------------------------------------------------------- releases that nobody waits for */

static void end_process(fixture *f)
{
	process_close_core(f->process);
	process_open_core(f->process);
}

/* This process was never redirected, so it does not know yet that this is a cluster. */
static void a_release_that_is_turned_away_is_sent_again(void **state)
{
	fixture *f = *state;

	for (int open = 1; open >= 0; open--) {
		assert_int_equal(acquire(f, 0), RL_OK);
		if (open) {
			cluster_open(1);
			world_at(5 * MS, close_slots);
		} else {
			cluster_move(0);
		}
		rl_lock_abandon(&f->lock, f->client);
		end_process(f);
		assert_string_equal(world_holder(cluster_home()), "nobody");
	}
}

/* ---------------------------------------------------------------------------------------------------------- replicas */

static void start_replica(void)
{
	node_all[2].up = true;
	cluster_sees_again(&node_all[2], false);
	world_pass(1);
}

static void a_lock_counts_when_a_replica_has_it(void **state)
{
	fixture *f = *state;

	assert_int_equal(acquire(f, 0), RL_OK);
	assert_string_equal(world_holder(2), "A");
	assert_int_equal(renew(f, 30000), RL_OK);
	assert_int_equal(release(f), RL_OK);
	assert_sent("0 acquire lock fence | A 30000\n0 WAIT 1 850\n0 renew lock | A 30000\n0 WAIT 1 850\n"
		"0 release lock fence wake wait | A\n");
	/* No pause of the process can come between a script and its WAIT. */
	assert_int_equal(wire_joined_waits, 2);
}

static int begin_cluster_with_two_replicas(void **state)
{
	return begin_in(state, world_begin_cluster(2));
}

static void a_wait_for_two_replicas_is_also_sent_with_its_script(void **state)
{
	/* The master has only one. */
	assert_int_not_equal(acquire(*state, 0), RL_OK);
	assert_true(wire_joined_waits > 0);
}

static void a_lock_that_no_replica_has_is_given_back(void **state)
{
	fixture *f = *state;
	int64_t began = sim_now;

	node_all[2].up = false;
	assert_int_equal(acquire(f, 0), RL_SERVER);
	assert_string_equal(f->error.code, "NOREPLICAS");
	assert_in_range(sim_now - began, 1800 * MS, 2002 * MS);
	world_pass(1 * S);
	assert_holder("nobody");
	/* A lease that was not confirmed ends when it would have ended without. */
	start_replica();
	assert_int_equal(acquire(f, 0), RL_OK);
	node_all[2].up = false;
	began = f->lock.valid_until;
	assert_int_equal(renew(f, 60000), RL_SERVER);
	assert_int_equal(f->lock.valid_until, began);
	/* A lock that another one holds needs no replica. */
	world_redis(0, "SET lock another PX 60000");
	began = sim_now;
	rl_lock_forget(&f->lock);
	assert_int_equal(acquire(f, 0), RL_NO);
	assert_took(began, 0);
}

/* The node that turns us away has no replica, and its WAIT would take nearly as long as a timeout. */
static void a_redirection_does_not_wait_for_replicas(void **state)
{
	fixture *f = *state;
	int64_t began = sim_now;

	node_all[2].up = false;
	cluster_move(1);
	assert_int_equal(acquire(f, 0), RL_OK);
	assert_took(began, 0);
	assert_sent("0 acquire lock fence | A 30000\n0 WAIT 1 850\n"
		"1 CLUSTER SLOTS\n1 acquire lock fence | A 30000\n1 WAIT 1 850\n");
	assert_string_equal(world_holder(1), "A");
}

static void master_hangs(void)
{
	node_all[0].hangs = true;
}

/* Its answer to the command came before it hung. */
static void a_master_that_hangs_while_it_waits_for_replicas_is_spared(void **state)
{
	fixture *f = *state;
	const char *sent;

	acquire_on_known_cluster(f);
	world_next(PLAIN, (world_plan) {.fate = UNANSWERED});
	world_at(1 * MS, master_hangs);
	world_at(1200 * MS, master_is_replaced);
	/* The new master has no replica, and says so. */
	assert_int_equal(renew(f, 30000), RL_SERVER);
	sent = strstr(world_sent(), "WAIT");
	assert_contains(sent, "\n2 renew ");
	assert_contains_not(sent, "\n0 renew");
}

/* What was granted is known by then, and the answer to WAIT is nobody else's. */
static void an_exception_during_the_wait_for_replicas(void **state)
{
	fixture *f = *state;

	node_all[2].up = false;
	world_signal(50 * MS, THROWS);
	assert_int_equal(acquire_chosen(f, 0, "worker"), RL_INTERRUPTED);
	assert_sent("0 acquire lock fence | worker 30000\n0 WAIT 1 850\n0 release+text lock fence wake wait | worker fence\n");
	start_replica();
	world_pass(1 * S);
	assert_holder("nobody");
	assert_int_equal(acquire(f, 0), RL_OK);
}

/* --------------------------------------------------------------------------------------------------------- sentinels */

#define SENTINEL(server) #server " SENTINEL GET-MASTER-ADDR-BY-NAME m\n"

static void the_master_that_most_sentinels_name_is_asked(void **state)
{
	fixture *f = *state;

	node_all[2].owner = 1;
	assert_int_equal(acquire(f, 0), RL_OK);
	assert_int_equal(release(f), RL_OK);
	assert_sent(SENTINEL(2) SENTINEL(3) SENTINEL(4) "0 HELLO 2\n"
		"0 acquire lock fence | A 30000\n0 release lock fence wake wait | A\n");
	/* Once a second, and at the same time as the command. */
	world_pass(1 * S);
	assert_int_equal(acquire(f, 0), RL_OK);
	assert_int_equal(release(f), RL_OK);
	assert_sent(SENTINEL(2) SENTINEL(3) SENTINEL(4) "0 HELLO 2\n"
		"0 acquire lock fence | B 30000\n0 release lock fence wake wait | B\n");
}

static void answers_of_sentinels_are_as_old_as_the_question(void **state)
{
	fixture *f = *state;

	world_always(ANY, PLAIN, (world_plan) {.travel_us = 100 * MS, .answer_us = 100 * MS});
	assert_int_equal(acquire(f, 0), RL_OK);
	/* Three questions, and then the check of the master's role. */
	world_pass(650 * MS);
	assert_int_equal(world_count(PLAIN), 4);
	assert_int_equal(release(f), RL_OK);
	assert_int_equal(world_count(PLAIN), 8);
}

static void a_lock_of_a_replaced_master_is_given_back(void **state)
{
	fixture *f = *state;

	assert_int_equal(acquire(f, 0), RL_OK);
	assert_int_equal(release(f), RL_OK);
	/* The old master does not hear of it. The new one may not have heard of what was released on the old one lately. */
	cluster_fail_over(false);
	node_all[0].life++;
	node_all[2].owner = node_all[3].owner = 1;
	world_pass(1 * S);
	world_sent();
	assert_int_equal(acquire(f, 0), RL_OK);
	assert_sent(SENTINEL(2) SENTINEL(3) SENTINEL(4) "0 HELLO 2\n"
		"0 acquire lock fence | B 30000\n0 release+text lock fence wake wait | B\n"
		"1 HELLO 2\n1 release+text lock fence wake wait | A\n1 acquire lock fence wake | C 30000 86400000 0 - B\n");
	assert_holder("nobody");
	assert_string_equal(world_holder(1), "C");
}

/* Whoever has a chosen token now may be another one than the one that was released. */
static void a_release_by_token_spares_a_later_holder_on_the_new_master(void **state)
{
	fixture *f = *state;

	assert_int_equal(acquire_chosen(f, 0, "job"), RL_OK);
	assert_int_equal(rl_token_release(f->client, &f->lock.keys, rl_slice_text("job"), &f->error), RL_OK);
	cluster_fail_over(false);
	node_all[2].owner = node_all[3].owner = node_all[4].owner = 1;
	/* Taken again, by another process. */
	world_redis(1, "SET lock job PX 60000");
	world_redis(1, "INCR fence");
	world_pass(1 * S);
	rl_lock_forget(&f->lock);
	assert_int_equal(acquire(f, 0), RL_NO);
	assert_string_equal(world_holder(1), "job");
}

/* The token of a permit is always random. */
static void the_release_of_a_permit_is_sent_to_a_new_master(void **state)
{
	fixture *f = *state;

	assert_true(rl_lock_set_shared(&f->lock, f->client, true));
	assert_int_equal(acquire(f, 0), RL_OK);
	assert_int_equal(release(f), RL_OK);
	cluster_fail_over(false);
	node_all[2].owner = node_all[3].owner = node_all[4].owner = 1;
	world_pass(1 * S);
	world_sent();
	assert_int_equal(acquire(f, 0), RL_OK);
	assert_int_equal(world_count(RL_SCRIPT_PERMIT_RELEASE), 1);
}

/* In the child the pool closes what its parent had, as soon as somebody takes a connection from it. */
static void use_another_lock(process *process)
{
	rl_error error;
	rl_lock other;

	rl_lock_init(&other, process->client.prefix, rl_slice_text("other"), 30000, &error);
	rl_lock_acquire(&other, &process->client, 0, NULL, &error);
	rl_lock_abandon(&other, &process->client);
	rl_lock_free(&other);
}

static void a_child_leaves_the_questions_of_its_parent_alone(void **state)
{
	fixture *f = *state;

	assert_int_equal(acquire(f, 0), RL_OK);
	world_pass(1 * S);
	world_always(ANY, PLAIN, (world_plan) {.travel_us = 200 * MS});
	world_next(RL_SCRIPT_RENEW, (world_plan) {.answer_us = 500 * MS});
	f->process->handler = use_another_lock;
	world_signal(50 * MS, FORKS);
	assert_int_equal(renew(f, 30000), RL_NO);
	assert_false(is_held(f));
}

static void master_is_replaced_unnoticed(void)
{
	cluster_fail_over(false);
	node_all[0].life++;
	node_all[2].owner = node_all[3].owner = 1;
}

/* The old master has the waiter in its queue, and hears for up to eleven seconds of no other one. */
static void a_waiter_leaves_a_replaced_master(void **state)
{
	fixture *f = *state;

	world_redis(0, "SET lock another PX 60000");
	world_redis(1, "SET lock another PX 60000");
	world_at(1 * S, master_is_replaced_unnoticed);
	world_at(5 * S, holder_releases);
	assert_int_equal(acquire(f, 30000), RL_OK);
	assert_in_range(sim_now, 5 * S, 5 * S + 2 * MS);
	assert_string_not_equal(world_holder(1), "another");
	/* Asked with the look at the lock, once a second. */
	assert_in_range(world_count(PLAIN), 3 * 4, 3 * 6 + 2);
}

static void slow_sentinels_take_no_more_time_either(void **state)
{
	fixture *f = *state;
	int64_t began = sim_now;

	/* With a connection that is there already. After a failure the sentinels are asked first. */
	assert_int_equal(acquire(f, 0), RL_OK);
	assert_int_equal(release(f), RL_OK);
	f->client->masters->master = NULL;
	f->client->timeout_us = 60 * MS;
	world_always(ANY, PLAIN, (world_plan) {.travel_us = 45 * MS, .answer_us = 45 * MS});
	world_always(ANY, RL_SCRIPT_ACQUIRE, (world_plan) {.fate = UNANSWERED});
	assert_int_equal(acquire(f, 0), RL_UNCERTAIN);
	assert_took(began, 120 * MS);
}

static void silent_sentinels_take_no_more_time_than_the_call_has(void **state)
{
	fixture *f = *state;
	int64_t began = sim_now;

	f->client->timeout_us = f->client->connect_timeout_us = 50 * MS;
	for (int i = 2; i < 5; i++) {
		node_all[i].hangs = true;
	}
	assert_int_equal(acquire(f, 0), RL_CONNECTION);
	assert_took(began, 100 * MS);
}

static void a_silent_master_is_left_as_soon_as_it_is_replaced(void **state)
{
	fixture *f = *state;
	int64_t began = sim_now;

	acquire_on_known_cluster(f);
	f->client->timeout_us = 10 * S;
	node_all[0].hangs = true;
	world_at(2 * S, master_is_replaced);
	assert_int_equal(renew(f, 30000), RL_OK);
	assert_in_range(sim_now - began, 2 * S, 3 * S);
}

static void a_slow_master_keeps_its_whole_timeout_after_a_failure(void **state)
{
	fixture *f = *state;

	assert_int_equal(acquire(f, 0), RL_OK);
	world_next(RL_SCRIPT_RENEW, (world_plan) {.fate = LOST});
	world_always(0, RL_SCRIPT_RENEW, (world_plan) {.answer_us = 900 * MS});
	assert_int_equal(renew(f, 30000), RL_OK);
	assert_int_equal(world_count(RL_SCRIPT_RENEW), 2);
}

static void a_signal_ends_the_wait_for_silent_sentinels(void **state)
{
	fixture *f = *state;
	int64_t began = sim_now;

	node_all[2].hangs = node_all[3].hangs = node_all[4].hangs = true;
	world_signal(50 * MS, THROWS);
	assert_int_equal(acquire(f, 0), RL_INTERRUPTED);
	assert_took(began, 50 * MS);
}

static void a_failover_between_script_and_wait_is_retried(void **state)
{
	fixture *f = *state;

	world_next(RL_SCRIPT_ACQUIRE, (world_plan) {.reply = "$1\r\n7\r\n"});
	world_next(PLAIN, (world_plan) {.reply = "-ERR WAIT cannot be used with replica instances.\r\n"});
	assert_int_equal(acquire(f, 0), RL_OK);
	assert_int_equal(world_count(RL_SCRIPT_ACQUIRE), 2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin_cluster, end)
#define TEST_WITH_REPLICAS(name) cmocka_unit_test_setup_teardown(name, begin_cluster_with_replicas, end)
#define TEST_WITH_SENTINELS(name) cmocka_unit_test_setup_teardown(name, begin_sentinels, end)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_redirection_is_followed_and_the_slots_are_learned),
		TEST(asking_a_seed_on_an_open_connection_counts_towards_the_deadline),
		TEST(the_slots_say_where_a_replica_has_taken_over),
		TEST(asking_is_for_one_command),
		TEST(a_release_names_only_the_lock_while_its_slot_is_open),
		TEST(and_finds_it_on_the_other_side),
		TEST(a_call_without_a_wait_waits_until_the_slot_is_closed),
		TEST(a_slot_that_stays_open_is_an_error_of_the_server),
		TEST(a_connection_that_breaks_is_no_master_that_is_gone),
		TEST(a_silent_master_is_spared_until_it_is_replaced),
		TEST(a_waiter_moves_with_the_lock),
		TEST(a_release_that_is_turned_away_is_sent_again),
		TEST_WITH_REPLICAS(a_lock_counts_when_a_replica_has_it),
		cmocka_unit_test_setup_teardown(a_wait_for_two_replicas_is_also_sent_with_its_script,
			begin_cluster_with_two_replicas, end),
		TEST_WITH_REPLICAS(a_lock_that_no_replica_has_is_given_back),
		TEST_WITH_REPLICAS(a_redirection_does_not_wait_for_replicas),
		TEST_WITH_REPLICAS(a_master_that_hangs_while_it_waits_for_replicas_is_spared),
		TEST_WITH_REPLICAS(an_exception_during_the_wait_for_replicas),
		TEST_WITH_SENTINELS(the_master_that_most_sentinels_name_is_asked),
		TEST_WITH_SENTINELS(answers_of_sentinels_are_as_old_as_the_question),
		TEST_WITH_SENTINELS(a_lock_of_a_replaced_master_is_given_back),
		TEST_WITH_SENTINELS(a_release_by_token_spares_a_later_holder_on_the_new_master),
		TEST_WITH_SENTINELS(the_release_of_a_permit_is_sent_to_a_new_master),
		TEST_WITH_SENTINELS(a_child_leaves_the_questions_of_its_parent_alone),
		TEST_WITH_SENTINELS(a_waiter_leaves_a_replaced_master),
		TEST_WITH_SENTINELS(slow_sentinels_take_no_more_time_either),
		TEST_WITH_SENTINELS(silent_sentinels_take_no_more_time_than_the_call_has),
		TEST(a_silent_master_is_left_as_soon_as_it_is_replaced),
		TEST_WITH_SENTINELS(a_slow_master_keeps_its_whole_timeout_after_a_failure),
		TEST_WITH_SENTINELS(a_signal_ends_the_wait_for_silent_sentinels),
		TEST_WITH_REPLICAS(a_failover_between_script_and_wait_is_retried),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
