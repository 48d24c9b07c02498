/*
 * Locks on a quorum of independent nodes (Redlock, https://redis.io/docs/latest/develop/clients/patterns/distributed-
 * locks/), with fences: quorum_acquire.c takes and attaches them, quorum_retry.c tries again, quorum.c does
 * everything else, and quorum_round.c asks the nodes. RL_QUORUM: fewer than a majority answered, or they did not
 * agree.
 */
#ifndef RL_QUORUM_H
#define RL_QUORUM_H

#include "../lock/rl_topology.h"

enum {
	/*
	 * The longest lease of any client of a quorum. A node that lost its memory sits out for longer than this, see
	 * lib/node_ready.lua. Both are parts of the protocol: with a setting, one client could end a sit-out while a
	 * lease of another one is running.
	 */
	RL_QUORUM_MAX_LEASE_MS = 120 * 1000
};

/* See rl_topology. */
rl_status rl_quorum_acquire(rl_lock *lock, rl_call *call, const rl_slice *chosen);
rl_status rl_quorum_attach(rl_lock *lock, rl_call *call, rl_slice token);

/*
 * Puts the nodes of a new quorum into service. The caller knows that no lease can be running. RL_QUORUM: a node did not
 * answer, or is in service already; no node was changed, unless it failed between the two rounds.
 */
rl_status rl_quorum_initialize(const rl_client *client, rl_error *error);

#endif
