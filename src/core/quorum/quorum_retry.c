/* Decides when an acquire on a quorum tries again: after a split vote, and while it waits for a holder or for nodes. */
#include "rl_quorum.h"

#include "../base/rl_clock.h"
#include "../call/rl_batch.h"
#include "../queue/rl_poll.h"
#include "rl_quorum_attempt.h"

enum {
	/*
	 * The least time that is assumed for a round trip. Shorter pauses would all be equal, because poll() counts in
	 * milliseconds.
	 */
	LEAST_ROUND_TRIP_US = RL_US_PER_MS,
	MOST_DOUBLINGS = 5,
	/*
	 * How often in a row a call yields to the rival on the first node. By then that rival has won, or never will. Only
	 * a majority can show that it is the holder.
	 */
	MOST_YIELDS = 2,
	/* Rivals stop waiting for a late node at about the same time, within the command timeout divided by this number. */
	MARGIN_SHARE = 50
};

/* What one call remembers about its split votes. */
typedef struct contest {
	rl_ballot ballot;  /* the result of the last try */
	rl_ballot earlier; /* an earlier result whose rivals have undone their grants by now, or all zeros */
	rl_ballot recent;  /* a split vote that is still too recent to become `earlier` */
	rl_order order;    /* the order in which the next try asks the nodes */
	int splits;
	int yields;          /* how many tries in a row have yielded */
	rl_node_set avoided; /* nodes that failed in a split vote; the retries do not wait for them again */
	rl_node_set late;    /* the same for nodes that may only be slow; they are asked before the call gives up */
	rl_node_set asked;   /* nodes that have been asked since the wait ended */
	bool asks_all;       /* the next try skips only the avoided nodes */
} contest;

static int64_t now(const rl_call *call)
{
	return rl_runtime_now(call->runtime);
}

/*
 * Whether lasting grants of others leave no majority among the nodes that answer. A rival would have undone its grants
 * during the pause. So these either belong to a holder whose other nodes are down, or stay until their lease ends.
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
 * Returns the pause after a split vote. All rivals agree on which of them got the first node. That leader retries as
 * soon as the others' releases have arrived. The others pause for at least two round trips, doubled with each split, so
 * that a crowd of waiters thins out.
 */
static int64_t split_pause(const rl_call *call, contest *contest, int64_t most_us)
{
	const int doublings = contest->splits < MOST_DOUBLINGS ? contest->splits : MOST_DOUBLINGS;
	const int64_t least_us = contest->ballot.leads ? round_trip(contest) / 2 : 2 * round_trip(contest) << doublings;
	/*
	 * Add a margin if a node is silent, because it then takes long to tell a rival from a holder, and the leader must
	 * not spin meanwhile.
	 */
	const bool slow = contest->ballot.late != 0 || (contest->ballot.silent && contest->splits >= MOST_DOUBLINGS);
	const int64_t margin_us = slow ? call->client->timeout_us / MARGIN_SHARE : 0;

	contest->splits++;
	return margin_us + jitter(call, rl_clock_earlier(least_us, most_us / 2));
}

/* Returns when to try next within the wait, or 0 if no try is left. The last try is at the end of the wait. */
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

/* Makes the next try begin with the first working node in the list, which all rivals choose alike. */
static void choose_order(const rl_call *call, contest *contest)
{
	const rl_node_set failing = contest->avoided | contest->late | rl_batch_suspects(call, false);

	contest->order = (rl_order) {.may_yield = true};
	contest->yields = 0;
	for (int i = 0; i < call->client->node_count && contest->order.first == 0; i++) {
		contest->order.first = rl_node_bit(i) & ~failing;
	}
}

/*
 * Returns when to try again after yielding, or 0 to give up. The pause gives the rival on the first node time to get
 * its other nodes and its fencing token.
 */
static int64_t next_after_yield(const rl_call *call, contest *contest)
{
	const int64_t spare_us = call->end - now(call) - 3 * round_trip(contest);

	contest->order.may_yield = ++contest->yields < MOST_YIELDS;
	return spare_us > 0 ? now(call) + jitter(call, rl_clock_earlier(2 * round_trip(contest), spare_us / 2)) : 0;
}

/*
 * Returns when to try again after the wait has ended in a split vote, or 0 to give up. A split vote does not prove that
 * the lock is held, so the call uses the rest of its time.
 */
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
	/* Try once more with the nodes that were skipped for an earlier failure. They may be back, and make a majority. */
	contest->asks_all = (contest->ballot.skipped & ~contest->asked & ~contest->avoided) != 0;
	return contest->asks_all ? now(call) : 0;
}

/*
 * Remembers a split vote, and makes it the `earlier` ballot if its rivals will have undone their grants by the next
 * try. A rival that waits for a silent node keeps its grants for longer than a pause.
 */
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

/*
 * Returns the record of a silent node if, since that moment, a fiber's try has timed out on so many nodes that the rest
 * is no majority. Otherwise it returns NULL.
 */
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
 * Makes a try, or shares the failure of another fiber's try that timed out after this one was due. A try on a hanging
 * quorum blocks the loop for a whole timeout, and otherwise each fiber in turn would do so.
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
			/*
			 * Report the lock as held instead of an outage. The nodes answered before, and this try only lacked time.
			 */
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
