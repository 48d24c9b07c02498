/*
 * Asking the sentinels which server is the master. All of them are asked at once, and the address that most of them name
 * counts: one that is cut off may still name the old one.
 */
#ifndef RL_SENTINELS_H
#define RL_SENTINELS_H

#include "rl_client.h"

/* As many of a DSN are asked. */
enum { RL_SENTINELS_MAX = 16 };

typedef struct rl_sentinels {
	const rl_client *client;
	int count;
	int open;                                      /* those that may still answer */
	rl_connection *connections[RL_SENTINELS_MAX];  /* NULL: it has answered, or failed */
	bool asked[RL_SENTINELS_MAX];
	rl_endpoint *named[RL_SENTINELS_MAX];          /* who it says is the master; NULL: no answer */
	int64_t reopen_at[RL_SENTINELS_MAX];           /* when a connection from an earlier call is replaced; 0: it is new */
	bool searching;                                /* no master is known, and no sentinel has named one yet */
	bool timed_out;                                /* one of them did */
	bool unresolved;                               /* one of them was given up while it waited for DNS */
	uint64_t revision;                             /* of the map when they were asked */
	int64_t started;
	int64_t until;
	rl_error error;                                /* of one that did not answer */
} rl_sentinels;

/* Begins to ask, without waiting. end: when the call is over, and nobody is waited for any more. */
void rl_sentinels_ask(rl_sentinels *sentinels, const rl_client *client, int64_t moment, int64_t end);

/* How long sentinels are waited for when their answer is not essential: a fraction of a second, unless they are far away. */
int64_t rl_sentinels_patience(const rl_masters *masters);

/* Goes on without blocking. True: rl_sentinels_decide() will not wait. */
bool rl_sentinels_step(rl_sentinels *sentinels, int64_t moment);

/* Waits until the next step is worth while, 100 ms at most. False: a signal. */
bool rl_sentinels_wait(const rl_sentinels *sentinels, int64_t moment);

/*
 * Waits until it is clear who the master is. While none is known, the client's timeouts apply, and otherwise
 * rl_sentinels_patience(). From then on all go there. NULL: nobody knows; sentinels->error says why.
 */
rl_endpoint *rl_sentinels_decide(rl_sentinels *sentinels);

/* Nobody needs the answers that are still on their way. reusable: nor do the sentinels hang, as far as we know. */
void rl_sentinels_end(rl_sentinels *sentinels, bool reusable);

#endif
