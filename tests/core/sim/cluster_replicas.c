/* Replicas lag behind their masters, and WAIT. */
#include "cluster.h"

#include "faults.h"
#include "profile.h"

#include <stdlib.h>
#include <string.h>

void cluster_copy(store *to, const store *from)
{
	memcpy(to->keys, from->keys, sizeof(from->keys[0]) * (size_t) from->key_count);
	to->key_count = from->key_count;
}

static node *replica_of(const node *master)
{
	for (int i = 0; i < cluster_servers(); i++) {
		if (node_all[i].follows == node_number(master) && cluster_is_well(&node_all[i])) {
			return &node_all[i];
		}
	}
	return NULL;
}

node *cluster_successor(const node *master)
{
	node *replica = replica_of(master);

	return replica == NULL || replica->writes < 0 ? NULL : replica;
}

void cluster_replicate(const node *master)
{
	node *replica = replica_of(master);
	int64_t lag = faults_delay();

	if (replica == NULL || replica->receives) {
		return;
	}
	cluster_copy(&replica->coming, &master->store);
	replica->coming_grant = master->grant;
	replica->coming_writes = master->writes;
	replica->receives = true;
	if (sim_profile.replicas == 0 && sim_chance(20)) {
		lag = sim_spread(lag, SIM_S);
	}
	if (replica->lags_until > sim_now) {
		lag += replica->lags_until - sim_now;
	}
	events_add(sim_now + lag, EVENT_REPLICATED, node_number(replica), replica->stream, 0);
}

void cluster_follow(node *replica, int master)
{
	replica->follows = master;
	replica->store.read_only = sim_profile.sentinels > 0;
	replica->stream++;
	replica->receives = false;
	replica->writes = -1;
	cluster_replicate(&node_all[master]);
}

static bool has_acknowledged(const node *master, const wire *wire)
{
	const node *replica = replica_of(master);

	return replica != NULL && replica->writes >= wire->written;
}

static void end_wait(node *master, wire *wire)
{
	wire->blocked = wire->waits = false;
	wire_reply(wire, has_acknowledged(master, wire) ? ":1\r\n" : ":0\r\n", 4);
	node_process_input(wire);
}

void cluster_arrive(node *replica)
{
	node *master = &node_all[replica->follows];

	replica->receives = false;
	if (replica->writes < 0) {
		master->replicated_since = sim_now;
	}
	cluster_copy(&replica->store, &replica->coming);
	replica->grant = replica->coming_grant;
	replica->writes = replica->coming_writes;
	if (cluster_is_well(master) && master->writes > replica->writes) {
		cluster_replicate(master);
	}
	for (int i = 0; i < WIRE_MOST && cluster_is_well(master) && sim_profile.replicas > 0; i++) {
		wire *wire = &wire_all[i];

		if (wire->used && wire->server_open && wire->waits && wire->node == node_number(master)
				&& has_acknowledged(master, wire)) {
			end_wait(master, wire);
		}
	}
}

void cluster_wrote(node *node, wire *wire)
{
	/* WAIT covers only the writes of its own connection, and a script that changed nothing is no write. */
	if (sim_profile.cluster && node->store.dirty) {
		wire->written = ++node->writes;
		cluster_replicate(node);
	}
}

void cluster_wait_is_over(wire *wire)
{
	end_wait(&node_all[wire->node], wire);
}

void cluster_wait(node *node, wire *wire, store_text milliseconds)
{
	if (has_acknowledged(node, wire)) {
		wire_reply(wire, ":1\r\n", 4);
		return;
	}
	wire->blocked = wire->waits = true;
	wire->block++;
	events_add(sim_now + strtol(milliseconds.data, NULL, 10) * SIM_MS, EVENT_BLOCK_OVER, wire_number(wire),
		wire->generation, wire->block);
}
