/* Looking host names up in threads, within a deadline; and connecting to one of several addresses. */
#ifndef _GNU_SOURCE
# define _GNU_SOURCE 1   /* RTLD_NEXT */
#endif
#include "peer.h"

#include "rl_resolver.h"

#include <dirent.h>
#include <dlfcn.h>
#include <netdb.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/wait.h>

/*
 * The look-up that the core calls, before the one of the system: names that end in ".slow" are answered when the test
 * says so, so that no test depends on a name server.
 */
static atomic_bool answer_slow_names;
static atomic_int slow_names_asked;
static atomic_int questions_lost;        /* so many of them, the first ones, are answered only when the test ends */
static atomic_bool test_has_ended;
static atomic_int answer_code;           /* 0: an address */
static atomic_bool has_moved;            /* two.slow leads to 127.0.0.1, as the others do */

static void nap(void)
{
	struct timespec pause = {.tv_nsec = 1000000};

	nanosleep(&pause, NULL);
}

int getaddrinfo(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **addresses)
{
	int (*real)(const char *, const char *, const struct addrinfo *, struct addrinfo **);
	size_t length = strlen(host);
	bool two;
	int code, number;

	*(void **) &real = dlsym(RTLD_NEXT, "getaddrinfo");
	if ((hints->ai_flags & AI_NUMERICHOST) != 0 || length < 5 || strcmp(host + length - 5, ".slow") != 0) {
		return real(host, port, hints, addresses);
	}
	number = atomic_fetch_add(&slow_names_asked, 1);
	while (!atomic_load(&test_has_ended) && (number < atomic_load(&questions_lost) || !atomic_load(&answer_slow_names))) {
		nap();
	}
	if (atomic_load(&answer_code) != 0) {
		return atomic_load(&answer_code);
	}
	two = strcmp(host, "two.slow") == 0 && !atomic_load(&has_moved);
	code = real(two ? "127.0.0.2" : "127.0.0.1", port, hints, addresses);
	if (code == 0 && two) {
		code = real("127.0.0.3", port, hints, &(*addresses)->ai_next);
	}
	return code;
}

static int begin(void **state)
{
	(void) state;
	atomic_store(&answer_slow_names, false);
	atomic_store(&slow_names_asked, 0);
	atomic_store(&questions_lost, 0);
	atomic_store(&test_has_ended, false);
	atomic_store(&answer_code, 0);
	atomic_store(&has_moved, false);
	return 0;
}

static int count_threads(void)
{
	DIR *threads = opendir("/proc/self/task");
	const struct dirent *entry;
	int count = 0;

	assert_non_null(threads);
	while ((entry = readdir(threads)) != NULL) {
		count += entry->d_name[0] != '.';
	}
	closedir(threads);
	return count;
}

/* Lets every look-up end, so that the next test begins with none. */
static int end(void **state)
{
	int64_t until = rl_clock_now() + PATIENCE_US;

	(void) state;
	atomic_store(&test_has_ended, true);
	while (count_threads() > 1 && rl_clock_now() < until) {
		nap();
	}
	return count_threads() == 1 ? 0 : -1;
}

static rl_resolver *start(const char *host)
{
	rl_error error = {0};
	rl_resolver *resolver = rl_resolver_start(host, &error);

	if (resolver == NULL) {
		fail_msg("%s", error.message);
	}
	return resolver;
}

/* Waits for the answer. Returns how many addresses there are. */
static int take(rl_resolver *resolver, rl_error *error)
{
	struct pollfd descriptor = {.fd = rl_resolver_descriptor(resolver), .events = POLLIN};
	rl_addresses addresses;

	assert_int_equal(poll(&descriptor, 1, PATIENCE_US / 1000), 1);
	assert_true(rl_resolver_take(resolver, 7000, &addresses, error));
	for (int i = 0; i < addresses.count; i++) {
		assert_int_equal(ntohs(addresses.list[i].v4.sin_port), 7000);
	}
	return addresses.count;
}

/* Looks a name up, from the question to the answer, so that it is remembered. */
static void learn(const char *host)
{
	rl_error error;

	atomic_store(&answer_slow_names, true);
	assert_true(take(start(host), &error) > 0);
	atomic_store(&answer_slow_names, false);
}

static bool is_known(const char *host)
{
	rl_addresses addresses;

	return rl_resolver_recall(host, 1, &addresses);
}

static void an_address_in_numbers_needs_no_thread(void **state)
{
	static const char *const hosts[] = {"127.0.0.1", "::1", "10.0.0.255"};

	(void) state;
	for (int i = 0; i < COUNT(hosts); i++) {
		rl_error error;
		rl_addresses addresses;
		rl_resolver *resolver = start(hosts[i]);

		assert_int_equal(rl_resolver_descriptor(resolver), -1);
		assert_true(rl_resolver_take(resolver, 6379, &addresses, &error));
		assert_int_equal(addresses.count, 1);
		if (addresses.list[0].any.sa_family == AF_INET) {
			assert_int_equal(ntohs(addresses.list[0].v4.sin_port), 6379);
		} else {
			assert_int_equal(ntohs(addresses.list[0].v6.sin6_port), 6379);
		}
		assert_false(is_known(hosts[i]));
	}
}

static void a_name_is_looked_up_meanwhile(void **state)
{
	rl_error error;
	rl_addresses addresses;
	rl_resolver *resolver = start("redis.slow");

	(void) state;
	assert_true(rl_resolver_descriptor(resolver) >= 0);
	assert_false(rl_resolver_take(resolver, 7000, &addresses, &error));
	atomic_store(&answer_slow_names, true);
	assert_int_equal(take(resolver, &error), 1);
}

static void a_name_that_nobody_knows(void **state)
{
	rl_error error;

	(void) state;
	learn("gone.slow");
	assert_true(is_known("gone.slow"));
	atomic_store(&answer_code, EAI_NONAME);
	atomic_store(&answer_slow_names, true);
	assert_int_equal(take(start("gone.slow"), &error), 0);
	assert_int_equal(error.status, RL_CONNECTION);
	assert_contains(error.message, "could not resolve host \"gone.slow\"");
	/* It is the name server's word. */
	assert_false(is_known("gone.slow"));
}

/* No name server answers: what the last one said still holds. */
static void without_an_answer_the_last_one_serves(void **state)
{
	rl_error error;

	(void) state;
	learn("redis.slow");
	atomic_store(&answer_code, EAI_AGAIN);
	atomic_store(&answer_slow_names, true);
	assert_int_equal(take(start("redis.slow"), &error), 1);
	assert_int_equal(take(start("redis.slow"), &error), 1);
	assert_int_equal(take(start("never-seen.slow"), &error), 0);
	assert_contains(error.message, "could not resolve host");
}

static void giving_up_before_and_after_the_answer(void **state)
{
	rl_resolver *early = start("redis.slow");
	rl_resolver *late = start("redis.slow");
	struct pollfd descriptor = {.fd = rl_resolver_descriptor(late), .events = POLLIN};

	(void) state;
	rl_resolver_abandon(early);
	rl_resolver_abandon(NULL);
	atomic_store(&answer_slow_names, true);
	assert_int_equal(poll(&descriptor, 1, PATIENCE_US / 1000), 1);
	rl_resolver_abandon(late);
}

static void callers_of_one_name_share_a_look_up(void **state)
{
	rl_resolver *resolvers[50];
	rl_error error;

	(void) state;
	for (int i = 0; i < COUNT(resolvers); i++) {
		resolvers[i] = start("redis.slow");
	}
	rl_resolver_abandon(resolvers[0]);
	atomic_store(&answer_slow_names, true);
	for (int i = 1; i < COUNT(resolvers); i++) {
		assert_int_equal(take(resolvers[i], &error), 1);
	}
	assert_int_equal(atomic_load(&slow_names_asked), 1);
	/* It is over: the next one asks anew. */
	assert_int_equal(take(start("redis.slow"), &error), 1);
	assert_int_equal(atomic_load(&slow_names_asked), 2);
}

/* More names than there are threads, and than are remembered. */
static void many_names_wait_for_a_thread(void **state)
{
	rl_resolver *resolvers[100];
	rl_error error;
	char host[32];
	int known = 0;

	(void) state;
	for (int i = 0; i < COUNT(resolvers); i++) {
		snprintf(host, sizeof(host), "node%d.slow", i);
		resolvers[i] = start(host);
	}
	assert_in_range(count_threads(), 2, 33);
	atomic_store(&answer_slow_names, true);
	for (int i = 0; i < COUNT(resolvers); i++) {
		assert_int_equal(take(resolvers[i], &error), 1);
	}
	assert_int_equal(atomic_load(&slow_names_asked), COUNT(resolvers));
	for (int i = 0; i < COUNT(resolvers); i++) {
		snprintf(host, sizeof(host), "node%d.slow", i);
		known += is_known(host);
	}
	assert_int_equal(known, 64);
}

/* The C library would wait for 5 s before it sends its question again. */
static void a_lost_question_is_asked_again(void **state)
{
	rl_resolver *first = start("lost.slow");
	rl_resolver *second;
	rl_error error;
	int64_t until = rl_clock_now() + RL_US_PER_S;

	(void) state;
	atomic_store(&questions_lost, 1);
	atomic_store(&answer_slow_names, true);
	while (rl_clock_now() <= until) {
		nap();
	}
	second = start("lost.slow");
	assert_int_equal(take(second, &error), 1);
	assert_int_equal(take(first, &error), 1);
	assert_int_equal(atomic_load(&slow_names_asked), 2);
}

static void expect_child_to_succeed(pid_t child)
{
	int status;

	assert_true(child > 0);
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_true(WIFEXITED(status));
	assert_int_equal(WEXITSTATUS(status), 0);
}

static void a_forked_child_looks_up_for_itself(void **state)
{
	rl_resolver *ours = start("redis.slow");
	rl_error error;
	pid_t child;

	(void) state;
	learn("known.slow");
	child = fork();
	if (child == 0) {
		struct pollfd descriptor = {.events = POLLIN};
		rl_addresses addresses;
		rl_resolver *resolver;

		alarm(PATIENCE_US / RL_US_PER_S);
		/* The thread that looks it up is in the parent only. */
		rl_resolver_abandon(ours);
		atomic_store(&answer_slow_names, true);
		resolver = rl_resolver_start("redis.slow", &error);
		descriptor.fd = resolver == NULL ? -1 : rl_resolver_descriptor(resolver);
		_exit(poll(&descriptor, 1, PATIENCE_US / 1000) == 1 && rl_resolver_take(resolver, 1, &addresses, &error)
			&& addresses.count == 1 && is_known("known.slow") ? 0 : 1);
	}
	expect_child_to_succeed(child);
	atomic_store(&answer_slow_names, true);
	assert_int_equal(take(ours, &error), 1);
}

static atomic_bool stop_asking;

static void *keep_asking(void *argument)
{
	(void) argument;
	while (!atomic_load(&stop_asking)) {
		rl_addresses addresses;

		rl_resolver_recall("redis.slow", 1, &addresses);
	}
	return NULL;
}

/* Whoever holds the lock as the process forks does not exist in the child. */
static void a_forked_child_finds_the_lock_free(void **state)
{
	pthread_t thread;

	(void) state;
	atomic_store(&stop_asking, false);
	assert_int_equal(pthread_create(&thread, NULL, keep_asking, NULL), 0);
	for (int i = 0; i < 200; i++) {
		pid_t child = fork();

		if (child == 0) {
			alarm(PATIENCE_US / RL_US_PER_S);
			is_known("redis.slow");
			_exit(0);
		}
		expect_child_to_succeed(child);
	}
	atomic_store(&stop_asking, true);
	pthread_join(thread, NULL);
}

/* Whether a thread of this program blocks SIGALRM. */
static bool blocks_alarm(const char *thread)
{
	char path[300];
	char line[256];
	/* A thread that has ended meanwhile takes none either. */
	uint64_t mask = UINT64_MAX;
	FILE *status;

	snprintf(path, sizeof(path), "/proc/self/task/%s/status", thread);
	status = fopen(path, "r");
	while (status != NULL && fgets(line, sizeof(line), status) != NULL) {
		if (strncmp(line, "SigBlk:", 7) == 0) {
			mask = strtoull(line + 7, NULL, 16);
		}
	}
	if (status != NULL) {
		fclose(status);
	}
	return (mask & (1u << (SIGALRM - 1))) != 0;
}

/* The application's signals are for its own threads: a handler of PHP must not run in ours. */
static void the_threads_take_no_signals(void **state)
{
	rl_resolver *resolver = start("redis.slow");
	char main_thread[32];
	const struct dirent *entry;
	DIR *threads;
	int others = 0;

	(void) state;
	while (atomic_load(&slow_names_asked) == 0) {
		nap();
	}
	snprintf(main_thread, sizeof(main_thread), "%d", (int) getpid());
	assert_false(blocks_alarm(main_thread));
	threads = opendir("/proc/self/task");
	assert_non_null(threads);
	while ((entry = readdir(threads)) != NULL) {
		if (entry->d_name[0] != '.' && strcmp(entry->d_name, main_thread) != 0) {
			others++;
			assert_true(blocks_alarm(entry->d_name));
		}
	}
	closedir(threads);
	assert_true(others >= 1);
	rl_resolver_abandon(resolver);
}

/* ------------------------------------------------------------------------------------------------- in a connection */

static void a_connection_waits_for_its_look_up(void **state)
{
	peer peer;
	rl_endpoint *endpoint;
	rl_connection *connection;
	const rl_reply *reply;
	int64_t began;
	int server;

	(void) state;
	peer_listen_tcp(&peer, "redis.slow", 16);
	endpoint = endpoint_of(peer.dsn);
	connection = rl_connection_open(endpoint);
	assert_int_equal(receive_within(connection, &reply, 30000), RL_PENDING);
	assert_false(rl_connection_is_ready(connection));
	assert_true(rl_connection_is_usable(connection));
	atomic_store(&answer_slow_names, true);
	began = rl_clock_now();
	become_ready(connection);
	assert_true(rl_clock_now() - began < PATIENCE_US / 2);
	server = peer_accept(&peer);
	rl_connection_close(connection);
	peer_expect_end(server);
	close(server);
	rl_endpoint_release(endpoint);
	peer_end(&peer);
}

static void a_connection_to_a_name_that_nobody_knows(void **state)
{
	rl_endpoint *endpoint = endpoint_of("redis://unknown.slow");
	rl_connection *connection = rl_connection_open(endpoint);

	(void) state;
	atomic_store(&answer_code, EAI_NONAME);
	atomic_store(&answer_slow_names, true);
	expect_failure(connection, RL_CONNECTION, "could not resolve host");
	rl_connection_close(connection);
	rl_endpoint_release(endpoint);
}

static void a_connection_is_closed_during_its_look_up(void **state)
{
	rl_endpoint *endpoint = endpoint_of("redis://redis.slow");
	rl_connection *connection = rl_connection_open(endpoint);

	(void) state;
	rl_connection_close(connection);
	/* The thread does not need what is freed here. */
	rl_endpoint_release(endpoint);
}

static void a_connection_is_closed_after_its_look_up(void **state)
{
	rl_endpoint *endpoint = endpoint_of("redis://redis.slow");
	rl_connection *connection = rl_connection_open(endpoint);

	(void) state;
	atomic_store(&answer_slow_names, true);
	assert_true(rl_connection_wait(&connection, 1, rl_clock_now(), rl_clock_now() + PATIENCE_US));
	rl_connection_close(connection);
	rl_endpoint_release(endpoint);
}

/* A look-up that took too long for one call serves the next one, and a name server that is silent harms nobody. */
static void a_connection_uses_the_last_answer_while_the_look_up_is_silent(void **state)
{
	peer peer;
	rl_endpoint *endpoint;
	rl_connection *connection;

	(void) state;
	peer_listen_tcp(&peer, "late.slow", 16);
	endpoint = endpoint_of(peer.dsn);
	connection = rl_connection_open(endpoint);
	rl_connection_close(connection);
	atomic_store(&answer_slow_names, true);
	while (!is_known("late.slow")) {
		nap();
	}
	atomic_store(&answer_slow_names, false);
	for (int i = 0; i < 2; i++) {
		connection = rl_connection_open(endpoint);
		become_ready(connection);
		rl_connection_close(connection);
	}
	rl_endpoint_release(endpoint);
	peer_end(&peer);
}

/* The last answer leads to nobody any more; the new one comes late, but in time. */
static void a_connection_prefers_the_new_answer(void **state)
{
	peer peer;
	rl_endpoint *endpoint;
	rl_connection *connection;
	const rl_reply *reply;

	(void) state;
	learn("two.slow");
	atomic_store(&has_moved, true);
	peer_listen_tcp(&peer, "two.slow", 16);
	endpoint = endpoint_of(peer.dsn);
	connection = rl_connection_open(endpoint);
	assert_int_equal(receive_within(connection, &reply, 400 * RL_US_PER_MS), RL_PENDING);
	atomic_store(&answer_slow_names, true);
	become_ready(connection);
	rl_connection_close(connection);
	rl_endpoint_release(endpoint);
	peer_end(&peer);
}

/* A listener at that address, on any port if it is 0. Returns the port. */
static int listen_at(const char *address, int port, int backlog, int *listener)
{
	struct sockaddr_in name = {.sin_family = AF_INET, .sin_port = htons((uint16_t) port)};
	socklen_t length = sizeof(name);

	name.sin_addr.s_addr = inet_addr(address);
	*listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	assert_int_equal(bind(*listener, (const struct sockaddr *) &name, sizeof(name)), 0);
	assert_int_equal(listen(*listener, backlog), 0);
	assert_int_equal(getsockname(*listener, (struct sockaddr *) &name, &length), 0);
	return ntohs(name.sin_port);
}

/* Fills the queue of a listener: Linux drops the packets of whoever comes next, as a firewall does. */
static int fill(const char *address, int port)
{
	struct sockaddr_in name = {.sin_family = AF_INET, .sin_port = htons((uint16_t) port)};
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	name.sin_addr.s_addr = inet_addr(address);
	assert_int_equal(connect(fd, (const struct sockaddr *) &name, sizeof(name)), 0);
	return fd;
}

static void the_second_address_is_tried_beside_a_silent_one(void **state)
{
	static const int64_t within[] = {0, 100 * RL_US_PER_MS};
	char dsn[64];
	int silent, good, filler, port;

	(void) state;
	port = listen_at("127.0.0.2", 0, 0, &silent);
	listen_at("127.0.0.3", port, 16, &good);
	filler = fill("127.0.0.2", port);
	snprintf(dsn, sizeof(dsn), "redis://two.slow:%d", port);
	atomic_store(&answer_slow_names, true);
	for (int i = 0; i < COUNT(within); i++) {
		rl_endpoint *endpoint = endpoint_of(dsn);
		rl_connection *connection;
		int64_t began = rl_clock_now();

		endpoint->connect_within_us = within[i];
		connection = rl_connection_open(endpoint);
		become_ready(connection);
		/* After a while, and with little time after half of it. */
		assert_true(rl_clock_now() - began >= (within[i] == 0 ? 250 : 50) * RL_US_PER_MS);
		rl_connection_close(connection);
		rl_endpoint_release(endpoint);
	}
	close(filler);
	close(silent);
	close(good);
}

/* What a daemon prints would otherwise look like the end of a look-up. */
static void its_sockets_keep_off_closed_standard_streams(void **state)
{
	const pid_t child = fork();
	int status;

	(void) state;
	if (child == 0) {
		int pair[2];

		close(STDIN_FILENO);
		close(STDOUT_FILENO);
		close(STDERR_FILENO);
		_exit(rl_socket_pair(pair) && pair[0] > STDERR_FILENO && pair[1] > STDERR_FILENO ? 0 : 1);
	}
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_int_equal(status, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(an_address_in_numbers_needs_no_thread),
		TEST(a_name_is_looked_up_meanwhile),
		TEST(a_name_that_nobody_knows),
		TEST(giving_up_before_and_after_the_answer),
		TEST(without_an_answer_the_last_one_serves),
		TEST(callers_of_one_name_share_a_look_up),
		TEST(many_names_wait_for_a_thread),
		TEST(a_lost_question_is_asked_again),
		TEST(a_forked_child_looks_up_for_itself),
		TEST(a_forked_child_finds_the_lock_free),
		TEST(the_threads_take_no_signals),
		TEST(its_sockets_keep_off_closed_standard_streams),
		TEST(a_connection_waits_for_its_look_up),
		TEST(a_connection_to_a_name_that_nobody_knows),
		TEST(a_connection_is_closed_during_its_look_up),
		TEST(a_connection_is_closed_after_its_look_up),
		TEST(a_connection_uses_the_last_answer_while_the_look_up_is_silent),
		TEST(a_connection_prefers_the_new_answer),
		TEST(the_second_address_is_tried_beside_a_silent_one),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
