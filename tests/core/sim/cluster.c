#include "cluster.h"

#include "faults.h"
#include "process.h"
#include "profile.h"
#include "rules.h"

#include "rl_masters.h"

#include <stdio.h>
#include <string.h>

/* What the events of a change say. */
enum { CHANGE_BEGINS, CHANGE_GOES_ON, CHANGE_IS_NOTICED, CHANGE_PROMOTES };

/* The truth. What each server believes of it is in the node. */
static int home;
static uint32_t epoch;              /* counts the changes of who has the lock */
static int target;                  /* the slots are open: keys move there. -1: they are not */
static int replaced_by[SIM_NODES];  /* the replica that took its place, of which it does not know yet; -1: none */
static bool failing;                /* the others have noticed that the master is gone, and have not replaced it yet */
static bool settled;
static int64_t named_since;
static int address_changes;
static bool stale_is_silent;

static bool is_sentinel(const node *node)
{
	return node_number(node) >= cluster_servers();
}

int cluster_port(int number)
{
	return CLUSTER_PORT + address_changes * SIM_NODES + number;
}

int cluster_node_at(int port)
{
	const int number = (port - CLUSTER_PORT) % SIM_NODES;

	/* A fuzzed reply can name any port. */
	return number >= 0 && number < sim_profile.nodes ? number : 0;
}

bool cluster_is_stale(int port, bool *silent)
{
	if (port < CLUSTER_PORT + SIM_NODES || port >= cluster_port(0)) {
		return false;
	}
	*silent = stale_is_silent;
	return true;
}

void cluster_change_addresses(bool silent)
{
	address_changes++;
	stale_is_silent = silent;
	sim_trace("   cluster: the ports begin at %d now; the old ones %s", cluster_port(0), silent ? "are silent" : "refuse");
	for (int i = 0; i < cluster_servers(); i++) {
		node_cut_connections(&node_all[i], silent);
	}
}

int cluster_home(void)
{
	return sim_profile.cluster ? home : 0;
}

bool cluster_counts(const node *node)
{
	return !sim_profile.cluster || node_number(node) == home || node_number(node) == target;
}

int64_t cluster_serves_since(void)
{
	int64_t since = sim_profile.sentinels > 0 ? named_since : 0;

	for (int i = 0; i < cluster_servers() && sim_profile.replicas > 0; i++) {
		if (node_all[i].follows < 0 && node_all[i].replicated_since > since) {
			since = node_all[i].replicated_since;
		}
	}
	return since;
}

void cluster_forgot(void)
{
	for (int i = 0; i < cluster_servers(); i++) {
		node_all[i].lost_at = sim_now;
	}
}

/* -------------------------------------------------------------------------------------------- who believes what, when */

/* Those who are blocked in BLPOP hear of a slot that is gone within a tenth of a second. */
static void send_away(node *node)
{
	for (int i = 0; i < WIRE_MOST; i++) {
		wire *wire = &wire_all[i];
		char text[64];

		if (!wire->used || !wire->server_open || !wire->blocked || wire->waits || wire->node != node_number(node)
				|| node->owner == node_number(node)) {
			continue;
		}
		snprintf(text, sizeof(text), "-MOVED %d 127.0.0.1:%d\r\n",
			rl_slot_of(rl_slice_make(wire->block_keys[0], wire->block_key_lengths[0])), cluster_port(node->owner));
		node_unblock(node, wire, text);
	}
}

/* A master that has become a replica. Sentinels close all its connections, a cluster those that are blocked. */
static void be_replaced(node *node)
{
	int number = node_number(node);

	sim_trace("n%d hears that n%d has taken its place", number, replaced_by[number]);
	if (sim_profile.sentinels > 0) {
		faults_disturbed_all(sim_now);
	}
	for (int i = 0; i < WIRE_MOST; i++) {
		wire *wire = &wire_all[i];

		if (wire->used && wire->server_open && wire->node == number && (wire->blocked || sim_profile.sentinels > 0)) {
			if (wire->blocked) {
				static const char text[] = "-UNBLOCKED force unblock from blocking operation, instance state changed "
					"(master -> replica?)\r\n";

				wire_reply(wire, text, sizeof(text) - 1);
			}
			node_close(node, wire, WIRE_FINISHED, false);
		}
	}
	cluster_follow(node, replaced_by[number]);
	replaced_by[number] = -1;
}

static void learn(node *node)
{
	int number = node_number(node);
	bool had_it = node->owner == number;

	node->joins = false;
	if (node->owner == home && replaced_by[number] < 0) {
		return;
	}
	node->owner = home;
	node->importing = node->importing && target == number;
	node->migrating = node->migrating && home == number;
	if (replaced_by[number] >= 0) {
		be_replaced(node);
	} else if (had_it) {
		events_add(sim_now + sim_between(0, 100 * SIM_MS), EVENT_REDIRECTS, number, node->life, 0);
	}
}

static void count_sentinels(void)
{
	int right = 0;

	for (int i = cluster_servers(); i < sim_profile.nodes; i++) {
		right += node_all[i].owner == home;
	}
	if (named_since == SIM_NEVER && right > sim_profile.sentinels / 2) {
		named_since = sim_now;
	}
}

static void tell(const node *node, int64_t most)
{
	events_add(sim_now + sim_spread(0, most), EVENT_LEARNS, node_number(node), node->life, 0);
}

/* Another server has the lock from now on, and knows it. */
static void give_to(int to)
{
	home = to;
	epoch++;
	failing = false;
	named_since = SIM_NEVER;
	node_all[to].owner = to;
	node_all[to].importing = false;
	for (int i = 0; i < sim_profile.nodes; i++) {
		if (i != to) {
			/* Sentinels agree first, and correct the old master in their own time. */
			tell(&node_all[i], is_sentinel(&node_all[i]) ? 2 * SIM_S : sim_profile.sentinels > 0 ? 11 * SIM_S
				: 20 * SIM_MS);
		}
	}
	rules_moved();
}

/* --------------------------------------------------------------------------------------------------- what can happen */

int cluster_target(void)
{
	return target >= 0 ? target : home;
}

bool cluster_is_down(const node *node)
{
	return failing && node_number(node) != home;
}

void cluster_open(int to)
{
	target = to;
	sim_counts[SIM_SLOTS_MOVED]++;
	sim_trace("   cluster: the slots move from n%d to n%d", home, to);
	node_all[to].importing = true;
	node_all[home].migrating = true;
}

bool cluster_move_key(store_text name)
{
	node *from = &node_all[home], *to = &node_all[target];
	store_key *key;

	from->store.time_us = to->store.time_us = node_clock(from);
	key = store_find(&from->store, name);
	if (key == NULL) {
		return false;
	}
	if (store_find(&to->store, name) != NULL) {
		sim_break("slots: n%d and n%d both have the key %.*s, and the slot can move no further (BUSYKEY)", home, target,
			(int) name.length, name.data);
		return false;
	}
	if (store_same(name, process_lock_key())) {
		to->grant = from->grant;
		from->grant.operation = -1;
	}
	sim_trace("   cluster: the key %.*s moves to n%d", (int) name.length, name.data, target);
	store_move(&to->store, &from->store, key);
	to->imported = ++to->writes;
	from->writes++;
	cluster_replicate(from);
	cluster_replicate(to);
	node_serve_blocked(to);
	return true;
}

void cluster_close(void)
{
	int from = home, to = target;

	target = -1;
	sim_trace("   cluster: n%d has the slots", to);
	give_to(to);
	/* The old owner is told at once, but after the new one. */
	tell(&node_all[from], SIM_MS);
}

void cluster_move(int to)
{
	int from = home;

	cluster_open(to);
	while (node_all[from].store.key_count > 0) {
		const store_key *key = &node_all[from].store.keys[0];

		cluster_move_key((store_text) {key->name, key->name_length});
	}
	cluster_close();
	learn(&node_all[from]);
}

void cluster_fail_over(bool whole)
{
	node *old = &node_all[home], *replica = cluster_successor(old);

	if (whole) {
		cluster_copy(&replica->store, &old->store);
		replica->grant = old->grant;
		replica->writes = old->writes;
	}
	sim_counts[SIM_FAIL_OVERS]++;
	sim_trace("   cluster: n%d takes the place of n%d%s", node_number(replica), home,
		replica->writes < old->writes ? ", and lacks the last of what that one had" : "");
	/* What WAIT has confirmed is there; but a key that has just moved here was confirmed elsewhere. */
	if (replica->writes < (sim_profile.replicas > 0 ? old->imported : old->writes)) {
		cluster_forgot();
	}
	replaced_by[home] = node_number(replica);
	replica->follows = -1;
	replica->stream++;
	replica->receives = replica->store.read_only = false;
	replica->replicated_since = SIM_NEVER;
	give_to(node_number(replica));
	if (whole) {
		learn(old);
	}
}

/* -------------------------------------------------------------------------------------------------- and when it does */

static void plan_change(void)
{
	/* Who finds the slots open must find them closed before its time is over. Sentinels need a while to agree. */
	int64_t least = sim_profile.sentinels > 0 ? 3 * SIM_S : 150 * SIM_MS;

	events_add(sim_now + sim_between(least, least + sim_profile.change_every), EVENT_CHANGES, 0, 0,
		CHANGE_BEGINS);
}

static int pick_master(void)
{
	int others[SIM_NODES], count = 0;

	for (int i = 0; i < cluster_servers(); i++) {
		if (i != home && node_all[i].follows < 0 && replaced_by[i] < 0 && cluster_is_well(&node_all[i])
				&& !node_all[i].joins) {
			others[count++] = i;
		}
	}
	return count == 0 ? -1 : others[sim_between(0, count - 1)];
}

static void plan_step(void)
{
	events_add(sim_now + sim_spread(20, sim_profile.timeout_us / 100), EVENT_CHANGES, 0, 0, CHANGE_GOES_ON);
}

/* A planned fail-over, or one of a master that is cut off and goes on serving its clients for a while. */
static void replace_master(void)
{
	bool planned = sim_profile.changes == CHANGES_GENTLE || sim_chance(50);

	if (cluster_successor(&node_all[home]) == NULL
			|| (sim_profile.sentinels > 0 && sim_profile.changes == CHANGES_GENTLE)) {
		return;
	}
	if (!planned || sim_profile.sentinels > 0) {
		faults_disturbed_all(sim_now);
	}
	cluster_fail_over(planned && sim_profile.sentinels == 0);
}

static void begin_change(void)
{
	int to = pick_master();

	if (settled || failing || !cluster_is_well(&node_all[home]) || node_all[home].joins) {
		plan_change();
	} else if (to < 0 || sim_chance(25)) {
		replace_master();
		plan_change();
	} else if (sim_chance(30)) {
		cluster_move(to);
		plan_change();
	} else {
		cluster_open(to);
		plan_step();
	}
}

static void go_on_moving(void)
{
	const store *left = &node_all[home].store;

	if (target < 0) {
		return;
	}
	rules_moved();
	if (!cluster_is_well(&node_all[home]) || !cluster_is_well(&node_all[target])) {
		plan_step();
		return;
	}
	if (left->key_count > 0) {
		const store_key *key = &left->keys[sim_between(0, left->key_count - 1)];

		cluster_move_key((store_text) {key->name, key->name_length});
		plan_step();
		return;
	}
	cluster_close();
	plan_change();
}

void cluster_lost_sight(const node *node)
{
	if (sim_profile.cluster && node_number(node) == home) {
		events_add(sim_now + sim_profile.node_timeout_us, EVENT_CHANGES, home, epoch, CHANGE_IS_NOTICED);
	}
}

static void notice(uint32_t which, bool promotes)
{
	node *master = &node_all[home];

	/* While slots are open nobody is replaced: what would become of them is beyond any client. */
	if (which != epoch || cluster_is_well(master) || settled || target >= 0 || cluster_successor(master) == NULL) {
		failing = false;
		return;
	}
	faults_disturbed_all(sim_now);
	if (promotes) {
		cluster_fail_over(false);
		return;
	}
	failing = true;
	events_add(sim_now + sim_spread(SIM_MS, 500 * SIM_MS), EVENT_CHANGES, home, epoch, CHANGE_PROMOTES);
}

void cluster_sees_again(node *node, bool restarted)
{
	if (!sim_profile.cluster || is_sentinel(node)) {
		return;
	}
	if (node_number(node) == home) {
		failing = false;
	}
	/* A node of a cluster that starts says CLUSTERDOWN until it knows. Sentinels take their time to correct a master. */
	node->joins = restarted && sim_profile.sentinels == 0;
	tell(node, sim_profile.sentinels > 0 ? 11 * SIM_S : restarted ? 300 * SIM_MS : 5 * SIM_MS);
	if (node->joins) {
		faults_disturbed_all(sim_now + 300 * SIM_MS);
	}
	if (node->follows >= 0) {
		cluster_follow(node, node->follows);
	} else {
		cluster_replicate(node);
	}
}

void cluster_event(const event *event)
{
	node *node = &node_all[event->subject];

	switch (event->kind) {
		case EVENT_CHANGES:
			if (event->value == CHANGE_BEGINS) {
				begin_change();
			} else if (event->value == CHANGE_GOES_ON) {
				go_on_moving();
			} else {
				notice(event->generation, event->value == CHANGE_PROMOTES);
			}
			break;
		case EVENT_REPLICATED:
			if (event->generation == node->stream && cluster_is_well(node)) {
				cluster_arrive(node);
			}
			break;
		case EVENT_LEARNS:
			if (event->generation == node->life && cluster_is_well(node)) {
				learn(node);
				count_sentinels();
			}
			break;
		default:
			if (event->generation == node->life && cluster_is_well(node)) {
				send_away(node);
			}
			break;
	}
}

void cluster_settle(void)
{
	if (!sim_profile.cluster) {
		return;
	}
	settled = true;
	failing = false;
	while (target >= 0 && sim_broken() == NULL) {
		go_on_moving();
	}
	for (int i = 0; i < sim_profile.nodes; i++) {
		learn(&node_all[i]);
	}
	for (int i = 0; i < cluster_servers(); i++) {
		if (node_all[i].follows >= 0) {
			cluster_follow(&node_all[i], node_all[i].follows);
		}
	}
}

void cluster_begin(void)
{
	const int masters = sim_profile.masters;

	if (!sim_profile.cluster) {
		return;
	}
	home = epoch = 0;
	target = -1;
	settled = failing = false;
	named_since = 0;
	address_changes = 0;
	for (int i = 0; i < sim_profile.nodes; i++) {
		node *node = &node_all[i];

		replaced_by[i] = -1;
		node->owner = 0;
		node->follows = -1;
		node->joins = node->importing = node->migrating = node->receives = false;
		node->writes = node->imported = 0;
		node->replicated_since = node->lags_until = 0;
		/* Leases and lost fences move with the difference of their clocks: docs/reference/guarantees.md. */
		node->offset = node_all[0].offset;
		node->rate = node_all[0].rate;
	}
	for (int i = masters; i < cluster_servers(); i++) {
		cluster_follow(&node_all[i], i - masters);
		/* There was nothing to copy. */
		node_all[i].writes = 0;
	}
	if (sim_profile.changes != CHANGES_NONE) {
		events_add(sim_spread(SIM_MS, SIM_S), EVENT_CHANGES, 0, 0, CHANGE_BEGINS);
	}
}
