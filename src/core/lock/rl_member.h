/* The state of one lock during a call on its lock set. */
#ifndef RL_MEMBER_H
#define RL_MEMBER_H

#include "../call/rl_request.h"
#include "rl_account.h"

enum {
	RL_LOCK_BATCH_MAX = 100
};

/* The caller sets `lock`, and `lease_ms` for an acquire or a renewal. */
typedef struct rl_member {
	rl_lock *lock;
	int64_t lease_ms;
	bool done;        /* later batches skip it */
	rl_status status; /* the result, once `done` is set */
	bool maybe_run;   /* a command was sent, and its outcome is unknown */
	rl_before before;
	rl_request request;
} rl_member;

/* Returns the owner token of the acquire that is in progress. */
static inline rl_slice rl_lock_newest_token(const rl_lock *lock)
{
	return rl_slice_make(lock->unanswered[lock->unanswered_count - 1], RL_TOKEN_LENGTH);
}

#endif
