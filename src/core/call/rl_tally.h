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
	int64_t values[RL_QUORUM_MAX_NODES]; /* the values of YES votes from the front, largest first; NO from the back */
} rl_tally;

void rl_tally_init(rl_tally *tally, int nodes);

/* Adds one node's vote. The caller counts `pending`. */
void rl_tally_add(rl_tally *tally, rl_request_outcome outcome, int64_t value);

/*
 * Returns YES if a majority voted for it, and NO if so many refused that the rest is no majority. Otherwise it returns
 * UNKNOWN if a node may have run the request, and NOT_RUN if none has.
 */
rl_request_outcome rl_tally_outcome(const rl_tally *tally);

/* Whether the pending votes can still make the outcome YES, or NO. */
bool rl_tally_can_become(const rl_tally *tally, rl_request_outcome outcome);

/*
 * Returns the largest value, such as a remaining lease, that a majority of nodes reach with their YES votes. Returns 0
 * if there is no such majority.
 */
int64_t rl_tally_reached(const rl_tally *tally);

/* How many YES or NO votes have this value. */
int rl_tally_count(const rl_tally *tally, rl_request_outcome outcome, int64_t value);

/*
 * Writes the most frequent value of the YES or NO votes to *value, and returns how many votes have it. The largest
 * value wins a tie.
 */
int rl_tally_mode(const rl_tally *tally, rl_request_outcome outcome, int64_t *value);

#endif
