/* A priority queue of timers that are embedded in the caller's structures. A change takes O(log n) time. */
#ifndef RL_TIMERS_H
#define RL_TIMERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef struct rl_timer {
	int64_t at; /* INT64_MAX: never */
	size_t index;
	void *owner;
} rl_timer;

/* A binary heap. A zeroed structure is an empty heap. */
typedef struct rl_timers {
	rl_timer **heap; /* heap[0] is the earliest */
	size_t count;
	size_t capacity;
} rl_timers;

/* Adds a timer that never fires until it is set. Returns false if there is no memory. */
bool rl_timers_add(rl_timers *timers, rl_timer *timer, void *owner);

void rl_timers_set(rl_timers *timers, rl_timer *timer, int64_t at);
void rl_timers_remove(rl_timers *timers, const rl_timer *timer);
void rl_timers_free(rl_timers *timers);

static inline int64_t rl_timers_next(const rl_timers *timers)
{
	return timers->count == 0 ? INT64_MAX : timers->heap[0]->at;
}

#endif
