/* The renewal thread's repairs on a quorum, see ../lock/rl_repair.h. One runs at a time, beside the renewals. */
#ifndef RL_REPAIRER_H
#define RL_REPAIRER_H

#include "../quorum/rl_repair.h"
#include "rl_schedule.h"

typedef struct rl_repairer {
	/* The caller sets these, and zeroes the rest. */
	const rl_client *client;
	rl_schedule *schedule;

	rl_repair *repair;     /* NULL: none runs */
	rl_repair_item *items; /* each holds a reference to its lease and to its copies */
	int count;
	rl_call call;
	rl_error error;
} rl_repairer;

/*
 * After a batch of renewals has given back its connections: begins a repair of the leases that a node may lack. A lease
 * that cannot be repaired now gets an early renewal.
 */
void rl_repairer_consider(rl_repairer *repairer, rl_request *const *renewals, int count);

/* Does what is possible now, and adds the connections that it waits for. */
void rl_repairer_step(rl_repairer *repairer, rl_watchlist *watchlist);

/* Ends the repair without touching a connection. */
void rl_repairer_free(rl_repairer *repairer);

#endif
