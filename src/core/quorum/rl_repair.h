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

/* One lock of a repair. The caller sets the first five, and zeroes the rest. */
typedef struct rl_repair_item {
	rl_copies *copies;
	rl_kept *kept;    /* says whether the owner has given the lock up meanwhile; NULL: the owner itself repairs */
	uint32_t nodes;   /* a bit for each node that the next step asks */
	uint32_t unheard; /* the nodes that may have missed the last renewal, or whose answer may get lost */
	int64_t lease_ms; /* of that renewal, which they get again */
	int64_t retry_at; /* afterwards: when another repair is of use; 0: none is */
	bool occupied;    /* another token had the key of a node */
	bool reserved;    /* on at least one node */
	int64_t quarantine_ends; /* on the first of the nodes that sit out; 0: none does */
	rl_request confirmation;
} rl_repair_item;

/* The copies of the lock's present ownership. The lock keeps a reference. NULL: no memory. */
rl_copies *rl_repair_copies_of(rl_lock *lock, const rl_client *client);

/* Reads the replies that have arrived on the idle connections. Never blocks. */
void rl_repair_read_refusals(const rl_client *client, rl_refusals *refusals);

/* The nodes that may lack the lock, a bit for each. */
uint32_t rl_repair_suspects(const rl_copies *copies, const rl_client *client, const rl_refusals *refusals);

/* Whether a repair of this lock may begin now. If so, it counts as running: pass the lock to rl_repair_new(). */
bool rl_repair_claim(rl_copies *copies, int64_t moment);

/* No repair of this lock begins before that moment. */
void rl_repair_postpone(rl_copies *copies, int64_t until);

/*
 * The call and the items must outlive the repair. NULL: no memory, and the items
 * are finished.
 */
rl_repair *rl_repair_new(rl_call *call, rl_repair_item *items, int count);

/* Goes on as far as it can without blocking. True: it is done, and its connections are back in the pool. */
bool rl_repair_step(rl_repair *repair);
void rl_repair_watch(const rl_repair *repair, rl_watchlist *watchlist);

/* Ends it at once, and takes back its reservations on the connections that are open. Never blocks. */
void rl_repair_cancel(rl_repair *repair);

/* Sets each item's retry_at and allows its next repair. Touches no connection. */
void rl_repair_free(rl_repair *repair);

/* A whole repair of claimed items, until call->end at most. Check call->stopped and call->forked afterwards. */
void rl_repair_run(rl_call *call, rl_repair_item *items, int count);

/*
 * For the owner of locks that this call has renewed for lease_ms: repairs those that a node may lack, within half of
 * that lease. RL_OK, or RL_INTERRUPTED. Check call->forked afterwards.
 */
rl_status rl_repair_after_renewal(rl_call *call, rl_lock *const *locks, int count, int64_t lease_ms);

#endif
