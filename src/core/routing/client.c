#include "rl_client.h"

#include "../base/rl_clock.h"

#include <stdlib.h>
#include <string.h>

/* The longest timeout that a DSN names; -1: none names one. */
static int64_t longer(int64_t timeout, int64_t other)
{
	return other > timeout ? other : timeout;
}

static void set_timeouts(rl_client *client, rl_endpoint *const *servers, int count)
{
	int64_t connect_timeout = -1, timeout = -1;

	for (int i = 0; i < count; i++) {
		connect_timeout = longer(connect_timeout, servers[i]->connect_timeout_us);
		timeout = longer(timeout, servers[i]->timeout_us);
	}
	if (connect_timeout >= 0) {
		client->connect_timeout_us = connect_timeout;
	}
	if (timeout >= 0) {
		client->timeout_us = timeout;
	}
	for (int i = 0; i < count; i++) {
		/* A node of a quorum is waited for no longer than one command timeout. */
		servers[i]->connect_within_us = rl_clock_earlier(client->connect_timeout_us, client->timeout_us);
	}
}

rl_client *rl_client_new(const rl_client *settings, rl_slice prefix, rl_endpoint *const *servers, int count)
{
	rl_client *client = malloc(sizeof(*client) + prefix.length);

	if (client == NULL) {
		return NULL;
	}
	*client = *settings;
	client->references = 1;
	client->prefix = rl_slice_make(memcpy(client + 1, prefix.data, prefix.length), prefix.length);
	client->credential = (rl_credential) {0};
	client->nodes = NULL;
	client->node_count = 0;
	if (count > 1) {
		client->nodes = calloc((size_t) count, sizeof(*client->nodes));
		if (client->nodes == NULL) {
			free(client);
			return NULL;
		}
		for (int i = 0; i < count; i++) {
			client->nodes[i].endpoint = rl_endpoint_retain(servers[i]);
		}
		client->node_count = count;
	}
	client->endpoint = rl_endpoint_retain(servers[0]);
	set_timeouts(client, servers, count);
	client->masters = count > 1 ? NULL : rl_masters_find(client->runtime->masters, client->endpoint);
	if (client->masters == NULL && count == 1) {
		rl_client_release(client);
		return NULL;
	}
	return client;
}

rl_client *rl_client_copy(const rl_client *client, const rl_client *settings)
{
	const int count = client->node_count > 0 ? client->node_count : 1;
	rl_endpoint *servers[RL_QUORUM_MAX_NODES];
	rl_client *copy = NULL;
	bool fine = true;

	for (int i = 0; i < count; i++) {
		servers[i] = rl_endpoint_copy(client->node_count > 0 ? client->nodes[i].endpoint : client->endpoint);
		fine = fine && servers[i] != NULL;
	}
	if (fine) {
		copy = rl_client_new(settings, rl_slice_text(""), servers, count);
	}
	for (int i = 0; i < count; i++) {
		rl_endpoint_release(servers[i]);
	}
	return copy;
}

/* The identity covers what makes connections interchangeable, but not what is done with them. */
static bool is_same_server(const rl_endpoint *one, const rl_endpoint *other)
{
	return one->replicas == other->replicas && one->asks_login == other->asks_login
		&& strcmp(one->identity, other->identity) == 0;
}

bool rl_client_renews_alike(const rl_client *one, const rl_client *other)
{
	if (one->node_count != other->node_count || one->timeout_us != other->timeout_us
			|| one->connect_timeout_us != other->connect_timeout_us) {
		return false;
	}
	for (int i = 0; i < one->node_count; i++) {
		if (!is_same_server(one->nodes[i].endpoint, other->nodes[i].endpoint)) {
			return false;
		}
	}
	return is_same_server(one->endpoint, other->endpoint);
}

rl_client *rl_client_retain(rl_client *client)
{
	client->references++;
	return client;
}

void rl_client_release(rl_client *client)
{
	if (client == NULL || --client->references > 0) {
		return;
	}
	for (int i = 0; i < client->node_count; i++) {
		rl_endpoint_release(client->nodes[i].endpoint);
	}
	free(client->nodes);
	rl_credential_free(&client->credential);
	rl_masters_release(client->masters);
	rl_endpoint_release(client->endpoint);
	free(client);
}
