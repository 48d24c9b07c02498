/*
 * The connections of one thread: idle, in use, or parked. A forked child starts with an empty pool: it closes the
 * inherited connections without sending anything.
 */
#ifndef RL_POOL_H
#define RL_POOL_H

#include "../base/rl_stats.h"
#include "../net/rl_connection.h"
#include "rl_health.h"

enum {
	/* More than the nodes of the largest quorum. */
	RL_POOL_MAX_IDLE = 64,
	RL_POOL_MAX_PARKED = 16
};

typedef struct rl_pool rl_pool;

/* NULL: no memory. */
rl_pool *rl_pool_new(void);

/* From now on its connections are counted there, and what they count. NULL: nowhere. */
void rl_pool_count_in(rl_pool *pool, rl_stats *stats);

/*
 * From now on an idle connection is closed after this time, when the pool is used next or a request ends. It is not
 * used again either: a gateway may have forgotten it without telling us. During a request, a connection that needed the
 * login callback stays until it is replaced, because a release that cannot run the callback may have no other.
 */
void rl_pool_close_after(rl_pool *pool, int64_t idle_us);

/* While this is on, an idle connection that needed the login callback is used again, whatever its age. */
void rl_pool_reuse_logins(rl_pool *pool, bool on);

/* From now on a connection is closed instead of parked. For a thread whose commands need not arrive late. */
void rl_pool_park_nothing(rl_pool *pool);

/* Closes everything, after a short wait for the replies to releases that nobody waited for. */
void rl_pool_free(rl_pool *pool);

/* Closes everything at once. None is in use, and nothing that was written matters any more. */
void rl_pool_clear(rl_pool *pool);

/*
 * At the end of a request: closes what a fatal error left in use, and idle connections that are not persistent or
 * unused for long. Returns how many were left in use.
 */
int rl_pool_end_request(rl_pool *pool);

/* In a forked child, closes the inherited connections, also those in use. rl_pool_take() does this by itself. */
void rl_pool_enter_process(rl_pool *pool);

/* How many connections there are, of every kind. */
int rl_pool_count(const rl_pool *pool);

/*
 * A connection for the caller alone, in use from now on: an idle one that is usable, or a new one on its way. fresh: a
 * new one in any case, as after rl_endpoint_reconnect(). Never blocks. NULL: no memory.
 */
rl_connection *rl_pool_take(rl_pool *pool, rl_endpoint *endpoint, bool fresh);

/*
 * The same, for a caller that would park the connection after a timeout. While the server leaves two connections
 * unanswered, a new one begins with a probe (rl_connection_begin_with_probe()). It carries no command until that is
 * answered, so it can be closed, and a stall of any length needs three connections.
 */
rl_connection *rl_pool_take_bounded(rl_pool *pool, rl_endpoint *endpoint, bool fresh);

/*
 * The usual case of rl_pool_take(), without a look at the clock: the pool's only connection is idle, and was used
 * recently by that moment. NULL: that is not so.
 */
rl_connection *rl_pool_take_only(rl_pool *pool, const rl_endpoint *endpoint, int64_t moment);

/* The idle connection with a probe, or a new one. Giving it back when it is ready counts as the server's answer. */
rl_connection *rl_pool_take_probe(rl_pool *pool, rl_endpoint *endpoint);

/* As rl_pool_take(), but an idle connection may be of any age. For a caller that cannot log in on a new one. */
rl_connection *rl_pool_take_any(rl_pool *pool, rl_endpoint *endpoint);

/*
 * The connection is idle from now on, and the only idle one to its server: another one is closed. The caller has
 * disowned the replies that are outstanding.
 */
void rl_pool_give(rl_pool *pool, rl_connection *connection);

/*
 * Like rl_pool_give(), after an answered BLPOP. If the server has an idle connection already, this one is kept for the
 * next BLPOP: fibers that hand a lock on would otherwise connect anew each time. Other commands stay on the idle
 * connection, and so in order.
 */
void rl_pool_give_spare(rl_pool *pool, rl_connection *connection);

/* Such a connection, in use from now on. NULL: there is none. */
rl_connection *rl_pool_take_spare(rl_pool *pool, const rl_endpoint *endpoint);

/* The idle connection to this server, which stays idle. NULL: there is none. */
rl_connection *rl_pool_idle(const rl_pool *pool, const rl_endpoint *endpoint);

/* Keeps the connection unused until its outstanding replies have come or the server has closed it. */
void rl_pool_park(rl_pool *pool, rl_connection *connection);

/*
 * Before a command is sent on a connection that can send: writes the releases that other servers have turned away, and
 * that belong to this one.
 */
void rl_pool_send_returned(rl_pool *pool, rl_connection *connection, int64_t moment);

/* A release could not be sent to this server: later, to whoever has the lock by then. */
void rl_pool_return(rl_pool *pool, rl_endpoint *endpoint, const rl_command *command);

/*
 * Hears of releases that nodes of a cluster have turned away, and sends them on. Never blocks: what is not possible now
 * is left for the next time.
 */
void rl_pool_tend(rl_pool *pool, int64_t moment);

/* Closes the connection. */
void rl_pool_drop(rl_pool *pool, rl_connection *connection);

/* The same, but it is parked if unanswered releases are on it. A command that was written in part is then completed. */
void rl_pool_discard(rl_pool *pool, rl_connection *connection);

/* The newest parked connection that can send, and that the server has not passed over. It stays parked. NULL: none. */
rl_connection *rl_pool_last_parked(const rl_pool *pool, const rl_endpoint *endpoint);

/* The record of a failing server, valid until the next call that changes the pool. NULL: it is not known to fail. */
rl_health *rl_pool_health(const rl_pool *pool, const rl_endpoint *server);

/* Whether the server's last failure was a timeout, and it has not answered since. */
bool rl_pool_is_silent(const rl_pool *pool, const rl_endpoint *server);

/* See rl_health_any_spared(). */
bool rl_pool_any_spared(const rl_pool *pool, int64_t moment);

/* The server has failed. silent: by a timeout. Returns its record; NULL: no memory. */
rl_health *rl_pool_note_failure(rl_pool *pool, const rl_endpoint *server, bool silent, int64_t moment);

/* The server has answered a script, so its record ends. Other commands prove nothing: a pause lets them pass. */
void rl_pool_note_answer(rl_pool *pool, const rl_endpoint *server);

#endif
