#include "rl_scheduler.h"

#include "rl_call_private.h"

/*
 * Extends the call by the time that the loop resumed it too late. That delay says nothing about Redis, so it must not
 * shorten the timeouts of the commands that follow.
 */
static void credit_lateness(rl_call *call, int64_t until)
{
	const int64_t late = rl_call_now(call) - (until > call->wait_until ? until : call->wait_until);

	if (late > 0) {
		call->end += late;
	}
}

rl_suspension rl_call_suspend(rl_call *call, const rl_connection *connection, int64_t until)
{
	rl_scheduler *scheduler = call->runtime->scheduler;
	bool for_writing = false;
	int descriptor = -1;
	rl_suspension how;

	if (scheduler == NULL || !call->interruptible || call->wait_until == call->started) {
		return RL_CANNOT_SUSPEND;
	}
	if (connection != NULL) {
		descriptor = rl_connection_descriptor(connection, &for_writing);
		if (descriptor < 0) {
			return RL_CANNOT_SUSPEND;
		}
	}
	scheduler->last_id++;
	if (call->scheduled != NULL) {
		call->scheduled->wait_id = scheduler->last_id;
	}
	how = scheduler->wait(scheduler->last_id, descriptor, for_writing, until - rl_call_now(call));
	if (how == RL_CANCELLED) {
		call->stopped = true;
	}
	/* The lease must not count from before the suspension. */
	call->send_moment = 0;
	credit_lateness(call, until);
	return how;
}

bool rl_call_may_block(rl_call *call)
{
	rl_scheduled *scheduled = call->scheduled;

	if (scheduled != NULL && !scheduled->may_block && scheduled->scheduler->blocked < RL_SCHEDULER_MAX_BLOCKED) {
		scheduled->scheduler->blocked++;
		scheduled->may_block = true;
	}
	return scheduled == NULL || scheduled->may_block;
}
