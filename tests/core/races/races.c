/*
 * Threads with locks of their own that are renewed in the background, for the thread sanitizer: every way to give a lock up,
 * at any moment of a renewal. races DSN
 */
#include "rl_clock.h"
#include "rl_dsn.h"
#include "rl_keeper.h"
#include "rl_lock_calls.h"
#include "rl_process.h"
#include "rl_topology.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

enum { THREADS = 4, ROUNDS = 50, LOCKS = 8, KEEPERS = 2 };

static const char *dsn;
static atomic_int told, refused, explained;

static int64_t hook_now(void *context)
{
	(void) context;
	return rl_clock_now();
}

static int64_t hook_wall(void *context)
{
	(void) context;
	return rl_clock_wall();
}

static int hook_process(void *context)
{
	(void) context;
	return rl_process_id();
}

static bool hook_random(void *context, void *bytes, size_t length)
{
	(void) context;
	return getrandom(bytes, length, 0) == (ssize_t) length;
}

static bool hook_interrupted(void *context)
{
	(void) context;
	return false;
}

static void tell(void *context)
{
	atomic_fetch_add((atomic_int *) context, 1);
}

/* renewer: the client with whose server the thread renews it. */
static void take(rl_lock *lock, rl_client *client, const rl_client *renewer, long thread, int number)
{
	const rl_listener listener = {.tell = tell, .context = &told};
	rl_error error;
	char name[32];

	snprintf(name, sizeof(name), "%ld-%d", thread, number);
	rl_lock_init(lock, client->prefix, rl_slice_text(name), 100, &error);
	if (!rl_keeper_start(client->runtime) || rl_lock_acquire(lock, client, 5000, NULL, &error) != RL_OK
			|| !rl_keeper_keep(lock, renewer, rl_runtime_now(client->runtime) + 3600 * (int64_t) RL_US_PER_S, listener)) {
		atomic_fetch_add(&refused, 1);
		return;
	}
	atomic_store(&lock->kept->listens, true);
}

static void give_up(rl_lock *lock, rl_client *client, int way)
{
	rl_error error;

	rl_lock_is_held(lock, client);
	atomic_fetch_add(&explained, rl_lock_renewal_failure(lock, error.message, sizeof(error.message)));
	switch (way) {
		case 0:
			rl_lock_abandon(lock, client);
			break;
		case 1:
			rl_lock_release_unconfirmed(lock, client);
			break;
		case 2:
			/* Its lease ends it. */
			break;
		case 3:
			rl_lock_renew(lock, client, 200, &error);
			rl_lock_release(lock, client, &error);
			break;
		default:
			rl_lock_release(lock, client, &error);
	}
	rl_lock_free(lock);
}

static void *work(void *number)
{
	unsigned seed = (unsigned) (intptr_t) number;
	rl_masters *masters = NULL;
	rl_runtime runtime = {
		.now = hook_now, .wall = hook_wall, .process = hook_process, .random = hook_random, .interrupted = hook_interrupted,
		.connections = rl_pool_new(), .masters = &masters
	};
	rl_client settings = {
		.runtime = &runtime, .topology = &rl_topology_server, .timeout_us = 5 * RL_US_PER_S,
		.connect_timeout_us = 5 * RL_US_PER_S, .retry_for_us = RL_US_PER_S, .retention_ms = RL_LEASE_RETENTION_MS
	};
	rl_error error;
	rl_endpoint *server = rl_endpoint_parse(dsn, strlen(dsn), &error);
	rl_client *client = rl_client_new(&settings, rl_slice_text("races:"), &server, 1);
	char missing_dsn[512];
	const int missing_length = snprintf(missing_dsn, sizeof(missing_dsn), "%s.missing", dsn);
	rl_endpoint *missing = rl_endpoint_parse(missing_dsn, (size_t) missing_length, &error);
	rl_client *failing = rl_client_new(&settings, rl_slice_text("races:"), &missing, 1);

	for (int round = 0; round < ROUNDS; round++) {
		rl_lock locks[LOCKS];

		for (int i = 0; i < LOCKS; i++) {
			take(&locks[i], client, i % 4 == 0 ? failing : client, (long) (intptr_t) number, i);
		}
		usleep((useconds_t) (rand_r(&seed) % 60000));
		for (int i = 0; i < LOCKS; i++) {
			give_up(&locks[i], client, rand_r(&seed) % 5);
		}
	}
	rl_keeper_hush();
	rl_client_release(failing);
	rl_endpoint_release(missing);
	rl_client_release(client);
	rl_endpoint_release(server);
	rl_pool_free(runtime.connections);
	rl_masters_forget(&masters);
	return NULL;
}

int main(int count, char **arguments)
{
	pthread_t threads[THREADS];

	(void) count;
	dsn = arguments[1];
	/* The keeper ends and begins again, as when a server loads its modules anew. */
	for (int keeper = 0; keeper < KEEPERS; keeper++) {
		for (intptr_t i = 0; i < THREADS; i++) {
			pthread_create(&threads[i], NULL, work, (void *) i);
		}
		for (int i = 0; i < THREADS; i++) {
			pthread_join(threads[i], NULL);
		}
		rl_keeper_stop();
	}
	printf("%d locks, %d of them not granted, listeners called %d times\n", KEEPERS * THREADS * ROUNDS * LOCKS, refused, told);
	return refused > 0 || explained == 0;
}
