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
	/* A caller that can do without this server, such as a quorum, does not use it before this moment. */
	int64_t retry_at;
	int64_t backoff_us;
	/*
	 * Until these moments, a release that nobody waits for does not wait for a new connection, or for buffer space on a
	 * connection.
	 */
	int64_t unreachable_until;
	int64_t congested_until;
	/* When the probe that fibers share was last checked, and when it was last found to be overdue. */
	int64_t checked_at;
	int64_t unanswered_at;
	int64_t discover_at; /* when a fiber next asks whether another server is the master */
	/* When a fiber's try last timed out on this node of a quorum. */
	int64_t timed_out_at;
	/* When a waiting acquire last ended in a failure. `error` belongs to the later of timed_out_at and gave_up_at. */
	int64_t gave_up_at;
	rl_error error;
	rl_buffer key; /* the key of a call that got no answer; a proxy needs a key to route the probe */
	char address[];
} rl_health;

/* Returns the server's record, or NULL if it has none. */
rl_health *rl_health_find(rl_health *list, const rl_endpoint *server);

/*
 * Returns the server's record, and creates it if needed. That may evict the oldest record. Returns NULL if there is no
 * memory.
 */
rl_health *rl_health_add(rl_health **list, const rl_endpoint *server, int64_t moment);

void rl_health_remove(rl_health **list, const rl_endpoint *server);
void rl_health_remove_all(rl_health **list);

/* Sets retry_at: 20 ms from now, and twice as far with each further call, up to 2 s. */
void rl_health_back_off(rl_health *health, int64_t moment);

/* Whether any server's unreachable_until or congested_until is still in the future. */
bool rl_health_any_spared(const rl_health *list, int64_t moment);

#endif
