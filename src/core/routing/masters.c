#include "rl_masters_private.h"

#include "../base/rl_clock.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

enum {
	/* How many deployments a thread remembers that no client uses now. */
	KNOWN_MAX = 8,
	ASK_EVERY_US = 1 * RL_US_PER_S,
	/* Also if nothing seems to have changed: a node that has left says nothing. */
	REFRESH_US = 10 * RL_US_PER_S,
	/* The sentinels may need a while as well to know who the new master is. */
	REMEMBER_US = 2 * RL_US_PER_S
};

int rl_slot_of(rl_slice key)
{
	const char *open = memchr(key.data, '{', key.length);
	const char *close = open == NULL ? NULL : memchr(open, '}', (size_t) (key.data + key.length - open));
	/* CRC-16/XMODEM of each half byte. */
	static const uint16_t table[] = {
		0x0000, 0x1021, 0x2042, 0x3063, 0x4084, 0x50a5, 0x60c6, 0x70e7,
		0x8108, 0x9129, 0xa14a, 0xb16b, 0xc18c, 0xd1ad, 0xe1ce, 0xf1ef
	};
	unsigned crc = 0;

	if (close != NULL && close > open + 1) {
		key = rl_slice_make(open + 1, (size_t) (close - open - 1));
	}
	for (size_t i = 0; i < key.length; i++) {
		unsigned byte = (unsigned char) key.data[i];

		crc = (crc << 4 ^ table[(crc >> 12 ^ byte >> 4) & 15]) & 0xffff;
		crc = (crc << 4 ^ table[(crc >> 12 ^ byte) & 15]) & 0xffff;
	}
	return (int) (crc & (RL_SLOTS - 1));
}

void rl_masters_revise(rl_masters *masters)
{
	static _Atomic uint64_t last_revision;

	masters->revision = atomic_fetch_add(&last_revision, 1) + 1;
}

int rl_masters_place(rl_masters *masters, const char *host, int port)
{
	rl_server *grown;
	rl_endpoint *endpoint;

	for (int i = 0; i < masters->server_count; i++) {
		if (masters->servers[i].endpoint->port == port && strcmp(masters->servers[i].endpoint->host, host) == 0) {
			masters->servers[i].listed = true;
			return i;
		}
	}
	grown = realloc(masters->servers, (size_t) (masters->server_count + 1) * sizeof(*grown));
	if (grown == NULL) {
		return -1;
	}
	masters->servers = grown;
	endpoint = rl_endpoint_at(masters->dsn, host, port);
	if (endpoint == NULL || masters->server_count >= UINT16_MAX) {
		rl_endpoint_release(endpoint);
		return -1;
	}
	endpoint->deployment = masters;
	masters->servers[masters->server_count] = (rl_server) {.endpoint = endpoint, .listed = true};
	return masters->server_count++;
}

rl_server *rl_masters_entry(const rl_masters *masters, const rl_endpoint *endpoint)
{
	for (int i = 0; i < masters->server_count; i++) {
		if (strcmp(masters->servers[i].endpoint->address, endpoint->address) == 0) {
			return &masters->servers[i];
		}
	}
	return NULL;
}

/* Drops what nobody uses, the longest unused first. */
static void limit_known(rl_masters **known)
{
	int count = 0;

	while (*known != NULL) {
		rl_masters *masters = *known;

		if (masters->references == 1 && ++count > KNOWN_MAX) {
			*known = masters->next;
			rl_masters_release(masters);
		} else {
			known = &masters->next;
		}
	}
}

/* Later clients with the same DSN find what this one knows. */
static void remember(rl_masters *masters)
{
	if (masters->known != NULL) {
		masters->references++;
		masters->next = *masters->known;
		*masters->known = masters;
		limit_known(masters->known);
	}
}

/* False: no memory. */
static bool add_seed(rl_masters *masters, const rl_endpoint *seed)
{
	const int place = rl_masters_place(masters, seed->host, seed->port);

	if (place >= 0) {
		masters->servers[place].in_dsn = true;
		masters->servers[place].listed = false;
	}
	return place >= 0;
}

/* From now on this is a cluster. False: no memory, or it is behind sentinels. */
static bool become_cluster(rl_masters *masters)
{
	if (masters->owners != NULL) {
		return true;
	}
	if (masters->dsn->sentinel != NULL || !add_seed(masters, masters->dsn)) {
		return false;
	}
	for (int i = 1; i < masters->dsn->seed_count; i++) {
		if (!add_seed(masters, masters->dsn->seeds[i])) {
			return false;
		}
	}
	masters->owners = calloc(RL_SLOTS, sizeof(*masters->owners));
	if (masters->owners == NULL) {
		return false;
	}
	masters->changed = masters->can_change = true;
	masters->dsn->deployment = masters;
	remember(masters);
	return true;
}

void rl_masters_become_cluster(rl_masters *masters)
{
	become_cluster(masters);
}

rl_masters *rl_masters_find(rl_masters **known, rl_endpoint *dsn)
{
	rl_masters *masters;

	for (masters = known == NULL ? NULL : *known; masters != NULL; masters = masters->next) {
		if (masters->dsn->persistent == dsn->persistent && strcmp(masters->dsn->identity, dsn->identity) == 0) {
			masters->references++;
			return masters;
		}
	}
	masters = calloc(1, sizeof(*masters));
	if (masters == NULL) {
		return NULL;
	}
	masters->references = 1;
	masters->known = known;
	masters->dsn = rl_endpoint_retain(dsn);
	if (dsn->sentinel != NULL) {
		masters->can_change = true;
		remember(masters);
		return masters;
	}
	masters->supposed = dsn->seed_count > 0;
	if (masters->supposed && !become_cluster(masters)) {
		rl_masters_release(masters);
		return NULL;
	}
	return masters;
}

void rl_masters_release(rl_masters *masters)
{
	if (masters == NULL || --masters->references > 0) {
		return;
	}
	for (int i = 0; i < masters->server_count; i++) {
		rl_endpoint_release(masters->servers[i].endpoint);
	}
	rl_buffer_free(&masters->releases[0]);
	rl_buffer_free(&masters->releases[1]);
	free(masters->servers);
	free(masters->owners);
	rl_endpoint_release(masters->dsn);
	free(masters);
}

void rl_masters_forget(rl_masters **known)
{
	while (*known != NULL) {
		rl_masters *masters = *known;

		*known = masters->next;
		rl_masters_release(masters);
	}
}

rl_endpoint *rl_masters_server(rl_masters *masters, rl_slice host, int port)
{
	char name[256];
	int place;

	snprintf(name, sizeof(name), "%.*s", (int) host.length, host.data);
	place = rl_masters_place(masters, name, port);
	return place < 0 ? NULL : masters->servers[place].endpoint;
}

void rl_masters_note_release(rl_masters *masters, const rl_command *command, int64_t moment)
{
	size_t length;

	if (masters->dsn->sentinel == NULL) {
		return;
	}
	if (moment >= masters->releases_until) {
		rl_buffer spare = masters->releases[1];

		masters->releases[1] = masters->releases[0];
		masters->releases[0] = spare;
		masters->releases[0].length = 0;
		masters->releases_until = moment + REMEMBER_US;
	}
	/* Each behind its length. */
	length = masters->releases[0].length;
	if (!rl_buffer_append(&masters->releases[0], (const char *) &length, sizeof(length))
			|| !rl_command_copy(command, &masters->releases[0])) {
		masters->releases[0].length = length;
		return;
	}
	length = masters->releases[0].length - length - sizeof(length);
	memcpy(masters->releases[0].data + masters->releases[0].length - length - sizeof(length), &length, sizeof(length));
}

static void send_again(rl_buffer *releases, rl_endpoint *server, rl_pool *pool)
{
	for (size_t at = 0; at < releases->length;) {
		rl_command command;
		size_t length;

		memcpy(&length, releases->data + at, sizeof(length));
		at += sizeof(length);
		rl_command_restore(&command, rl_slice_make(releases->data + at, length));
		rl_pool_return(pool, server, &command);
		at += length;
	}
	releases->length = 0;
}

void rl_masters_set(rl_masters *masters, rl_endpoint *server, rl_pool *pool)
{
	if (masters->last_master != server) {
		rl_masters_revise(masters);
		send_again(&masters->releases[1], server, pool);
		send_again(&masters->releases[0], server, pool);
	}
	masters->master = masters->last_master = server;
}

bool rl_masters_want_sentinels(rl_masters *masters, int64_t moment)
{
	if (masters == NULL || masters->master == NULL || moment < masters->ask_at) {
		return false;
	}
	masters->ask_at = moment + ASK_EVERY_US;
	return true;
}

rl_endpoint *rl_masters_owner(const rl_masters *masters, int slot)
{
	if (masters->owners == NULL) {
		return masters->can_change ? masters->last_master : masters->dsn;
	}
	return masters->owners[slot] == 0 ? NULL : masters->servers[masters->owners[slot] - 1].endpoint;
}

bool rl_masters_want_slots(rl_masters *masters, int64_t moment)
{
	if (moment < masters->ask_at + (masters->changed ? 0 : REFRESH_US)
			|| moment < masters->table_asked_at + masters->table_pause_us) {
		return false;
	}
	masters->table_asked_at = moment;
	masters->ask_at = moment + ASK_EVERY_US;
	return true;
}
