#include "rl_repairer.h"

enum {
	/* If a lease's repair has to wait for another repair, the lease is renewed again after this time. */
	BUSY_PAUSE_US = 250 * RL_US_PER_MS
};

/*
 * Returns the nodes that may lack the lock. Returns 0 if there are none, or if the renewal failed or the lease ended.
 */
static uint32_t suspects_of(const rl_repairer *repairer, const rl_request *renewal, const rl_refusals *refusals)
{
	const rl_scheduled_lease *lease = renewal->subject;

	if (renewal->outcome != RL_REQUEST_YES || lease->copies == NULL || atomic_load(&lease->kept.ended)) {
		return 0;
	}
	return rl_repair_suspects(lease->copies, repairer->client, refusals);
}

static void add(rl_repairer *repairer, rl_scheduled_lease *lease, uint32_t nodes)
{
	atomic_fetch_add(&lease->kept.references, 1);
	atomic_fetch_add(&lease->copies->references, 1);
	repairer->items[repairer->count++] = (rl_repair_item) {.copies = lease->copies,
		.kept = &lease->kept,
		.nodes = nodes};
}

static void postpone(const rl_repairer *repairer, rl_scheduled_lease *lease, int64_t moment)
{
	const int64_t not_before = atomic_load(&lease->copies->not_before);

	rl_schedule_renew_by(repairer->schedule, lease,
		not_before > moment && not_before != INT64_MAX ? not_before : moment + BUSY_PAUSE_US);
}

void rl_repairer_consider(rl_repairer *repairer, rl_request *const *renewals, int count)
{
	const int64_t moment = rl_runtime_now(repairer->client->runtime);
	const bool busy = repairer->repair != NULL;
	rl_refusals refusals;

	rl_repair_read_refusals(repairer->client, &refusals);
	for (int i = 0; i < count; i++) {
		const uint32_t nodes = suspects_of(repairer, renewals[i], &refusals);
		rl_scheduled_lease *lease = renewals[i]->subject;

		if (nodes == 0) {
			continue;
		}
		if (repairer->items == NULL) {
			repairer->items = malloc((size_t) count * sizeof(*repairer->items));
		}
		if (!busy && repairer->items != NULL && rl_repair_claim(lease->copies, moment)) {
			add(repairer, lease, nodes);
		} else {
			postpone(repairer, lease, moment);
		}
	}
	if (!busy && repairer->count > 0) {
		rl_call_begin(&repairer->call, repairer->client, moment, 0, rl_slice_text(""), &repairer->error);
		repairer->call.end = INT64_MAX / 2;
		repairer->repair = rl_repair_new(&repairer->call, repairer->items, repairer->count);
	}
	if (repairer->repair == NULL) {
		rl_repairer_free(repairer);
	}
}

void rl_repairer_step(rl_repairer *repairer, rl_watchlist *watchlist)
{
	if (repairer->repair == NULL) {
		return;
	}
	if (!rl_repair_step(repairer->repair)) {
		rl_repair_watch(repairer->repair, watchlist);
		return;
	}
	rl_repair_free(repairer->repair);
	repairer->repair = NULL;
	for (int i = 0; i < repairer->count; i++) {
		const rl_repair_item *item = &repairer->items[i];

		if (item->retry_at != 0) {
			/* The cast is safe because rl_kept is the first member of rl_scheduled_lease. */
			rl_schedule_renew_by(repairer->schedule, (rl_scheduled_lease *) item->kept, item->retry_at);
		}
	}
	rl_repairer_free(repairer);
}

void rl_repairer_free(rl_repairer *repairer)
{
	if (repairer->repair != NULL) {
		rl_repair_free(repairer->repair);
		repairer->repair = NULL;
	}
	while (repairer->count > 0) {
		const rl_repair_item *item = &repairer->items[--repairer->count];

		rl_copies_release(item->copies);
		rl_kept_release(item->kept);
	}
	free(repairer->items);
	repairer->items = NULL;
}
