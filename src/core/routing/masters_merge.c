/* Passes one thread's map of a deployment on to another thread. */
#include "rl_masters_private.h"

#include <stdlib.h>

/*
 * Copies a cluster's nodes and slots. Unless `from` is newer, it only fills gaps. Returns false if there is no memory.
 */
static bool merge_cluster(rl_masters *into, const rl_masters *from, bool newer)
{
	/* Translates the values of from->owners to those of into->owners. */
	uint16_t *owners = calloc((size_t) from->server_count + 1, sizeof(*owners));

	rl_masters_become_cluster(into);
	if (owners == NULL || into->owners == NULL) {
		free(owners);
		return false;
	}
	for (int i = 0; i < from->server_count; i++) {
		const rl_server *server = &from->servers[i];
		int place = server->listed ? rl_masters_place(into, server->endpoint->host, server->endpoint->port) : -1;

		if (place >= 0 && server->id[0] != '\0' && (newer || into->servers[place].id[0] == '\0')) {
			memcpy(into->servers[place].id, server->id, sizeof(server->id));
		}
		owners[i + 1] = (uint16_t) (place + 1);
	}
	for (int slot = 0; slot < RL_SLOTS; slot++) {
		if (owners[from->owners[slot]] != 0 && (newer || into->owners[slot] == 0)) {
			into->owners[slot] = owners[from->owners[slot]];
		}
	}
	if (newer) {
		into->table_pause_us = from->table_pause_us;
		into->table_asked_at = from->table_asked_at;
	}
	into->supposed = into->supposed && from->supposed;
	free(owners);
	return true;
}

/* Copies the master that the sentinels have named. Returns false if there is no memory. */
static bool merge_master(rl_masters *into, const rl_endpoint *master)
{
	rl_endpoint *copy = rl_masters_server(into, rl_slice_text(master->host), master->port);

	if (copy != NULL) {
		into->master = into->last_master = copy;
	}
	return copy != NULL;
}

void rl_masters_merge(rl_masters *into, const rl_masters *from)
{
	bool newer, merged = true;

	if (into == NULL || from == NULL || from->revision == into->merged) {
		return;
	}
	newer = from->revision > into->revision;
	if (from->owners != NULL) {
		merged = merge_cluster(into, from, newer);
	} else if (newer && from->last_master != NULL) {
		into->lookup_us = from->lookup_us;
		merged = merge_master(into, from->last_master);
	}
	if (merged) {
		into->merged = from->revision;
		into->revision = newer ? from->revision : into->revision;
	}
}
