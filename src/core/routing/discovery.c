#include "rl_discovery.h"

void rl_discovery_begin(rl_discovery *discovery, const rl_client *client, const rl_endpoint *silent, int64_t moment,
	int64_t end)
{
	rl_masters *masters = client->masters;

	*discovery = (rl_discovery) {.client = client, .asks_sentinels = !rl_masters_is_cluster(masters)};
	if (discovery->asks_sentinels) {
		rl_sentinels_ask(&discovery->sentinels, client, moment, end);
		return;
	}
	/* Ask no node if the slot table is large, because more copies of it would only slow the cluster down further. */
	for (int i = 0; i < RL_DISCOVERY_NODES && masters->table_pause_us == 0; i++) {
		rl_endpoint *node = rl_masters_alternative(masters, silent, i == 0, moment);

		discovery->nodes[i] = node == NULL ? NULL : rl_pool_take(client->runtime->connections, node, false);
	}
}

static void step_node(rl_discovery *discovery, int i, int64_t moment)
{
	rl_pool *pool = discovery->client->runtime->connections;
	rl_connection *connection = discovery->nodes[i];
	const rl_reply *reply;

	switch (rl_connection_receive(connection, &reply)) {
		case RL_PENDING:
			if (!discovery->asked[i] && rl_connection_is_ready(connection)) {
				rl_slots_ask(connection, moment);
				discovery->asked[i] = true;
			}
			return;
		case RL_READY:
			rl_masters_learn(discovery->client->masters, reply, rl_connection_endpoint(connection));
			rl_pool_give(pool, connection);
			break;
		case RL_FAILED:
			rl_pool_drop(pool, connection);
			break;
	}
	discovery->nodes[i] = NULL;
}

bool rl_discovery_step(rl_discovery *discovery, int64_t moment)
{
	bool done = true;

	if (discovery->asks_sentinels && rl_sentinels_step(&discovery->sentinels, moment)) {
		rl_sentinels_decide(&discovery->sentinels);
		discovery->asks_sentinels = false;
	}
	for (int i = 0; i < RL_DISCOVERY_NODES; i++) {
		if (discovery->nodes[i] != NULL) {
			step_node(discovery, i, moment);
		}
		done = done && discovery->nodes[i] == NULL;
	}
	return done && !discovery->asks_sentinels;
}

rl_connection *rl_discovery_asks_login(const rl_discovery *discovery)
{
	for (int i = 0; i < RL_DISCOVERY_NODES; i++) {
		if (discovery->nodes[i] != NULL && rl_connection_asks_login(discovery->nodes[i])) {
			return discovery->nodes[i];
		}
	}
	return NULL;
}

void rl_discovery_end(rl_discovery *discovery)
{
	rl_pool *pool = discovery->client->runtime->connections;

	if (discovery->asks_sentinels) {
		rl_sentinels_end(&discovery->sentinels, false);
	}
	for (int i = 0; i < RL_DISCOVERY_NODES; i++) {
		/* Park a connection that owes earlier replies, because closing it could lose releases that nobody waits for. */
		if (discovery->nodes[i] != NULL && rl_connection_outstanding(discovery->nodes[i]) > discovery->asked[i]) {
			rl_pool_park(pool, discovery->nodes[i]);
		} else if (discovery->nodes[i] != NULL) {
			rl_pool_drop(pool, discovery->nodes[i]);
		}
	}
}
