#include "rl_pool_private.h"

#include "../base/rl_clock.h"
#include "../base/rl_process.h"

#include <stdlib.h>
#include <string.h>

enum {
	/*
	 * How old the oldest unanswered command on a connection is when closing it does not wait any longer. A server
	 * that is there needs far less, but for one that pauses.
	 */
	SETTLE_US = 1000 * RL_US_PER_MS,
	SETTLE_AT_ONCE = 32,
	/* How long to wait at a time for a release that was turned away. */
	RETURN_PAUSE_US = 10 * RL_US_PER_MS,
	/* The most unanswered fire-and-forget commands on one connection. */
	MAX_OWED = 256,
	MAX_PARKED_PER_SERVER = 3,
	/* However short the idle timeout is, the steps of one call can share a connection. */
	LEAST_TRUST_US = 100 * RL_US_PER_MS
};

/* Which idle connection a caller accepts. */
typedef enum wanted {
	WANT_NEW,
	WANT_RECENT,
	WANT_ANY,
	WANT_PROBE
} wanted;

rl_pool *rl_pool_new(void)
{
	rl_pool *pool = calloc(1, sizeof(*pool));

	if (pool != NULL) {
		pool->process = rl_process_id();
		pool->idle_us = INT64_MAX;
	}
	return pool;
}

void rl_pool_close_after(rl_pool *pool, int64_t idle_us)
{
	pool->idle_us = idle_us;
}

void rl_pool_reuse_logins(rl_pool *pool, bool on)
{
	pool->reuses_logins = on;
}

void rl_pool_park_nothing(rl_pool *pool)
{
	pool->parks_nothing = true;
}

void rl_pool_count_in(rl_pool *pool, rl_stats *stats)
{
	pool->stats = stats;
	for (const entry *each = pool->first; each != NULL; each = each->next) {
		rl_connection_count_in(each->connection, stats);
	}
}

static void remove_entry(entry **link)
{
	entry *gone = *link;

	*link = gone->next;
	rl_connection_close(gone->connection);
	free(gone);
}

static entry **find(rl_pool *pool, const rl_connection *connection)
{
	entry **link = &pool->first;

	while (*link != NULL && (*link)->connection != connection) {
		link = &(*link)->next;
	}
	return link;
}

static void move_to_front(rl_pool *pool, entry **link)
{
	entry *moved = *link;

	*link = moved->next;
	moved->next = pool->first;
	pool->first = moved;
}

static void remove_all(rl_pool *pool)
{
	while (pool->first != NULL) {
		remove_entry(&pool->first);
	}
	rl_health_remove_all(&pool->health);
}

void rl_pool_enter_process(rl_pool *pool)
{
	if (pool->process != rl_process_id()) {
		remove_all(pool);
		pool->process = rl_process_id();
	}
}

static bool owes_replies(const entry *each, int64_t moment)
{
	return rl_connection_outstanding(each->connection) > 0 && rl_connection_can_send(each->connection)
		&& moment < rl_connection_owing_since(each->connection) + SETTLE_US;
}

int rl_pool_count(const rl_pool *pool)
{
	int count = 0;

	for (const entry *each = pool->first; each != NULL; each = each->next) {
		count++;
	}
	return count;
}

/* Closes all but the first `most` entries of a use: the list is ordered by time, so the oldest ones go. */
static void limit(rl_pool *pool, use use, int most)
{
	entry **link = &pool->first;

	while (*link != NULL) {
		if ((*link)->use == use && most-- <= 0) {
			remove_entry(link);
		} else {
			link = &(*link)->next;
		}
	}
}

/* Reads what has come for the parked connections, and closes those that owe nothing any more. */
static void tend_parked(rl_pool *pool)
{
	entry **link = &pool->first;

	while (*link != NULL) {
		const rl_reply *reply;

		if ((*link)->use == USE_PARKED
				&& (rl_connection_receive((*link)->connection, &reply) == RL_FAILED
					|| rl_connection_outstanding((*link)->connection) == 0)) {
			/* A retired connection was parked for a failure, and not for a missing answer. */
			if (rl_connection_is_ready((*link)->connection) && !(*link)->overtaken
					&& !rl_connection_is_retired((*link)->connection)) {
				rl_health_remove(&pool->health, rl_connection_endpoint((*link)->connection));
			}
			remove_entry(link);
		} else {
			link = &(*link)->next;
		}
	}
}

/* Closes the idle connections that nobody has used for long. One that owes a reply is used again, or closed later. */
static void close_unused(rl_pool *pool, bool logins_too)
{
	int64_t moment = rl_clock_now();
	entry **link = &pool->first;

	while (*link != NULL) {
		const rl_connection *connection = (*link)->connection;
		const bool stays = !logins_too && rl_connection_endpoint(connection)->asks_login;

		if ((((*link)->use == USE_IDLE && !stays) || (*link)->use == USE_SPARE)
				&& moment - rl_connection_used_at(connection) >= pool->idle_us && !owes_replies(*link, moment)) {
			remove_entry(link);
		} else {
			link = &(*link)->next;
		}
	}
}

static bool same_endpoint(const rl_endpoint *a, const rl_endpoint *b)
{
	return a == b || (a->persistent == b->persistent && strcmp(a->identity, b->identity) == 0);
}

/* fresh: the caller's last connection had failed. */
static void count_opened(rl_pool *pool, bool fresh)
{
	rl_stats_count_wire(pool->stats, RL_COUNT_CONNECTIONS);
	if (fresh || pool->broken > 0) {
		rl_stats_count_wire(pool->stats, RL_COUNT_RECONNECTS);
	}
	if (pool->broken > 0) {
		pool->broken--;
	}
}

static void keep_rejected(void *pool, rl_endpoint *server, rl_slice error, rl_slice copy)
{
	rl_returned_add(&((rl_pool *) pool)->returned, server, error, copy);
}

static bool is_stale(const rl_pool *pool, const rl_connection *connection)
{
	const int64_t idle_us = rl_clock_now() - rl_connection_used_at(connection);

	return idle_us >= pool->idle_us && idle_us >= LEAST_TRUST_US
		&& !(pool->reuses_logins && rl_connection_endpoint(connection)->asks_login);
}

static rl_connection *take_idle(rl_pool *pool, const rl_endpoint *endpoint, wanted wanted)
{
	entry **link = &pool->first;

	while (*link != NULL) {
		rl_connection *connection = (*link)->connection;
		const bool was_ready = rl_connection_is_ready(connection);
		bool stale;

		if ((*link)->use != USE_IDLE || !same_endpoint(rl_connection_endpoint(connection), endpoint)
				|| (wanted == WANT_PROBE && !(*link)->probes)) {
			link = &(*link)->next;
			continue;
		}
		if (!rl_connection_is_usable(connection)) {
			if (!rl_connection_has_heard(connection) && (rl_connection_outstanding(connection) > 0 || !was_ready)) {
				rl_pool_note_late_failure(pool, endpoint);
			}
			pool->broken++;
			remove_entry(link);
			continue;
		}
		stale = wanted == WANT_RECENT && is_stale(pool, connection);
		if (stale && rl_connection_outstanding(connection) == 0) {
			remove_entry(link);
		} else if (stale || rl_connection_outstanding(connection) >= MAX_OWED) {
			/* A server that hangs must not gather commands without end. */
			(*link)->use = USE_PARKED;
			limit(pool, USE_PARKED, RL_POOL_MAX_PARKED);
			link = &pool->first;
		} else {
			(*link)->use = USE_BUSY;
			return connection;
		}
	}
	return NULL;
}

/*
 * Before a connection to the server is opened: closes the oldest overtaken ones, if too many are parked.
 * A paused server forgets the commands of a connection that is closed, and releases may be among them. So only a
 * connection that it has passed over is closed.
 */
static void make_room(rl_pool *pool, const rl_endpoint *server)
{
	entry **link = &pool->first;
	int parked = 0;

	while (*link != NULL) {
		if ((*link)->use == USE_PARKED && leads_to(*link, server) && ++parked > MAX_PARKED_PER_SERVER
			&& (*link)->overtaken) {
			remove_entry(link);
		} else {
			link = &(*link)->next;
		}
	}
}

static rl_connection *take_new(rl_pool *pool, rl_endpoint *endpoint, bool fresh, bool probes)
{
	entry *added;

	if (fresh) {
		limit(pool, USE_SPARE, 0);
	}
	make_room(pool, endpoint);
	added = calloc(1, sizeof(*added));
	if (added == NULL) {
		return NULL;
	}
	added->connection = rl_connection_open(endpoint);
	if (added->connection == NULL) {
		free(added);
		return NULL;
	}
	rl_connection_count_in(added->connection, pool->stats);
	rl_connection_on_rejection(added->connection, keep_rejected, pool);
	added->use = USE_BUSY;
	added->next = pool->first;
	pool->first = added;
	if (probes) {
		rl_pool_add_probe(pool, added);
	}
	count_opened(pool, fresh);
	return added->connection;
}

static rl_connection *take(rl_pool *pool, rl_endpoint *endpoint, wanted wanted, bool bounded)
{
	const bool fresh = wanted == WANT_NEW || endpoint->reconnects;
	rl_connection *connection;

	rl_pool_enter_process(pool);
	tend_parked(pool);
	connection = fresh ? NULL : take_idle(pool, endpoint, wanted);
	if (connection == NULL) {
		connection = take_new(pool, endpoint, fresh,
			wanted == WANT_PROBE || (bounded && rl_pool_is_stalled(pool, endpoint)));
	}
	endpoint->reconnects = false;
	pool->used = true;
	if (pool->returned != NULL && connection != NULL && rl_connection_is_ready(connection)) {
		rl_returned_send(&pool->returned, connection, rl_clock_now());
	}
	/* The one that is taken now is in use, however long it was idle. Most pools have no other, and need no clock. */
	if (pool->first != NULL && pool->first->next != NULL) {
		close_unused(pool, false);
	}
	return connection;
}

rl_connection *rl_pool_take(rl_pool *pool, rl_endpoint *endpoint, bool fresh)
{
	return take(pool, endpoint, fresh ? WANT_NEW : WANT_RECENT, false);
}

rl_connection *rl_pool_take_bounded(rl_pool *pool, rl_endpoint *endpoint, bool fresh)
{
	return take(pool, endpoint, fresh ? WANT_NEW : WANT_RECENT, true);
}

rl_connection *rl_pool_take_only(rl_pool *pool, const rl_endpoint *endpoint, int64_t moment)
{
	entry *only = pool->first;

	if (only == NULL || only->next != NULL || only->use != USE_IDLE || only->probes || pool->returned != NULL
			|| endpoint->reconnects || pool->process != rl_process_id()
			|| !same_endpoint(rl_connection_endpoint(only->connection), endpoint)
			|| moment - rl_connection_used_at(only->connection) >= pool->idle_us
			|| rl_connection_outstanding(only->connection) > 0) {
		return NULL;
	}
	if (!rl_connection_is_usable(only->connection)) {
		pool->broken++;
		remove_entry(&pool->first);
		return NULL;
	}
	only->use = USE_BUSY;
	pool->used = true;
	return only->connection;
}

rl_connection *rl_pool_take_probe(rl_pool *pool, rl_endpoint *endpoint)
{
	return take(pool, endpoint, WANT_PROBE, true);
}

rl_connection *rl_pool_take_any(rl_pool *pool, rl_endpoint *endpoint)
{
	return take(pool, endpoint, WANT_ANY, false);
}

/*
 * Closes another idle connection to the same server: a wait needs two, and a fleet of workers must not keep them. Not
 * the one that was given just now, because its caller may still read the reply.
 */
static void close_surplus(rl_pool *pool, const entry *given)
{
	entry **link = &pool->first;
	const rl_reply *reply;

	while (*link != NULL && (*link == given || (*link)->use != USE_IDLE
			|| !same_endpoint(rl_connection_endpoint((*link)->connection), rl_connection_endpoint(given->connection)))) {
		link = &(*link)->next;
	}
	if (*link == NULL) {
		return;
	}
	if (rl_connection_outstanding((*link)->connection) == 0
			|| rl_connection_receive((*link)->connection, &reply) == RL_FAILED
			|| rl_connection_outstanding((*link)->connection) == 0) {
		remove_entry(link);
	} else {
		/* Closing it now could lose a release. */
		(*link)->use = USE_PARKED;
		limit(pool, USE_PARKED, RL_POOL_MAX_PARKED);
	}
}

/* In a forked child the entry of a connection that was in use at the fork may be gone already. */
static void set_use(rl_pool *pool, rl_connection *connection, use use, int most)
{
	entry **link = find(pool, connection);

	if (*link != NULL) {
		if ((*link)->probes && rl_connection_is_ready(connection)) {
			(*link)->probes = false;
			rl_pool_note_answer(pool, rl_connection_endpoint(connection));
		}
		(*link)->use = use;
		move_to_front(pool, link);
		limit(pool, use, most);
	}
}

void rl_pool_give(rl_pool *pool, rl_connection *connection)
{
	set_use(pool, connection, USE_IDLE, RL_POOL_MAX_IDLE);
	if (pool->first != NULL && pool->first->connection == connection && rl_connection_is_retired(connection)) {
		set_use(pool, connection, USE_PARKED, RL_POOL_MAX_PARKED);
	}
	if (pool->first != NULL && pool->first->next != NULL && pool->first->connection == connection) {
		close_surplus(pool, pool->first);
	}
}

static entry **find_by_use(rl_pool *pool, use use, const rl_endpoint *endpoint)
{
	entry **link = &pool->first;

	while (*link != NULL && ((*link)->use != use || !same_endpoint(rl_connection_endpoint((*link)->connection), endpoint))) {
		link = &(*link)->next;
	}
	return link;
}

rl_connection *rl_pool_idle(const rl_pool *pool, const rl_endpoint *endpoint)
{
	for (const entry *each = pool->first; each != NULL && pool->process == rl_process_id(); each = each->next) {
		if (each->use == USE_IDLE && same_endpoint(rl_connection_endpoint(each->connection), endpoint)) {
			return each->connection;
		}
	}
	return NULL;
}

void rl_pool_give_spare(rl_pool *pool, rl_connection *connection)
{
	if (rl_connection_is_retired(connection) || *find_by_use(pool, USE_IDLE, rl_connection_endpoint(connection)) == NULL) {
		rl_pool_give(pool, connection);
	} else {
		set_use(pool, connection, USE_SPARE, RL_POOL_MAX_IDLE);
	}
}

rl_connection *rl_pool_take_spare(rl_pool *pool, const rl_endpoint *endpoint)
{
	rl_pool_enter_process(pool);
	for (entry **link; *(link = find_by_use(pool, USE_SPARE, endpoint)) != NULL; remove_entry(link)) {
		if (!is_stale(pool, (*link)->connection) && rl_connection_is_usable((*link)->connection)) {
			(*link)->use = USE_BUSY;
			return (*link)->connection;
		}
	}
	return NULL;
}

void rl_pool_park(rl_pool *pool, rl_connection *connection)
{
	if (pool->parks_nothing) {
		rl_pool_drop(pool, connection);
		return;
	}
	rl_stats_count_wire(pool->stats, RL_COUNT_PARKED);
	rl_connection_disown_replies(connection);
	set_use(pool, connection, USE_PARKED, RL_POOL_MAX_PARKED);
}

void rl_pool_drop(rl_pool *pool, rl_connection *connection)
{
	entry **link = find(pool, connection);

	if (*link != NULL) {
		pool->broken += !rl_connection_is_ready(connection);
		remove_entry(link);
	}
}

void rl_pool_discard(rl_pool *pool, rl_connection *connection)
{
	if (rl_connection_has_releases(connection)) {
		rl_pool_park(pool, connection);
	} else {
		rl_pool_drop(pool, connection);
	}
}

void rl_pool_send_returned(rl_pool *pool, rl_connection *connection, int64_t moment)
{
	if (pool->returned != NULL) {
		rl_returned_send(&pool->returned, connection, moment);
	}
}

void rl_pool_return(rl_pool *pool, rl_endpoint *endpoint, const rl_command *command)
{
	rl_returned_keep(&pool->returned, endpoint, command);
}

void rl_pool_tend(rl_pool *pool, int64_t moment)
{
	rl_connection *connection;
	const rl_reply *reply;

	for (const entry *each = pool->first; each != NULL; each = each->next) {
		if (each->use == USE_IDLE && rl_connection_outstanding(each->connection) > 0) {
			/* One that fails here is closed when it is taken next. */
			rl_connection_receive(each->connection, &reply);
		}
	}
	if (pool->returned == NULL) {
		return;
	}
	connection = rl_pool_take(pool, rl_returned_server(pool->returned), false);
	if (connection != NULL) {
		rl_pool_give(pool, connection);
	}
	for (const entry *each = pool->first; each != NULL; each = each->next) {
		if (each->use == USE_IDLE && rl_connection_can_send(each->connection)) {
			rl_returned_send(&pool->returned, each->connection, moment);
		}
	}
}

/*
 * Reads the replies to fire-and-forget commands. If a connection is closed while replies arrive, it is reset, and the
 * server drops everything that it has not read yet: a release could be lost.
 */
static void settle(rl_pool *pool, bool persistent_too)
{
	const int64_t end = rl_clock_now() + SETTLE_US;

	for (;;) {
		rl_connection *waiting[SETTLE_AT_ONCE];
		int64_t moment = rl_clock_now();
		int64_t until = INT64_MAX;
		const rl_reply *reply;
		int count = 0;

		if (pool->returned != NULL && moment < end) {
			rl_pool_tend(pool, moment);
			until = moment + RETURN_PAUSE_US;
		}
		for (const entry *each = pool->first; each != NULL && count < SETTLE_AT_ONCE; each = each->next) {
			const rl_endpoint *endpoint = rl_connection_endpoint(each->connection);

			/* A node of a cluster may have turned a release away. */
			if (owes_replies(each, moment) && (persistent_too || !endpoint->persistent || endpoint->deployment != NULL)) {
				until = rl_clock_earlier(until, rl_connection_owing_since(each->connection) + SETTLE_US);
				waiting[count++] = each->connection;
			}
		}
		if (count == 0 && until == INT64_MAX) {
			return;
		}
		rl_connection_wait(waiting, count, moment, until);
		for (int i = 0; i < count; i++) {
			rl_connection_receive(waiting[i], &reply);
		}
	}
}

void rl_pool_free(rl_pool *pool)
{
	if (pool != NULL) {
		if (pool->process == rl_process_id()) {
			settle(pool, true);
		}
		remove_all(pool);
		rl_returned_drop(&pool->returned);
		free(pool);
	}
}

void rl_pool_clear(rl_pool *pool)
{
	remove_all(pool);
}

int rl_pool_end_request(rl_pool *pool)
{
	entry **link = &pool->first;
	int in_use = 0;

	if (pool->process == rl_process_id()) {
		if (pool->used) {
			settle(pool, false);
		} else {
			/* A release that cannot be sent on must not hold up each request from now on. */
			rl_pool_tend(pool, rl_clock_now());
		}
		pool->used = false;
		tend_parked(pool);
		close_unused(pool, true);
	}
	while (*link != NULL) {
		bool persistent = rl_connection_endpoint((*link)->connection)->persistent;

		in_use += (*link)->use == USE_BUSY;
		if ((*link)->use == USE_BUSY || (*link)->use == USE_SPARE || ((*link)->use == USE_IDLE && !persistent)) {
			remove_entry(link);
		} else {
			link = &(*link)->next;
		}
	}
	return in_use;
}
