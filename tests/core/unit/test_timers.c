/* The heap of timers, against a linear search. */
#include "support.h"

#include "rl_timers.h"

enum {
	TIMERS = 100
};

static void the_earliest_is_first_after_any_change(void **state)
{
	rl_timer all[TIMERS] = {0};
	rl_timers timers = {0};
	uint32_t dice = 1;

	(void) state;
	for (int step = 0; step < 20000; step++) {
		int64_t earliest = INT64_MAX;
		rl_timer *timer;

		dice = dice * 1664525 + 1013904223;
		timer = step % 3 == 0 && timers.count > 0 ? timers.heap[0] : &all[(dice >> 8) % TIMERS];
		if (timer->owner == NULL) {
			assert_true(rl_timers_add(&timers, timer, all));
		} else if (dice >> 29 == 0) {
			rl_timers_remove(&timers, timer);
			timer->owner = NULL;
		} else {
			rl_timers_set(&timers, timer, step + (dice >> 16) % 500);
		}
		for (int i = 0; i < TIMERS; i++) {
			earliest = all[i].owner != NULL && all[i].at < earliest ? all[i].at : earliest;
		}
		assert_int_equal(rl_timers_next(&timers), earliest);
	}
	rl_timers_free(&timers);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(the_earliest_is_first_after_any_change)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
