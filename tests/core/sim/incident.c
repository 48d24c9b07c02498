#include "incident.h"

#include "cluster.h"

typedef enum incident_kind {
	INCIDENT_NONE, /* no failure, but slots may move, and masters may be replaced as planned */
	INCIDENT_SLOW_MIGRATION,
	INCIDENT_CRASH,
	INCIDENT_HANG,
	INCIDENT_NEW_ADDRESSES,
	INCIDENT_REPLICA_LAGS
} incident_kind;

static incident_kind kind;
static int victim;
static bool silent;
static int64_t start, duration;

void incident_plan(void)
{
	const profile *p = &sim_profile;
	const int64_t lease = p->lease_ms[0] * SIM_MS;
	const incident_kind last = p->quorum ? INCIDENT_HANG
		: p->replicas > 0                ? INCIDENT_REPLICA_LAGS
										 : INCIDENT_NEW_ADDRESSES;

	kind = p->changes != CHANGES_NONE ? INCIDENT_NONE : (incident_kind) sim_between(INCIDENT_CRASH, last);
	if (kind != INCIDENT_NONE && p->cluster && p->sentinels == 0 && !p->sharded && p->replicas == 0) {
		kind = INCIDENT_SLOW_MIGRATION;
	}
	victim = (int) sim_between(0, (p->quorum ? p->nodes : p->masters) - 1);
	silent = kind == INCIDENT_HANG || sim_chance(50);
	/* The incident often comes before the first renewal, when the thread has not talked to any server yet. */
	start = 300 * SIM_MS + sim_between(0, lease * 2 / 3);
	duration = kind == INCIDENT_NEW_ADDRESSES ? 0 : sim_between(lease / 10, 2 * lease);
	if (kind == INCIDENT_NEW_ADDRESSES) {
		/* From the start, the announced addresses are not those of the DSN. */
		cluster_change_addresses(false);
	}
}

/* Moves the keys at once but leaves the slots open, so that only a command after ASKING reaches them. */
static void migrate_slowly(process *process)
{
	const store *source = &node_all[0].store;

	cluster_open(1);
	while (source->key_count > 0) {
		cluster_move_key((store_text) {source->keys[0].name, source->keys[0].name_length});
	}
	process_sleep(process, duration);
	cluster_close();
}

void incident_run(process *process)
{
	process_sleep(process, start);
	switch (kind) {
		case INCIDENT_SLOW_MIGRATION:
			migrate_slowly(process);
			break;
		case INCIDENT_CRASH:
			node_crash(&node_all[victim], duration, silent);
			break;
		case INCIDENT_HANG:
			node_hang(&node_all[victim], start + duration);
			break;
		case INCIDENT_NEW_ADDRESSES:
			cluster_change_addresses(silent);
			break;
		case INCIDENT_REPLICA_LAGS:
			sim_trace("the replica of n%d lags until %.6f", victim, (double) (start + duration) / SIM_S);
			node_all[victim + sim_profile.masters].lags_until = start + duration;
			break;
		case INCIDENT_NONE:
			break;
	}
}

bool incident_is_migration(void)
{
	return kind == INCIDENT_SLOW_MIGRATION;
}

int64_t incident_start(void)
{
	return start;
}

bool incident_affects(store_text key)
{
	const bool hits_victim = kind == INCIDENT_CRASH || kind == INCIDENT_HANG || kind == INCIDENT_REPLICA_LAGS;

	return hits_victim && !sim_profile.quorum && sim_now >= start && cluster_shard(key) == victim;
}

int64_t incident_recovered_at(void)
{
	int64_t healthy = start + duration;

	if (kind == INCIDENT_NONE) {
		return sim_profile.replicas > 0 ? cluster_serves_since() : 0;
	}
	if (kind == INCIDENT_CRASH || kind == INCIDENT_HANG) {
		/* The longest that cluster.c takes to tell a returning server its role. */
		healthy += sim_profile.sentinels > 0 ? 11 * SIM_S : 300 * SIM_MS;
	}
	/* Only a timeout reveals that a connection or an address has gone silent. */
	return healthy + SIM_S + (silent ? 2 * sim_profile.timeout_us : 0);
}
