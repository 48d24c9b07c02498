/*
 * What a thread knows about a server that is failing: one record for each address, kept across requests by the pool
 * (see rl_pool_health()). A server that answers has none. A record may change how a call waits, but it is no reason to
 * refuse a call: only the server can show that it is still failing.
 */
#ifndef RL_HEALTH_H
#define RL_HEALTH_H

#include "../net/rl_endpoint.h"

/* All times are by rl_clock_now(); 0: never. */
typedef struct rl_health {
	struct rl_health *next;
	int64_t failing_since;
	bool silent; /* the last failure was a timeout, not a refusal or a broken connection */
	/* A caller that can do without this server, as a quorum can, leaves it alone until then. */
	int64_t retry_at;
	int64_t backoff_us;
	/* A release that nobody waits for does not wait again for a connection, or for room on one, until then. */
	int64_t unreachable_until;
	int64_t congested_until;
	/* The probe that fibers share: when one last looked at it, and when it was last overdue. */
	int64_t checked_at;
	int64_t unanswered_at;
	int64_t discover_at; /* when they ask next whether another server is the master */
	/* The end of the last try of a fiber that this node of a quorum left unanswered. */
	int64_t timed_out_at;
	/* The last waiting acquire that ended with a failure. The error is that of the later of these two. */
	int64_t gave_up_at;
	rl_error error;
	rl_buffer key; /* of a call that got no answer: a proxy needs one to route the probe */
	char address[];
} rl_health;

/* NULL: there is no record. */
rl_health *rl_health_find(rl_health *list, const rl_endpoint *server);

/* The record of the server, made if there is none. It may replace the oldest one. NULL: no memory. */
rl_health *rl_health_add(rl_health **list, const rl_endpoint *server, int64_t moment);

void rl_health_remove(rl_health **list, const rl_endpoint *server);
void rl_health_remove_all(rl_health **list);

/* Sets retry_at: 20 ms from now, and twice as far with each further call, up to 2 s. */
void rl_health_back_off(rl_health *health, int64_t moment);

/* Whether releases that nobody waits for are spared the wait for any server. */
bool rl_health_any_spared(const rl_health *list, int64_t moment);

#endif
