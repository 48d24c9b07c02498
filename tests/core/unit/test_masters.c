/* Which server has which slot: what redirections and CLUSTER SLOTS say, and who is asked when a server fails. */
#include "support.h"

#include "rl_clock.h"
#include "rl_dsn.h"
#include "rl_masters.h"

enum { MS = RL_US_PER_MS, S = RL_US_PER_S };

typedef struct fixture {
	rl_endpoint *dsn;
	rl_masters *masters;
	rl_masters *known;
	rl_reply_reader *reader;
} fixture;

static rl_endpoint *parse(const char *dsn)
{
	rl_error error;
	rl_endpoint *endpoint = rl_endpoint_parse(dsn, strlen(dsn), &error);

	assert_non_null(endpoint);
	return endpoint;
}

static int begin(void **state)
{
	fixture *f = calloc(1, sizeof(*f));

	f->dsn = parse("redis://a:1");
	f->masters = rl_masters_find(&f->known, f->dsn);
	f->reader = rl_reply_reader_new();
	*state = f;
	return 0;
}

static int end(void **state)
{
	fixture *f = *state;

	rl_reply_reader_free(f->reader);
	rl_masters_release(f->masters);
	rl_masters_forget(&f->known);
	rl_endpoint_release(f->dsn);
	free(f);
	return 0;
}

/* -------------------------------------------------------------------------------------------------- slots, error texts */

static void slots_are_those_of_redis(void **state)
{
	/* As CLUSTER KEYSLOT of Redis 7.0 says. */
	static const struct {
		const char *key;
		int slot;
	} keys[] = {
		{"123456789", 12739}, {"foo", 12182}, {"{foo}bar", 12182}, {"x{foo}y{bar}", 12182}, {"{}foo", 9500},
		{"redislock:a{}b", 9330}, {"redislock:{a}b", 15495}, {"redislock:a{b", 12444}, {"", 0}
	};

	(void) state;
	for (int i = 0; i < COUNT(keys); i++) {
		assert_int_equal(rl_slot_of(rl_slice_text(keys[i].key)), keys[i].slot);
	}
}

static void redirections_are_read(void **state)
{
	static const struct {
		const char *text;
		rl_redirection is;
	} good[] = {
		{"MOVED 3999 127.0.0.1:6381", {false, 3999, "127.0.0.1", 6381}},
		{"ASK 16383 node.example:1", {true, 16383, "node.example", 1}},
		{"MOVED 0 ::1:6381", {false, 0, "::1", 6381}},
		{"MOVED 0 [::1]:6381", {false, 0, "::1", 6381}},
		{"MOVED 0 :6381", {false, 0, "", 6381}},
		{"MOVED 0 ?:6381", {false, 0, "?", 6381}}
	};
	static const char *const bad[] = {
		"MOVED", "MOVED ", "ASK", "ASKING", "MOVED 1", "MOVED x a:1", "MOVED 1 a", "MOVED 1 a:", "MOVED 1 a:0",
		"MOVED 1 a:65536", "MOVED -1 a:1", "MOVED 1:2 a", "TRYAGAIN x", ""
	};
	char long_one[400];
	rl_redirection found;

	(void) state;
	for (int i = 0; i < COUNT(good); i++) {
		assert_true(rl_redirection_read(rl_slice_text(good[i].text), &found));
		assert_int_equal(found.asks, good[i].is.asks);
		assert_int_equal(found.slot, good[i].is.slot);
		assert_int_equal(found.port, good[i].is.port);
		assert_string_equal(found.host, good[i].is.host);
	}
	for (int i = 0; i < COUNT(bad); i++) {
		assert_false(rl_redirection_read(rl_slice_text(bad[i]), &found));
	}
	memset(long_one, 'a', sizeof(long_one));
	memcpy(long_one, "MOVED 1 ", 8);
	memcpy(long_one + sizeof(long_one) - 3, ":1", 3);
	assert_false(rl_redirection_read(rl_slice_text(long_one), &found));
}

/* ------------------------------------------------------------------------------------------------------------- the table */

static const rl_endpoint *follow(fixture *f, const char *text, int64_t moment)
{
	rl_redirection redirection;

	assert_true(rl_redirection_read(rl_slice_text(text), &redirection));
	return rl_masters_redirect(f->masters, &redirection, f->dsn, moment);
}

static void assert_route(fixture *f, int slot, int64_t moment, const char *address)
{
	assert_string_equal(rl_masters_route(f->masters, slot, moment)->address, address);
}

static void learn(fixture *f, const char *answer)
{
	const rl_reply *reply;

	assert_true(rl_reply_reader_feed(f->reader, answer, strlen(answer)));
	assert_int_equal(rl_reply_reader_next(f->reader, &reply), RL_REPLY_COMPLETE);
	assert_true(rl_masters_learn(f->masters, reply, f->dsn));
}

#define NODE(host_length, host, port) "*4\r\n$" #host_length "\r\n" host "\r\n:" #port "\r\n$2\r\nid\r\n*0\r\n"

static void a_redirection_makes_it_a_cluster(void **state)
{
	fixture *f = *state;

	assert_false(rl_masters_is_cluster(f->masters));
	assert_false(rl_masters_can_change(f->masters));
	assert_string_equal(follow(f, "MOVED 7 b:2", 0)->address, "b:2");
	assert_true(rl_masters_is_cluster(f->masters));
	assert_true(rl_masters_can_change(f->masters));
	assert_route(f, 7, 0, "b:2");
	/* ASK is for one command, and comes from who has the slot. */
	assert_string_equal(follow(f, "ASK 8 c:3", 0)->address, "c:3");
	assert_route(f, 8, 0, "a:1");
	/* Without a host it is the one that answered; all with the log-in and the settings of the DSN. */
	assert_string_equal(follow(f, "MOVED 9 :4", 0)->address, "a:4");
	assert_null(follow(f, "MOVED 16384 b:2", 0));
	/* The next client with this DSN knows it from the start. */
	assert_ptr_equal(rl_masters_find(&f->known, f->dsn), f->masters);
	rl_masters_release(f->masters);
}

static void the_slots_are_asked_for_once_a_second_after_a_change_and_otherwise_every_ten(void **state)
{
	fixture *f = *state;

	rl_masters_become_cluster(f->masters);
	assert_true(rl_masters_want_slots(f->masters, 5 * S));
	assert_false(rl_masters_want_slots(f->masters, 6 * S - 1));
	/* The answer got lost. */
	assert_true(rl_masters_want_slots(f->masters, 6 * S));
	learn(f, "*1\r\n*3\r\n:0\r\n:16383\r\n" NODE(1, "b", 2));
	assert_false(rl_masters_want_slots(f->masters, 17 * S - 1));
	assert_non_null(follow(f, "MOVED 7 c:3", 17 * S - 1));
	assert_true(rl_masters_want_slots(f->masters, 17 * S - 1));
	learn(f, "*1\r\n*3\r\n:0\r\n:16383\r\n" NODE(1, "b", 2));
	assert_true(rl_masters_want_slots(f->masters, 28 * S));
}

static void the_answer_to_cluster_slots(void **state)
{
	fixture *f = *state;

	rl_masters_become_cluster(f->masters);
	learn(f, "*3\r\n"
		"*4\r\n:0\r\n:99\r\n" NODE(1, "b", 2) NODE(1, "r", 9)
		/* Before Redis 7 there were three fields. No host: the one that answered. */
		"*3\r\n:100\r\n:199\r\n*3\r\n$0\r\n\r\n:3\r\n$2\r\nid\r\n"
		/* The cluster does not say its name, but its address. */
		"*3\r\n:200\r\n:16383\r\n*4\r\n$1\r\n?\r\n:4\r\n$2\r\nid\r\n*2\r\n$2\r\nip\r\n$7\r\n1.2.3.4\r\n");
	assert_route(f, 0, 0, "b:2");
	assert_route(f, 99, 0, "b:2");
	assert_route(f, 100, 0, "a:3");
	assert_route(f, 16383, 0, "1.2.3.4:4");
}

/* The blanks fill the table's first buffer of 512 bytes, so the sanitizer sees a read beyond them. */
static void a_line_break_in_a_text_causes_no_read_beyond_the_table(void **state)
{
	fixture *f = *state;
	char answer[600];

	rl_masters_become_cluster(f->masters);
	snprintf(answer, sizeof(answer), "*1\r\n*3\r\n:0\r\n:1\r\n*4\r\n$1\r\nb\r\n:2\r\n$0\r\n\r\n$490\r\n%-490s\r\n", "x\n*");
	learn(f, answer);
	assert_route(f, 1, 0, "b:2");
}

/* Valkey repeats any text that it was given as its zone. This one imitates a range with another master. */
static void an_availability_zone_does_not_change_the_routes(void **state)
{
	static const char zone[] = "a\n*3\n:0\n:0\n*2\n$x\n:9\n";
	fixture *f = *state;
	char answer[300];

	rl_masters_become_cluster(f->masters);
	snprintf(answer, sizeof(answer),
		"*2\r\n*3\r\n:0\r\n:0\r\n*4\r\n$1\r\nb\r\n:2\r\n$1\r\ni\r\n*2\r\n+availability-zone\r\n$%zu\r\n%s\r\n"
		"*3\r\n:1\r\n:1\r\n*2\r\n$1\r\nc\r\n:3\r\n",
		strlen(zone), zone);
	learn(f, answer);
	assert_route(f, 0, 0, "b:2");
	assert_route(f, 1, 0, "c:3");
}

/* Another cluster may have its address by now: locks there would be worth nothing. */
static void a_node_that_has_left_is_not_followed(void **state)
{
	fixture *f = *state;
	const rl_reply *reply;
	const char *foreign = "*1\r\n*4\r\n:0\r\n:16383\r\n*4\r\n$1\r\nc\r\n:3\r\n$3\r\nnew\r\n*0\r\n"
		"*4\r\n$1\r\nd\r\n:4\r\n$5\r\nother\r\n*0\r\n";
	rl_endpoint *left;

	rl_masters_become_cluster(f->masters);
	learn(f, "*2\r\n*3\r\n:0\r\n:99\r\n*4\r\n$1\r\nb\r\n:2\r\n$2\r\nid\r\n*0\r\n"
		"*3\r\n:100\r\n:16383\r\n*4\r\n$1\r\nc\r\n:3\r\n$4\r\nleft\r\n*0\r\n");
	left = rl_masters_route(f->masters, 100, 0);
	assert_string_equal(left->address, "c:3");
	assert_true(rl_reply_reader_feed(f->reader, foreign, strlen(foreign)));
	assert_int_equal(rl_reply_reader_next(f->reader, &reply), RL_REPLY_COMPLETE);
	assert_false(rl_masters_learn(f->masters, reply, left));
	assert_route(f, 100, 0, "a:1");
	assert_true(rl_masters_want_slots(f->masters, 0));
}

static void an_answer_that_is_none_changes_nothing(void **state)
{
	static const char *const answers[] = {
		"-ERR unknown command\r\n", "+OK\r\n", "*0\r\n", "*1\r\n*1\r\n:0\r\n", "*1\r\n*3\r\n:0\r\n:16384\r\n" NODE(1, "x", 1),
		"*1\r\n*3\r\n:0\r\n:16383\r\n*2\r\n:1\r\n:1\r\n", "*1\r\n*3\r\n:-1\r\n:16383\r\n" NODE(1, "x", 1),
		"*1\r\n*3\r\n:0\r\n:16383\r\n*2\r\n$1\r\nx\r\n:65536\r\n", "*1\r\n*3\r\n:0\r\n:16383\r\n*1\r\n$1\r\nx\r\n"
	};
	fixture *f = *state;

	assert_non_null(follow(f, "MOVED 7 b:2", 0));
	for (int i = 0; i < COUNT(answers); i++) {
		learn(f, answers[i]);
		assert_route(f, 7, 0, "b:2");
	}
}

/* -------------------------------------------------------------------------------------------------------------- failures */

static void others_are_asked_before_a_server_that_failed(void **state)
{
	fixture *f = *state;
	const rl_endpoint *b;

	learn(f, "*0\r\n");
	b = follow(f, "MOVED 7 b:2", 0);
	assert_non_null(follow(f, "MOVED 8 c:3", 0));
	rl_masters_failed(f->masters, b, 0, 0);
	assert_route(f, 7, 0, "a:1");
	/* It refused or closed a connection. If the others name it, it is asked. */
	assert_ptr_equal(follow(f, "MOVED 7 b:2", 1), b);
	assert_route(f, 7, 1, "b:2");
	/* And after a while it is asked anyway. */
	rl_masters_failed(f->masters, b, 0, 0);
	assert_route(f, 7, 700 * MS - 1, "a:1");
	assert_route(f, 7, 700 * MS, "b:2");
}

static void a_silent_server_is_spared_for_a_part_of_the_timeout(void **state)
{
	static const int64_t timeouts[][2] = {{100 * MS, 70 * MS}, {1 * S, 700 * MS}, {60 * S, 700 * MS}};
	fixture *f = *state;

	for (int i = 0; i < COUNT(timeouts); i++) {
		int64_t moment = i * 100 * S;
		const rl_endpoint *b = follow(f, "MOVED 7 127.0.0.2:2", moment);

		rl_masters_failed(f->masters, b, timeouts[i][0], moment);
		assert_null(follow(f, "MOVED 7 127.0.0.2:2", moment + timeouts[i][1] - 1));
		assert_ptr_equal(follow(f, "MOVED 7 127.0.0.2:2", moment + timeouts[i][1]), b);
	}
}

/* ----------------------------------------------------------------------------------------------- what a thread keeps */

static void seeds_are_asked_in_any_order(void **state)
{
	rl_endpoint *dsn = parse("redis://a:1?seed=b:2&seed=c:3");
	rl_masters *masters = rl_masters_find(NULL, dsn);
	int asked[3] = {0};

	(void) state;
	assert_true(rl_masters_is_cluster(masters));
	for (int64_t moment = 0; moment < 30; moment++) {
		asked[rl_masters_route(masters, 7, moment)->port - 1]++;
	}
	assert_int_equal(asked[0], 10);
	assert_int_equal(asked[1], 10);
	assert_int_equal(asked[2], 10);
	rl_masters_release(masters);
	rl_endpoint_release(dsn);
}

static void only_so_many_unused_clusters_are_remembered(void **state)
{
	fixture *f = *state;
	int count = 0;

	for (int i = 0; i < 20; i++) {
		char text[32];
		rl_endpoint *dsn;
		rl_masters *masters;

		snprintf(text, sizeof(text), "redis://h%d:1", i);
		dsn = parse(text);
		masters = rl_masters_find(&f->known, dsn);
		rl_masters_become_cluster(masters);
		rl_masters_release(masters);
		rl_endpoint_release(dsn);
	}
	for (const rl_masters *each = f->known; each != NULL; each = each->next) {
		count++;
	}
	/* One more than that: it was still in use when room was made. */
	assert_int_equal(count, 9);
}

static void a_merge_keeps_the_newer_owner_and_fills_the_gaps(void **state)
{
	fixture *f = *state;
	rl_endpoint *dsn = rl_endpoint_copy(f->dsn);
	fixture thread = {.dsn = dsn, .masters = rl_masters_find(NULL, dsn)};

	follow(f, "MOVED 7 b:2", 0);
	follow(f, "MOVED 8 b:2", 0);
	follow(&thread, "MOVED 7 c:3", 0);
	rl_masters_merge(thread.masters, f->masters);
	assert_route(&thread, 7, 0, "c:3");
	assert_route(&thread, 8, 0, "b:2");
	assert_ptr_not_equal(rl_masters_owner(thread.masters, 8), rl_masters_owner(f->masters, 8));
	assert_null(rl_masters_owner(thread.masters, 9));
	follow(f, "MOVED 7 d:4", 0);
	rl_masters_merge(thread.masters, f->masters);
	assert_route(&thread, 7, 0, "d:4");
	rl_masters_release(thread.masters);
	rl_endpoint_release(dsn);
}

static void the_dsn_and_the_known_nodes_take_turns_while_all_fail(void **state)
{
	static const char *const order[] = {"a:1", "c:3", "a:1", "b:2", "a:1", "c:3"};
	fixture *f = *state;

	follow(f, "MOVED 8 c:3", 0);
	rl_masters_failed(f->masters, follow(f, "MOVED 7 b:2", 0), 0, 1);
	for (int i = 0; i < COUNT(order); i++) {
		assert_route(f, 7, 2 + i, order[i]);
		rl_masters_failed(f->masters, rl_masters_route(f->masters, 7, 2 + i), 0, 2 + i);
	}
}

static void a_redirection_to_the_same_address_needs_a_new_connection(void **state)
{
	fixture *f = *state;

	assert_false(follow(f, "MOVED 7 b:2", 0)->reconnects);
	assert_true(follow(f, "MOVED 8 a:1", 0)->reconnects);
}

static void a_silent_name_is_looked_up_again_before_it_is_spared(void **state)
{
	fixture *f = *state;
	const rl_endpoint *b = follow(f, "MOVED 7 b:2", 0), *c = follow(f, "MOVED 8 c:3", 0);

	rl_masters_failed(f->masters, b, 1 * S, 1);
	assert_ptr_equal(follow(f, "MOVED 7 b:2", 1), b);
	assert_true(b->reconnects && c->reconnects);
	rl_masters_failed(f->masters, b, 1 * S, 2);
	assert_null(follow(f, "MOVED 7 b:2", 2));
}

static void ask_without_a_host_tries_each_node_with_that_port(void **state)
{
	fixture *f = *state;

	follow(f, "MOVED 1 b:1", 0);
	follow(f, "MOVED 2 c:2", 0);
	follow(f, "MOVED 3 d:1", 0);
	assert_string_equal(follow(f, "ASK 7 ?:1", 0)->address, "b:1");
	assert_string_equal(follow(f, "ASK 7 ?:1", 0)->address, "d:1");
}

static void unknown_fields_and_unknown_hosts_of_a_table_are_skipped(void **state)
{
	fixture *f = *state;

	rl_masters_become_cluster(f->masters);
	learn(f, "*3\r\n*3\r\n:0\r\n:0\r\n*6\r\n+b\r\n:2\r\n+id\r\n*2\r\n+zones\r\n*1\r\n:1\r\n:5\r\n*1\r\n+more\r\n"
		"*3\r\n:1\r\n:1\r\n" NODE(1, "?", 3) "*3\r\n:2\r\n:2\r\n*2\r\n$-1\r\n:4\r\n");
	assert_route(f, 0, 0, "b:2");
	assert_null(rl_masters_owner(f->masters, 1));
	assert_route(f, 2, 0, "a:4");
}

static void a_huge_table_is_used_in_part_and_asked_for_once_a_minute(void **state)
{
	fixture *f = *state;
	const rl_reply *reply;
	char row[512];

	rl_masters_become_cluster(f->masters);
	assert_true(rl_masters_want_slots(f->masters, 0));
	assert_true(rl_reply_reader_feed(f->reader, "*16384\r\n", 8));
	for (int slot = 0; slot < RL_SLOTS; slot++) {
		assert_int_equal(rl_reply_reader_next(f->reader, &reply), RL_REPLY_INCOMPLETE);
		snprintf(row, sizeof(row), "*3\r\n:%d\r\n:%d\r\n*4\r\n+b\r\n:2\r\n+id\r\n*2\r\n+x\r\n+%0400d\r\n", slot, slot, 0);
		assert_true(rl_reply_reader_feed(f->reader, row, strlen(row)));
	}
	assert_int_equal(rl_reply_reader_next(f->reader, &reply), RL_REPLY_COMPLETE);
	assert_true(rl_masters_learn(f->masters, reply, f->dsn));
	assert_string_equal(rl_masters_owner(f->masters, 8000)->address, "b:2");
	assert_null(rl_masters_owner(f->masters, RL_SLOTS - 1));
	follow(f, "MOVED 7 c:3", 0);
	assert_false(rl_masters_want_slots(f->masters, 60 * S - 1));
	assert_true(rl_masters_want_slots(f->masters, 60 * S));
}

static void the_dsn_may_lead_to_a_single_server_later(void **state)
{
	fixture *f = *state;

	follow(f, "MOVED 7 b:2", 0);
	learn(f, "-ERR This instance has cluster support disabled\r\n");
	assert_route(f, 7, 0, "a:1");
	assert_route(f, 7, 1, "a:1");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(slots_are_those_of_redis),
		cmocka_unit_test(redirections_are_read),
		TEST(a_redirection_makes_it_a_cluster),
		TEST(the_slots_are_asked_for_once_a_second_after_a_change_and_otherwise_every_ten),
		TEST(the_answer_to_cluster_slots),
		TEST(a_line_break_in_a_text_causes_no_read_beyond_the_table),
		TEST(an_availability_zone_does_not_change_the_routes),
		TEST(a_node_that_has_left_is_not_followed),
		TEST(an_answer_that_is_none_changes_nothing),
		TEST(others_are_asked_before_a_server_that_failed),
		TEST(a_silent_server_is_spared_for_a_part_of_the_timeout),
		cmocka_unit_test(seeds_are_asked_in_any_order),
		TEST(a_merge_keeps_the_newer_owner_and_fills_the_gaps),
		TEST(the_dsn_and_the_known_nodes_take_turns_while_all_fail),
		TEST(a_redirection_to_the_same_address_needs_a_new_connection),
		TEST(a_silent_name_is_looked_up_again_before_it_is_spared),
		TEST(ask_without_a_host_tries_each_node_with_that_port),
		TEST(unknown_fields_and_unknown_hosts_of_a_table_are_skipped),
		TEST(a_huge_table_is_used_in_part_and_asked_for_once_a_minute),
		TEST(the_dsn_may_lead_to_a_single_server_later),
		TEST(only_so_many_unused_clusters_are_remembered),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
