/* What servers answer that know of each other: redirections, and the commands that a single server does not have. */
#include "cluster.h"

#include "profile.h"

#include "rl_masters.h"

#include <stdio.h>
#include <string.h>

bool cluster_may_be_imitated;

static void reply(wire *wire, const char *text)
{
	wire_reply(wire, text, strlen(text));
}

static void redirect(wire *wire, const char *how, store_text key, int to)
{
	char text[64];

	sim_counts[SIM_REDIRECTED]++;
	snprintf(text, sizeof(text), "-%s %d 127.0.0.1:%d\r\n", how, rl_slot_of(rl_slice_make(key.data, key.length)),
		cluster_port(to));
	sim_trace("n%d tells c%d: %.*s", wire->node, wire->client, (int) strlen(text) - 2, text);
	reply(wire, text);
}

static void refuse(wire *wire, const char *text)
{
	sim_counts[SIM_REDIRECTED]++;
	sim_trace("n%d tells c%d: %.*s", wire->node, wire->client, (int) strlen(text) - 2, text);
	reply(wire, text);
}

static int shard_size(void)
{
	return (RL_SLOTS + sim_profile.masters - 1) / sim_profile.masters;
}

int cluster_shard(store_text key)
{
	return sim_profile.sharded ? rl_slot_of(rl_slice_make(key.data, key.length)) / shard_size() : 0;
}

/* As this node sees it. */
static int master_of(const node *node, int shard)
{
	return shard == 0 ? node->owner : shard;
}

bool cluster_turns_away(node *node, wire *wire, const store_text *keys, int count)
{
	const int number = node_number(node);
	const bool asking = wire->asking;
	const int owner = count > 0 ? master_of(node, cluster_shard(keys[0])) : number;
	int missing = 0;

	wire->asking = false;
	if (!sim_profile.cluster || sim_profile.sentinels > 0 || count == 0) {
		return false;
	}
	node->store.time_us = node_clock(node);
	for (int i = 0; i < count && (node->migrating || node->importing); i++) {
		missing += store_find(&node->store, keys[i]) == NULL;
	}
	if (node->joins || cluster_is_down(node)) {
		refuse(wire, "-CLUSTERDOWN The cluster is down\r\n");
		return true;
	}
	/* The source of Redis 6 answers ASK even if it has some of the keys. */
	if ((node->migrating && missing > 0 && missing < count && !sim_profile.redis6)
			|| (node->importing && asking && missing > 0 && count > 1)) {
		refuse(wire, "-TRYAGAIN Multiple keys request during rehashing of slot\r\n");
		return true;
	}
	if (node->migrating && missing > 0) {
		redirect(wire, "ASK", keys[0], cluster_target());
		return true;
	}
	if (owner == number || (node->importing && asking)) {
		return false;
	}
	redirect(wire, "MOVED", keys[0], owner);
	return true;
}

static int write_server(char *text, size_t size, int number)
{
	return snprintf(text, size, "*4\r\n$9\r\n127.0.0.1\r\n:%d\r\n$2\r\nid\r\n*0\r\n", cluster_port(number));
}

static size_t write_range(char *text, size_t size, int master, int first, int last)
{
	int replicas = 0;
	size_t used;

	for (int i = 0; i < cluster_servers(); i++) {
		replicas += node_all[i].follows == master;
	}
	used = (size_t) snprintf(text, size, "*%d\r\n:%d\r\n:%d\r\n", 3 + replicas, first, last);
	used += (size_t) write_server(text + used, size - used, master);
	for (int i = 0; i < cluster_servers(); i++) {
		if (node_all[i].follows == master) {
			used += (size_t) write_server(text + used, size - used, i);
		}
	}
	return used;
}

static void tell_shards(const node *node, wire *wire)
{
	char text[2048];
	size_t used = (size_t) snprintf(text, sizeof(text), "*%d\r\n", sim_profile.masters);

	for (int i = 0; i < sim_profile.masters; i++) {
		int end = i + 1 == sim_profile.masters ? RL_SLOTS : (i + 1) * shard_size();

		used += write_range(text + used, sizeof(text) - used, master_of(node, i), i * shard_size(), end - 1);
	}
	wire_reply(wire, text, used);
}

/* Every master has a slot of its own that nobody uses, and the owner all the others. */
static void tell_slots(const node *node, wire *wire)
{
	char text[2048];
	size_t used;
	int count = 0;

	for (int i = 0; i < cluster_servers(); i++) {
		count += node_all[i].follows < 0 || i == node->owner;
	}
	used = (size_t) snprintf(text, sizeof(text), "*%d\r\n", count);
	for (int i = 0; i < cluster_servers(); i++) {
		if (i == node->owner) {
			used += write_range(text + used, sizeof(text) - used, i, SIM_NODES, RL_SLOTS - 1);
		} else if (node_all[i].follows < 0) {
			used += write_range(text + used, sizeof(text) - used, i, i, i);
		}
	}
	wire_reply(wire, text, used);
}

bool cluster_run(node *node, wire *wire, const store_text *arguments)
{
	static const char *const names[] = {"CLUSTER", "ASKING", "WAIT", "SENTINEL"};
	char text[64];
	int which = 0;

	while (which < 4 && !store_same(arguments[0], (store_text) {names[which], strlen(names[which])})) {
		which++;
	}
	if (!sim_profile.cluster && cluster_may_be_imitated && which <= 1) {
		reply(wire, "-ERR This instance has cluster support disabled\r\n");
		return true;
	}
	switch (sim_profile.cluster ? which : 4) {
		case 0:
			(sim_profile.sharded ? tell_shards : tell_slots)(node, wire);
			return true;
		case 1:
			wire->asking = true;
			reply(wire, "+OK\r\n");
			return true;
		case 2:
			if (node->follows >= 0) {
				reply(wire, "-ERR WAIT cannot be used with replica instances.\r\n");
			} else {
				cluster_wait(node, wire, arguments[2]);
			}
			return true;
		case 3:
			snprintf(text, sizeof(text), "*2\r\n$9\r\n127.0.0.1\r\n$4\r\n%d\r\n", cluster_port(node->owner));
			reply(wire, text);
			return true;
		default:
			return false;
	}
}
