/*
 * Where the masters are, as far as it is known: which server of a cluster has which slot, learned from redirections and
 * from CLUSTER SLOTS; or the one behind sentinels. All clients of a thread with the same DSN share it, also in later
 * requests.
 *
 * All of it is a cache. The DSN is never forgotten, and every failure leads back to it, so that a process that has run for
 * long finds whatever a new one would.
 */
#ifndef RL_MASTERS_H
#define RL_MASTERS_H

#include "../net/rl_endpoint.h"
#include "../pool/rl_pool.h"
#include "../net/rl_redirection.h"
#include "../resp/rl_reply.h"

enum { RL_SLOTS = 16384 };

/* The fields are for masters.c; the others use the functions. */
typedef struct rl_masters {
	int references;
	bool can_change;          /* another server can take over a lock: see rl_masters_can_change() */
	struct rl_masters **known;       /* what the thread keeps; NULL: nothing */
	struct rl_masters *next;         /* in there */
	rl_endpoint *dsn;
	struct rl_server *servers;       /* all that were ever named; their endpoints stay where they are */
	int server_count;
	rl_endpoint *master;      /* behind sentinels; NULL: they have to be asked */
	rl_endpoint *last_master; /* as they named it last */
	/* The releases that it got: of the last second or two, and before that. See rl_masters_note_release(). */
	rl_buffer releases[2];
	int64_t releases_until;
	uint16_t *owners;         /* of each slot: its server's place, counted from 1; 0: not known. NULL: no cluster */
	bool supposed;            /* only the DSN says that this is a cluster: ask before anything is run there */
	bool changed;             /* since CLUSTER SLOTS was answered */
	int64_t ask_at;
	int64_t table_pause_us;   /* added to the time between two CLUSTER SLOTS, if the table is large */
	int64_t table_asked_at;
	bool prefers_dsn;         /* the server that failed last is not in the DSN */
	unsigned turn;            /* rotates among servers that are equally good */
	int64_t lookup_us;        /* how long the sentinels took to answer when no master was known */
	uint64_t revision;        /* orders the changes to all maps of the process; 0: nothing was learned yet */
	uint64_t merged;          /* the revision of the map that was merged into this one last */
} rl_masters;

/* Which slot a key belongs to, https://redis.io/docs/reference/cluster-spec/. */
int rl_slot_of(rl_slice key);

/*
 * What is known of the deployment that this DSN leads to. known: what the thread keeps; what was learned is added to it.
 * The caller gives the result back with rl_masters_release(). NULL: no memory.
 */
rl_masters *rl_masters_find(rl_masters **known, rl_endpoint *dsn);

/* One user less; the last one frees it. NULL is allowed. */
void rl_masters_release(rl_masters *masters);

/* Forgets what the thread keeps, at its end. */
void rl_masters_forget(rl_masters **known);

/* Whether another server can take over the lock during a call: in a cluster, and behind sentinels. */
static inline bool rl_masters_can_change(const rl_masters *masters)
{
	return masters != NULL && masters->can_change;
}

/* Whether this is a cluster. One server, as long as no redirection and no seed has said otherwise. */
static inline bool rl_masters_is_cluster(const rl_masters *masters)
{
	return rl_masters_can_change(masters) && masters->owners != NULL;
}

/* The server has said that it is a node of a cluster. */
void rl_masters_become_cluster(rl_masters *masters);

/*
 * Adds what `from` knows to another thread's map of the same deployment. Where they disagree, the one that changed last
 * wins. Takes constant time if `from` has not changed since the last merge. Neither thread may use its map meanwhile; the
 * endpoints of `into` stay valid. NULL is allowed for both.
 */
void rl_masters_merge(rl_masters *into, const rl_masters *from);

/* The last known master of a slot, even if it has failed since. No I/O and no side effect. NULL: unknown. */
rl_endpoint *rl_masters_owner(const rl_masters *masters, int slot);

/*
 * The server to ask for a slot: its master, or somebody who may know better if that one is not known or failed a short
 * while ago. It stays valid as long as the masters. NULL: the sentinels have to be asked.
 */
rl_endpoint *rl_masters_route(rl_masters *masters, int slot, int64_t moment);

/*
 * Follows a redirection. Returns the server that it names; NULL: there is no memory, or that server failed a short while
 * ago, and the one that answered does not know it yet.
 */
rl_endpoint *rl_masters_redirect(rl_masters *masters, const rl_redirection *redirection, const rl_endpoint *answered,
	int64_t moment);

/* The server cannot serve now. silent_us: for so long it was waited for in vain; 0: it, or its machine, has answered. */
void rl_masters_failed(rl_masters *masters, const rl_endpoint *server, int64_t silent_us, int64_t moment);

/* Something that is no node of this cluster answers at that address. Its slots are unknown from now on. */
void rl_masters_evict(rl_masters *masters, const rl_endpoint *server);

/* Whether the server has let a timeout pass a short while ago. */
bool rl_masters_was_silent(const rl_masters *masters, const rl_endpoint *server, int64_t moment);

/*
 * A node to ask for the slot table while another one is silent: one that the DSN names, or one that the cluster does.
 * Successive calls take turns. NULL: there is none.
 */
rl_endpoint *rl_masters_alternative(rl_masters *masters, const rl_endpoint *silent, bool from_dsn, int64_t moment);

/* The server with that address. NULL: no memory. */
rl_endpoint *rl_masters_server(rl_masters *masters, rl_slice host, int port);

/*
 * Sentinels say that this one is the master. If it was another one before, that one may have got releases of which this one
 * knows nothing: they go to the pool, to be sent again.
 */
void rl_masters_set(rl_masters *masters, rl_endpoint *server, rl_pool *pool);

/*
 * The master was sent this release. Only behind sentinels it is remembered for a while. It must name one acquisition, by a
 * random token or by a fence: somebody may have the lock with the same chosen token when a new master gets it.
 */
void rl_masters_note_release(rl_masters *masters, const rl_command *command, int64_t moment);

/*
 * Whether the sentinels should be asked with the next command, because nobody has done so for a second: a master that is
 * replaced as planned goes on granting locks for a while. True: the caller does it now.
 */
bool rl_masters_want_sentinels(rl_masters *masters, int64_t moment);

/*
 * Whether CLUSTER SLOTS should be sent with the next command: something has changed, and nobody has asked for a second.
 * True: the caller does it now.
 */
bool rl_masters_want_slots(rl_masters *masters, int64_t moment);

/* The answer to CLUSTER SLOTS was too large to arrive in time. Redirections have to do for a while. */
void rl_masters_defer_slots(rl_masters *masters);

/*
 * Reads the answer to CLUSTER SLOTS. What is no such answer changes nothing. False: the server that answered is in another
 * cluster by now, and what it was asked with the same packet means nothing.
 */
bool rl_masters_learn(rl_masters *masters, const rl_reply *reply, const rl_endpoint *answered);

/* Sends CLUSTER SLOTS. */
void rl_slots_ask(rl_connection *connection, int64_t moment);

/* Whether this answer to CLUSTER SLOTS says that the server is in no cluster. */
bool rl_slots_are_disabled(const rl_reply *reply);

#endif
