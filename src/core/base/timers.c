#include "rl_timers.h"

#include <stdlib.h>

static void place(rl_timers *timers, rl_timer *timer, size_t index)
{
	timers->heap[index] = timer;
	timer->index = index;
}

bool rl_timers_add(rl_timers *timers, rl_timer *timer, void *owner)
{
	if (timers->count == timers->capacity) {
		const size_t capacity = timers->capacity == 0 ? 8 : 2 * timers->capacity;
		rl_timer **grown = realloc(timers->heap, capacity * sizeof(rl_timer *));

		if (grown == NULL) {
			return false;
		}
		timers->heap = grown;
		timers->capacity = capacity;
	}
	*timer = (rl_timer) {.at = INT64_MAX, .owner = owner};
	place(timers, timer, timers->count++);
	return true;
}

void rl_timers_set(rl_timers *timers, rl_timer *timer, int64_t at)
{
	size_t index = timer->index;

	timer->at = at;
	while (index > 0 && timers->heap[(index - 1) / 2]->at > at) {
		place(timers, timers->heap[(index - 1) / 2], index);
		index = (index - 1) / 2;
	}
	for (size_t child = 2 * index + 1; child < timers->count; child = 2 * index + 1) {
		if (child + 1 < timers->count && timers->heap[child + 1]->at < timers->heap[child]->at) {
			child++;
		}
		if (timers->heap[child]->at >= at) {
			break;
		}
		place(timers, timers->heap[child], index);
		index = child;
	}
	place(timers, timer, index);
}

void rl_timers_remove(rl_timers *timers, const rl_timer *timer)
{
	rl_timer *last = timers->heap[--timers->count];

	if (last != timer) {
		last->index = timer->index;
		rl_timers_set(timers, last, last->at);
	}
}

void rl_timers_free(rl_timers *timers)
{
	free(timers->heap);
	*timers = (rl_timers) {0};
}
