/* When an acquire on a quorum tries again: after a split vote, and while it waits for a holder or for nodes. */
#include "rl_quorum.h"

#include "../base/rl_clock.h"
#include "../call/rl_batch.h"
#include "../queue/rl_poll.h"
#include "rl_quorum_attempt.h"

enum {
	/* Shorter pauses would all be the same, because poll() counts in milliseconds. */
	LEAST_ROUND_TRIP_US = RL_US_PER_MS,
	MOST_DOUBLINGS = 5,
	/* The rival on the first node has won by then, or will not. Only a majority can show that it is the holder. */
	MOST_YIELDS = 2,
	/* Rivals stop waiting for a late node at about the same time: within this share of a command timeout. */
	MARGIN_SHARE = 50
};

/* The split votes of one call. */
typedef struct contest {
	rl_ballot ballot;  /* of the last try */
	rl_ballot earlier; /* of a try whose rivals have undone their grants by now, or all zeros */
	rl_ballot recent;  /* of a split vote that is too recent for that */
	rl_order order;    /* of the next try */
	int splits;
	int yields;          /* in a row */
	rl_node_set avoided; /* failed in a split vote: the retries do not wait for them again */
	rl_node_set late;    /* the same, but they may only be slow: they are asked before the call gives up */
	rl_node_set asked;   /* since the wait has ended */
	bool asks_all;       /* the next try */
} contest;

static int64_t now(const rl_call *call)
{
	return rl_runtime_now(call->runtime);
}

/*
 * Whether grants that have outlasted a pause leave no majority among the nodes that answer. A rival would have undone
 * them. So they are a holder's, whose other nodes are down, or they stay until their lease ends.
 */
static bool is_blocked(const rl_call *call, const contest *contest)
{
	const rl_ballot *ballot = &contest->ballot;
	rl_tally tally;

	rl_tally_init(&tally, call->client->node_count);
	for (int i = 0; i < tally.nodes; i++) {
		if (((ballot->skipped | ballot->failed) & rl_node_bit(i)) != 0
			|| (ballot->grants[i] != 0 && ballot->grants[i] == contest->earlier.grants[i])) {
			rl_tally_add(&tally, RL_REQUEST_NO, 0);
		}
	}
	return rl_tally_outcome(&tally) == RL_REQUEST_NO;
}

static int64_t round_trip(const contest *contest)
{
	return contest->ballot.round_trip_us < LEAST_ROUND_TRIP_US ? LEAST_ROUND_TRIP_US : contest->ballot.round_trip_us;
}

/* A random time from least_us to twice as much. */
static int64_t jitter(const rl_call *call, int64_t least_us)
{
	uint32_t dice = 0;

	call->runtime->random(call->runtime->context, &dice, sizeof(dice));
	return least_us + (int64_t) ((double) least_us * dice / UINT32_MAX);
}

/*
 * The rivals of a split vote agree on who had the first node. That one retries as soon as their undos have arrived. The
 * others pause for two round trips or more, doubled with each split, so that many waiters thin out.
 */
static int64_t split_pause(const rl_call *call, contest *contest, int64_t most_us)
{
	const int doublings = contest->splits < MOST_DOUBLINGS ? contest->splits : MOST_DOUBLINGS;
	const int64_t least_us = contest->ballot.leads ? round_trip(contest) / 2 : 2 * round_trip(contest) << doublings;
	/* Beside a silent node it takes long to tell a rival from a holder. The leader must not spin meanwhile. */
	const bool slow = contest->ballot.late != 0 || (contest->ballot.silent && contest->splits >= MOST_DOUBLINGS);
	const int64_t margin_us = slow ? call->client->timeout_us / MARGIN_SHARE : 0;

	contest->splits++;
	return margin_us + jitter(call, rl_clock_earlier(least_us, most_us / 2));
}

/* The moment of the next try within the wait. The last one is at its end. 0: there is none. */
static int64_t next_in_wait(rl_call *call, contest *contest, rl_status status)
{
	int64_t until = call->wait_until, next;

	if (status == RL_QUORUM) {
		until = rl_clock_earlier(until, call->failing_since + call->client->retry_for_us);
	}
	if (now(call) >= until) {
		return 0;
	}
	next = contest->ballot.split && !is_blocked(call, contest)
		? now(call) + split_pause(call, contest, INT64_MAX)
		: rl_call_backoff(call);
	if (next >= until) {
		contest->splits = 0;
	}
	return rl_clock_earlier(until, next);
}

/* The rivals agree on the first node in the list that works. */
static void choose_order(const rl_call *call, contest *contest)
{
	const rl_node_set failing = contest->avoided | contest->late | rl_batch_suspects(call, false);

	contest->order = (rl_order) {.may_yield = true};
	contest->yields = 0;
	for (int i = 0; i < call->client->node_count && contest->order.first == 0; i++) {
		contest->order.first = rl_node_bit(i) & ~failing;
	}
}

/* Leaves the rival on the first node the time for its other nodes and its fence. 0: the call gives up. */
static int64_t next_after_yield(const rl_call *call, contest *contest)
{
	const int64_t spare_us = call->end - now(call) - 3 * round_trip(contest);

	contest->order.may_yield = ++contest->yields < MOST_YIELDS;
	return spare_us > 0 ? now(call) + jitter(call, rl_clock_earlier(2 * round_trip(contest), spare_us / 2)) : 0;
}

/* A split vote is no contention: the lock may be free. So the call uses the rest of its time. 0: it gives up. */
static int64_t next_after_wait(const rl_call *call, contest *contest)
{
	/* A try needs a round trip for its grants, and perhaps one for its fence. */
	const int64_t spare_us = call->end - now(call) - 2 * round_trip(contest);

	contest->avoided |= contest->ballot.failed;
	contest->late |= contest->ballot.late;
	contest->asked |= ~contest->ballot.skipped & ~contest->ballot.late;
	if (spare_us <= 0) {
		return 0;
	}
	if (!is_blocked(call, contest)) {
		choose_order(call, contest);
		return now(call) + split_pause(call, contest, spare_us / 2);
	}
	contest->order.first = 0;
	/* A node that failed before this call may be back, and would make a majority. */
	contest->asks_all = (contest->ballot.skipped & ~contest->asked & ~contest->avoided) != 0;
	return contest->asks_all ? now(call) : 0;
}

/* Before the try at that moment. A rival that waits for a silent node keeps its grants for longer than a pause. */
static void remember(const rl_call *call, contest *contest, int64_t next)
{
	const int64_t timeout_us = call->client->timeout_us;
	const rl_ballot *recent = &contest->recent;
	int64_t undone_at;

	if (!recent->split) {
		contest->recent = contest->ballot;
	}
	undone_at = recent->began + timeout_us / RL_QUORUM_LATE_SHARE + timeout_us / MARGIN_SHARE;
	if (recent->split && (next >= undone_at || (!recent->silent && contest->late == 0))) {
		contest->earlier = *recent;
		contest->recent.split = false;
	}
}

/* The record of a node, if a fiber's try has found too many of them silent at that moment or later. */
static const rl_health *find_timeout(const rl_call *call, int64_t since)
{
	const rl_client *client = call->client;
	int silent = 0;

	for (int i = 0; call->scheduled != NULL && i < client->node_count; i++) {
		const rl_health *node = rl_pool_health(call->runtime->connections, client->nodes[i].endpoint);

		if (node != NULL && node->silent && node->timed_out_at != 0 && node->timed_out_at >= since
			&& 2 * ++silent >= client->node_count) {
			return node;
		}
	}
	return NULL;
}

static void note_timeout(const rl_call *call)
{
	for (int i = 0; i < call->client->node_count; i++) {
		rl_health *node = rl_pool_health(call->runtime->connections, call->client->nodes[i].endpoint);

		if (node != NULL && node->silent) {
			node->timed_out_at = now(call);
			node->error = *call->error;
		}
	}
}

/*
 * A try on a quorum that hangs blocks the loop for a timeout. The fibers whose tries were due before it ended share its
 * failure, or they would block the loop one after the other.
 */
static rl_status try_or_share(rl_lock *lock, rl_call *call, const rl_slice *chosen, contest *contest, int64_t due_at)
{
	const rl_node_set skips = contest->avoided
		| (contest->asks_all ? 0 : contest->late | rl_batch_suspects(call, true));
	const rl_health *failed = find_timeout(call, due_at);
	rl_status status;

	/* A failure within the wait does not replace the last try. */
	if (failed != NULL && (failed->timed_out_at >= call->wait_until || now(call) < call->wait_until)) {
		rl_call_note_delay(call);
		return rl_error_wrap(call->error, RL_QUORUM,
			"the command was not sent because a Redis call in another fiber has just failed", &failed->error);
	}
	status = rl_quorum_try(lock, call, chosen, skips, &contest->earlier, &contest->order, &contest->ballot);
	if (status == RL_QUORUM && call->scheduled != NULL) {
		note_timeout(call);
	}
	return status;
}

rl_status rl_quorum_acquire(rl_lock *lock, rl_call *call, const rl_slice *chosen)
{
	contest contest = {0};
	bool overtime = false;
	int64_t next = INT64_MAX;

	if (find_timeout(call, call->started - call->client->timeout_us) != NULL) {
		/* Let the loop start its other fibers, so that their first tries can be shared too. */
		next = rl_clock_earlier(call->wait_until, rl_call_backoff(call));
		if (!rl_call_sleep(call, next)) {
			return RL_INTERRUPTED;
		}
	}
	for (;;) {
		const rl_status status = try_or_share(lock, call, chosen, &contest, next);
		bool polls;

		if (status != RL_NO && status != RL_LOST && status != RL_QUORUM) {
			return status;
		}
		if (overtime && status == RL_QUORUM && now(call) >= call->end) {
			/* The nodes answered before. Only this try had too little time. */
			return RL_NO;
		}
		contest.ballot.split = status == RL_NO && contest.ballot.split;
		next = next_in_wait(call, &contest, status);
		if (next == 0 && contest.ballot.split) {
			overtime = true;
			next = contest.order.yielded ? next_after_yield(call, &contest) : next_after_wait(call, &contest);
		}
		if (next == 0) {
			return status;
		}
		if (!contest.order.yielded) {
			remember(call, &contest, next);
		}
		polls = status == RL_NO && !contest.ballot.split && rl_poll_is_crowded(call);
		if (!(polls ? rl_poll_sleep(call, &lock->keys, next) : rl_call_sleep(call, next))) {
			return RL_INTERRUPTED;
		}
	}
}
