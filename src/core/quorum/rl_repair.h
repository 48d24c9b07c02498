/*
 * A repair copies held locks to the nodes of a quorum that have refused a renewal. It reserves the key on those nodes,
 * asks a majority whether the token still holds the lock, turns each reservation into the token, and renews it there.
 * A repair that fails changes nothing for the holder. docs/internals/quorum-proof.md says why it is safe.
 */
#ifndef RL_REPAIR_H
#define RL_REPAIR_H

#include "../call/rl_batch.h"
#include "../lock/rl_copies.h"
#include "../lock/rl_lock.h"

typedef struct rl_repair rl_repair;

/* For each node: when it last refused a renewal, of any lock. 0: never. */
typedef struct rl_refusals {
	int64_t at[RL_QUORUM_MAX_NODES];
} rl_refusals;

/* One lock of a repair. The caller sets the first five fields, and zeroes the rest. */
typedef struct rl_repair_item {
	rl_copies *copies;
	rl_kept *kept;    /* says whether the owner has given the lock up meanwhile; NULL: the owner itself repairs */
	uint32_t nodes;   /* a bit for each node that the next step asks */
	uint32_t unheard; /* the nodes that may have missed the last renewal, or whose answer may get lost */
	int64_t lease_ms; /* the TTL of that renewal, which is sent to those nodes again */
	int64_t retry_at; /* the result: when to try another repair, or 0 if none is needed */
	bool occupied;    /* another owner token held the lock on a node */
	bool reserved;    /* at least one node has reserved the key */
	int64_t quarantine_ends; /* the earliest end of a node's quarantine; 0 if no node is in quarantine */
	rl_request confirmation;
} rl_repair_item;

/*
 * Returns the rl_copies of the lock's current acquisition, or NULL if there is no memory. The lock keeps the reference.
 */
rl_copies *rl_repair_copies_of(rl_lock *lock, const rl_client *client);

/* Reads the replies that have arrived on the idle connections. Never blocks. */
void rl_repair_read_refusals(const rl_client *client, rl_refusals *refusals);

/* The nodes that may lack the lock, a bit for each. */
uint32_t rl_repair_suspects(const rl_copies *copies, const rl_client *client, const rl_refusals *refusals);

/* Whether a repair of this lock may begin now. If so, it counts as running: pass the lock to rl_repair_new(). */
bool rl_repair_claim(rl_copies *copies, int64_t moment);

/* Prevents a repair of this lock from beginning before that moment. */
void rl_repair_postpone(rl_copies *copies, int64_t until);

/*
 * Begins a repair of claimed items. The call and the items must outlive it. If there is no memory, it gives up the
 * claims and returns NULL.
 */
rl_repair *rl_repair_new(rl_call *call, rl_repair_item *items, int count);

/* Advances as far as it can without blocking. Returns true when it is done and has given back its connections. */
bool rl_repair_step(rl_repair *repair);
void rl_repair_watch(const rl_repair *repair, rl_watchlist *watchlist);

/* Ends the repair at once, and cancels its reservations on the connections that are open. Never blocks. */
void rl_repair_cancel(rl_repair *repair);

/* Frees the repair, sets each item's retry_at and allows its next repair. It does not touch a connection. */
void rl_repair_free(rl_repair *repair);

/* Runs a whole repair of claimed items, until call->end at most. Check call->stopped and call->forked afterwards. */
void rl_repair_run(rl_call *call, rl_repair_item *items, int count);

/*
 * Repairs those of the locks that a node may lack, after their owner has renewed them for lease_ms in this call. It
 * takes at most half of that lease, and returns RL_OK or RL_INTERRUPTED. Check call->forked afterwards.
 */
rl_status rl_repair_after_renewal(rl_call *call, rl_lock *const *locks, int count, int64_t lease_ms);

#endif
