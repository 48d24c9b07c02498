/* The grants of a set on a quorum: one round for all its locks, and one more for the fences on which nodes differ. */
#ifndef RL_QUORUM_BATCH_H
#define RL_QUORUM_BATCH_H

#include "../lock/rl_member.h"

/*
 * Sends the requests, which are those of members with a new token, and then probes. Reorders the array.
 *
 * RL_REQUEST_YES: a majority holds the lock and stores the request's value as its fence. RL_REQUEST_NO may be a split
 * vote. A node that has granted, or still may, was sent a release unless the outcome is YES or UNKNOWN.
 */
void rl_quorum_batch_acquire(rl_call *call, rl_request **requests, int count, int probes);

#endif
