/* Runs the renewal thread's repairs on a quorum, one at a time, alongside the renewals. See ../quorum/rl_repair.h. */
#ifndef RL_REPAIRER_H
#define RL_REPAIRER_H

#include "../quorum/rl_repair.h"
#include "rl_schedule.h"

typedef struct rl_repairer {
	/* The caller sets these, and zeroes the rest. */
	const rl_client *client;
	rl_schedule *schedule;

	rl_repair *repair;     /* the running repair, or NULL */
	rl_repair_item *items; /* each holds a reference to its lease and to its copies */
	int count;
	rl_call call;
	rl_error error;
} rl_repairer;

/*
 * Begins a repair of the renewed leases that a node may lack. A lease that cannot be repaired now gets an early
 * renewal. Call this after the batch of renewals has given back its connections.
 */
void rl_repairer_consider(rl_repairer *repairer, rl_request *const *renewals, int count);

/* Advances the repair without blocking, and adds the connections that it waits for to the watchlist. */
void rl_repairer_step(rl_repairer *repairer, rl_watchlist *watchlist);

/* Ends the repair without touching a connection. */
void rl_repairer_free(rl_repairer *repairer);

#endif
