/* The votes of a quorum's nodes on one request. Every majority is counted here. */
#ifndef RL_TALLY_H
#define RL_TALLY_H

#include "rl_request.h"

typedef struct rl_tally {
	int nodes;
	int majority;
	int yes;
	int no;
	int unknown;                         /* nodes that may have run the request, and have not said so */
	int pending;                         /* nodes whose vote may still come, whether they were asked yet or not */
	int64_t values[RL_QUORUM_MAX_NODES]; /* YES from the front, the largest first; NO from the back */
} rl_tally;

void rl_tally_init(rl_tally *tally, int nodes);

/* Adds one node's vote. The caller counts `pending`. */
void rl_tally_add(rl_tally *tally, rl_request_outcome outcome, int64_t value);

/* YES: by a majority. NO: by so many that the rest is no majority. UNKNOWN: neither, and a node may have run it. */
rl_request_outcome rl_tally_outcome(const rl_tally *tally);

/* Whether the pending votes can still make the outcome YES, or NO. */
bool rl_tally_can_become(const rl_tally *tally, rl_request_outcome outcome);

/* The largest value that a majority of YES votes reaches, such as the remaining lease. 0: there is no majority. */
int64_t rl_tally_reached(const rl_tally *tally);

/* How many YES or NO votes have this value. */
int rl_tally_count(const rl_tally *tally, rl_request_outcome outcome, int64_t value);

/* The same for the most frequent value, which it writes to *value. Of equally frequent ones it takes the largest. */
int rl_tally_mode(const rl_tally *tally, rl_request_outcome outcome, int64_t *value);

#endif
