/* Chooses the server to ask, from the map and from the redirections and failures so far. */
#include "rl_masters_private.h"

#include "../base/rl_clock.h"

enum {
	/* After a failure, other servers are asked first for this long. */
	AVOID_US = 700 * RL_US_PER_MS,
	/*
	 * A silent server is left alone for this percentage of the timeout, even if other nodes redirect to it, because
	 * they need a while to notice its failure. A call without a wait then still has time to try it once more.
	 */
	SPARE_PERCENT = 70,
	/* How long a timeout is remembered. */
	DISTRUST_US = 10 * RL_US_PER_S
};

/*
 * Reconnects to a host name or load balancer from the DSN. Such an address follows changes in the cluster, but an
 * existing connection that was made through it does not.
 */
static void reconnect_if_alias(const rl_server *server, int64_t moment)
{
	if (server->in_dsn && (!server->listed || rl_endpoint_is_named(server->endpoint))) {
		rl_endpoint_reconnect(server->endpoint, moment);
	}
}

/*
 * Rates a server for fall_back(); higher is better. While servers fail, those of the DSN and those of the cluster's
 * table take turns, so that dead addresses in one group never hide the other group.
 */
static int rank(const rl_masters *masters, const rl_server *server, int64_t moment)
{
	return 2 * (moment >= server->avoided_until) + (masters->prefers_dsn ? server->in_dsn : server->listed);
}

static rl_endpoint *fall_back(const rl_masters *masters, int64_t moment)
{
	const rl_server *best = NULL;

	/* Start anywhere, so that not all processes ask the same node. */
	for (int i = 0; i < masters->server_count; i++) {
		const rl_server *other = &masters->servers[(moment + i) % masters->server_count];
		const int lead = best == NULL ? 1 : rank(masters, other, moment) - rank(masters, best, moment);

		/* Skip nodes that have left the cluster, because their addresses may belong to another cluster by now. */
		if ((other->listed || other->in_dsn) && (lead > 0 || (lead == 0 && other->failed_at < best->failed_at))) {
			best = other;
		}
	}
	return best == NULL ? masters->dsn : best->endpoint;
}

rl_endpoint *rl_masters_route(rl_masters *masters, int slot, int64_t moment)
{
	const int owner = masters->owners == NULL ? 0 : masters->owners[slot];

	if (masters->dsn->sentinel != NULL) {
		return masters->master;
	}
	if (owner > 0 && moment >= masters->servers[owner - 1].avoided_until) {
		return masters->servers[owner - 1].endpoint;
	}
	return fall_back(masters, moment);
}

rl_endpoint *rl_masters_alternative(rl_masters *masters, const rl_endpoint *silent, bool from_dsn, int64_t moment)
{
	rl_server *best = NULL;

	for (int i = 0; i < masters->server_count; i++) {
		rl_server *other = &masters->servers[(moment + i) % masters->server_count];
		const bool fits = from_dsn ? other->in_dsn : other->listed && other->endpoint != silent;

		if (fits && (best == NULL || other->turn < best->turn)) {
			best = other;
		}
	}
	if (best == NULL) {
		return NULL;
	}
	best->turn = ++masters->turn;
	reconnect_if_alias(best, moment);
	return best->endpoint;
}

/* Guesses the target of a redirection whose host is "?". A wrong guess is harmless, because that node redirects too. */
static rl_endpoint *guess_target(rl_masters *masters, const rl_redirection *redirection, const rl_server *source,
	int64_t moment)
{
	rl_server *best = NULL;

	for (int i = 0; redirection->asks && i < masters->server_count; i++) {
		rl_server *other = &masters->servers[i];

		if (other->listed && other != source && other->endpoint->port == redirection->port
			&& (best == NULL || other->turn < best->turn)) {
			best = other;
		}
	}
	if (best != NULL) {
		best->turn = ++masters->turn;
		return best->endpoint;
	}
	/* Ask for the slot table at once, because it has the IP addresses. */
	masters->ask_at = 0;
	return rl_masters_route(masters, redirection->slot, moment);
}

rl_endpoint *rl_masters_redirect(rl_masters *masters, const rl_redirection *redirection, const rl_endpoint *answered,
	int64_t moment)
{
	const char *host = redirection->host[0] == '\0' ? rl_endpoint_tcp_host(answered) : redirection->host;
	rl_server *source, *target;
	int known, place;

	rl_masters_become_cluster(masters);
	if (redirection->slot >= RL_SLOTS || masters->owners == NULL) {
		return NULL;
	}
	masters->changed = true;
	if (strcmp(host, "?") == 0) {
		return guess_target(masters, redirection, rl_masters_entry(masters, answered), moment);
	}
	known = masters->server_count;
	place = rl_masters_place(masters, host, redirection->port);
	if (place < 0) {
		return NULL;
	}
	if (place == known) {
		/* Ask for the slot table at once, to check that the new node belongs to our cluster. */
		masters->ask_at = 0;
	}
	source = rl_masters_entry(masters, answered);
	target = &masters->servers[place];
	if (!redirection->asks) {
		masters->owners[redirection->slot] = (uint16_t) (place + 1);
	} else if (source != NULL) {
		/* The source still owns the slot, because only the owner replies with ASK. */
		masters->owners[redirection->slot] = (uint16_t) (source - masters->servers + 1);
	}
	rl_masters_revise(masters);
	if (source != NULL && !redirection->asks) {
		source->redirected_slot = redirection->slot + 1;
	}
	if (target->redirected_slot == redirection->slot + 1) {
		/* The redirections form a loop. Reconnect, because our connection may lead to this address's previous node. */
		rl_endpoint_reconnect(target->endpoint, moment);
		target->redirected_slot = 0;
	}
	if (moment < target->spared_until) {
		return NULL;
	}
	target->avoided_until = 0;
	return target->endpoint;
}

bool rl_masters_was_silent(const rl_masters *masters, const rl_endpoint *server, int64_t moment)
{
	const rl_server *entry = rl_masters_entry(masters, server);

	return entry != NULL && moment < entry->distrusted_until;
}

static void note_silence(rl_masters *masters, rl_server *server, int64_t silent_us, int64_t moment)
{
	if (moment >= server->distrusted_until && rl_endpoint_is_named(server->endpoint)) {
		/*
		 * Reconnect to all servers. Their names may now lead to new machines, and then each old connection would cost
		 * its own timeout.
		 */
		for (int i = 0; i < masters->server_count; i++) {
			rl_endpoint_reconnect(masters->servers[i].endpoint, moment);
		}
	} else {
		server->spared_until = moment + rl_clock_earlier(AVOID_US, silent_us * SPARE_PERCENT / 100);
	}
	server->distrusted_until = moment + DISTRUST_US;
}

void rl_masters_failed(rl_masters *masters, const rl_endpoint *server, int64_t silent_us, int64_t moment)
{
	rl_server *entry = rl_masters_entry(masters, server);

	masters->changed = true;
	if (entry == NULL || masters->master == entry->endpoint) {
		masters->master = NULL;
	}
	if (entry == NULL) {
		return;
	}
	for (int i = 0; i < masters->server_count; i++) {
		reconnect_if_alias(&masters->servers[i], moment);
	}
	/* Reconnect to sentinels that keep naming a failed master, because they may have been replaced themselves. */
	for (int i = 0; masters->dsn->sentinel != NULL && entry->failed_at != 0 && i < masters->dsn->seed_count; i++) {
		rl_endpoint_reconnect(masters->dsn->seeds[i], moment);
	}
	rl_endpoint_reconnect(entry->endpoint, moment);
	masters->prefers_dsn = !entry->in_dsn;
	entry->failed_at = moment;
	entry->avoided_until = moment + AVOID_US;
	if (silent_us > 0) {
		note_silence(masters, entry, silent_us, moment);
	}
}

void rl_masters_evict(rl_masters *masters, const rl_endpoint *server)
{
	rl_server *entry = rl_masters_entry(masters, server);

	if (entry == NULL || masters->owners == NULL) {
		return;
	}
	for (int slot = 0; slot < RL_SLOTS; slot++) {
		if (masters->owners[slot] == entry - masters->servers + 1) {
			masters->owners[slot] = 0;
		}
	}
	entry->endpoint->foreign = true;
	entry->listed = false;
	entry->id[0] = '\0';
	masters->prefers_dsn = !entry->in_dsn;
	masters->changed = true;
	masters->ask_at = masters->table_pause_us = 0;
	rl_masters_revise(masters);
}
