#include "rl_tally.h"

void rl_tally_init(rl_tally *tally, int nodes)
{
	tally->nodes = nodes;
	tally->majority = nodes / 2 + 1;
	tally->yes = tally->no = tally->unknown = tally->pending = 0;
}

void rl_tally_add(rl_tally *tally, rl_request_outcome outcome, int64_t value)
{
	if (outcome == RL_REQUEST_YES) {
		int at = tally->yes++;

		for (; at > 0 && tally->values[at - 1] < value; at--) {
			tally->values[at] = tally->values[at - 1];
		}
		tally->values[at] = value;
	} else if (outcome == RL_REQUEST_NO) {
		tally->values[tally->nodes - ++tally->no] = value;
	} else if (outcome == RL_REQUEST_UNKNOWN) {
		tally->unknown++;
	}
}

static bool suffices(const rl_tally *tally, rl_request_outcome outcome, int more)
{
	return outcome == RL_REQUEST_YES
		? tally->yes + more >= tally->majority
		: tally->no + more > tally->nodes - tally->majority;
}

rl_request_outcome rl_tally_outcome(const rl_tally *tally)
{
	if (suffices(tally, RL_REQUEST_YES, 0)) {
		return RL_REQUEST_YES;
	}
	if (suffices(tally, RL_REQUEST_NO, 0)) {
		return RL_REQUEST_NO;
	}
	return tally->yes + tally->unknown > 0 ? RL_REQUEST_UNKNOWN : RL_REQUEST_NOT_RUN;
}

bool rl_tally_can_become(const rl_tally *tally, rl_request_outcome outcome)
{
	return suffices(tally, outcome, tally->pending);
}

int64_t rl_tally_reached(const rl_tally *tally)
{
	return suffices(tally, RL_REQUEST_YES, 0) ? tally->values[tally->majority - 1] : 0;
}

static const int64_t *values_of(const rl_tally *tally, rl_request_outcome outcome, int *count)
{
	*count = outcome == RL_REQUEST_YES ? tally->yes : tally->no;
	return outcome == RL_REQUEST_YES ? tally->values : &tally->values[tally->nodes - tally->no];
}

int rl_tally_count(const rl_tally *tally, rl_request_outcome outcome, int64_t value)
{
	int count, equal = 0;
	const int64_t *values = values_of(tally, outcome, &count);

	for (int i = 0; i < count; i++) {
		equal += values[i] == value;
	}
	return equal;
}

int rl_tally_mode(const rl_tally *tally, rl_request_outcome outcome, int64_t *value)
{
	int count, most = 0;
	const int64_t *values = values_of(tally, outcome, &count);

	*value = 0;
	for (int i = 0; i < count; i++) {
		const int equal = rl_tally_count(tally, outcome, values[i]);

		if (equal > most || (equal == most && values[i] > *value)) {
			most = equal;
			*value = values[i];
		}
	}
	return most;
}
