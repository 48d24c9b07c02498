/* Parses durations such as "30" or "1.5m". tests/php/include/durations.inc lists what is accepted. */
#ifndef RL_DURATION_H
#define RL_DURATION_H

#include "rl_buffer.h"

#include <stdbool.h>
#include <stdint.h>

typedef enum rl_duration_form {
	RL_DURATION_VALID,
	RL_DURATION_EMPTY, /* the default applies */
	RL_DURATION_INVALID
} rl_duration_form;

/* Reads seconds, or a number with the unit ms, s, m, h or d. Sets *microseconds only if it is valid. */
rl_duration_form rl_duration_parse(rl_slice text, int64_t *microseconds);

#endif
