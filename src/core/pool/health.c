#include "rl_health.h"

#include "../base/rl_clock.h"

#include <stdlib.h>
#include <string.h>

enum {
	/* The most records in a list. A server that is gone for good never answers, so old records must be evicted. */
	RECORDS_MAX = 64,
	LEAST_BACKOFF_US = 20 * RL_US_PER_MS,
	MOST_BACKOFF_US = 2000 * RL_US_PER_MS
};

static void remove_first(rl_health **list)
{
	rl_health *gone = *list;

	*list = gone->next;
	rl_buffer_free(&gone->key);
	free(gone);
}

rl_health *rl_health_find(rl_health *list, const rl_endpoint *server)
{
	while (list != NULL && strcmp(list->address, server->address) != 0) {
		list = list->next;
	}
	return list;
}

rl_health *rl_health_add(rl_health **list, const rl_endpoint *server, int64_t moment)
{
	const size_t size = strlen(server->address) + 1;
	rl_health *health = rl_health_find(*list, server);

	if (health != NULL) {
		return health;
	}
	health = calloc(1, sizeof(*health) + size);
	if (health == NULL) {
		return NULL;
	}
	memcpy(health->address, server->address, size);
	health->failing_since = moment;
	health->next = *list;
	*list = health;
	for (int i = 0; i < RECORDS_MAX && *list != NULL; i++) {
		list = &(*list)->next;
	}
	rl_health_remove_all(list);
	return health;
}

void rl_health_remove(rl_health **list, const rl_endpoint *server)
{
	while (*list != NULL && strcmp((*list)->address, server->address) != 0) {
		list = &(*list)->next;
	}
	if (*list != NULL) {
		remove_first(list);
	}
}

void rl_health_remove_all(rl_health **list)
{
	while (*list != NULL) {
		remove_first(list);
	}
}

void rl_health_back_off(rl_health *health, int64_t moment)
{
	health->backoff_us = health->backoff_us == 0
		? LEAST_BACKOFF_US
		: rl_clock_earlier(2 * health->backoff_us, MOST_BACKOFF_US);
	health->retry_at = moment + health->backoff_us;
}

bool rl_health_any_spared(const rl_health *list, int64_t moment)
{
	while (list != NULL && moment >= list->unreachable_until && moment >= list->congested_until) {
		list = list->next;
	}
	return list != NULL;
}
