/*
 * Acquires the locks of a set on a quorum. That takes one round for all locks, and one more for those on whose fencing
 * token the nodes differ.
 */
#ifndef RL_QUORUM_BATCH_H
#define RL_QUORUM_BATCH_H

#include "../lock/rl_member.h"

/*
 * Sends `count` requests of members with a new owner token, followed by `probes` probes. It reorders the array.
 *
 * RL_REQUEST_YES: a majority holds the lock and stores the request's value as its fence. RL_REQUEST_NO may be a split
 * vote. A node that has granted, or still may, was sent a release unless the outcome is YES or UNKNOWN.
 */
void rl_quorum_batch_acquire(rl_call *call, rl_request **requests, int count, int probes);

#endif
