#include "scheduler.h"

#include "faults.h"
#include "profile.h"

#include "rl_clock.h"
#include "rl_scheduler.h"

#include <poll.h>

static rl_scheduler scheduler;
/* For each worker, the id of its current suspension (0 if it has none), and whether it was woken from it. */
static int64_t suspended_in[SIM_CLIENTS];
static bool woken[SIM_CLIENTS];

static rl_suspension wait_in_loop(int64_t id, int descriptor, bool for_writing, int64_t timeout_us)
{
	process *process = process_current;
	struct pollfd watched = {.fd = descriptor, .events = for_writing ? POLLIN | POLLOUT : POLLIN};
	const int64_t dice = sim_between(1, 100);
	int64_t due = process_clock(process) + (timeout_us > 0 ? timeout_us : 0);

	sim_counts[SIM_SUSPENSIONS]++;
	timeout_us = dice <= 10 && timeout_us > 0 ? sim_between(0, timeout_us) : timeout_us;
	suspended_in[process->id] = id;
	woken[process->id] = false;
	poll(&watched, descriptor >= 0, timeout_us > 0 ? (int) ((timeout_us + SIM_MS - 1) / SIM_MS) : 0);
	due = rl_clock_earlier(due, process_clock(process));
	if (dice > 95) {
		/* Another fiber keeps the loop busy. */
		sim_trace("c%d: the loop resumes it late", process->id);
		process->paused = true;
		faults_disturbed(process->id, sim_now);
		process_sleep(process, sim_spread(1, 2 * sim_profile.timeout_us));
		process->paused = false;
		faults_disturbed_all(sim_now);
	}
	/* The lateness of the loop, its rounding included, is not the call's time. */
	process->paused_us += process_clock(process) - due;
	suspended_in[process->id] = 0;
	return process->dead || dice == 50 ? RL_CANCELLED : RL_RESUMED;
}

static bool wake(int64_t id)
{
	for (int i = 0; i < sim_profile.clients; i++) {
		if (id != 0 && suspended_in[i] == id) {
			woken[i] = true;
			process_end_poll(&process_all[i]);
		}
	}
	return true;
}

void scheduler_begin(void)
{
	if (!sim_profile.scheduler) {
		return;
	}
	scheduler = (rl_scheduler) {.wait = wait_in_loop, .wake = wake};
	memset(suspended_in, 0, sizeof(suspended_in));
	for (int i = 0; i < sim_profile.clients; i++) {
		process_all[i].runtime.scheduler = &scheduler;
		process_all[i].pid = process_all[0].pid;
		process_all[i].clock_base = process_all[0].clock_base;
		process_all[i].rate = process_all[0].rate;
	}
}

/* The other worker that has been in the line for longest. NULL: there is none. */
static const process *first_other(const process *process)
{
	const struct process *first = NULL;

	for (int i = 0; i < sim_profile.clients; i++) {
		const struct process *other = &process_all[i];

		if (other != process && other->operation >= 0 && operation_all[other->operation].wait_us > 0
			&& (first == NULL || other->operation < first->operation)) {
			first = other;
		}
	}
	return first;
}

void scheduler_check_acquire(const process *process, rl_status status)
{
	const operation *own = &operation_all[process->operation];
	const struct process *other = process->runtime.scheduler != NULL && own->wait_us > 0 ? first_other(process) : NULL;

	/*
	 * Skip workers that first give back an earlier acquisition, because they enter the line later than their call
	 * began.
	 */
	if (other == NULL || own->of >= 0 || operation_all[other->operation].of >= 0 || sim_broken() != NULL) {
		return;
	}
	if (other->operation > process->operation) {
		if (suspended_in[other->id] != 0 && !woken[other->id]) {
			sim_break("line: c%d has left it, and c%d, which is next, was not woken", process->id, other->id);
		}
	} else if (status == RL_OK && process_clock(process) < process->operation_clock + own->wait_us) {
		/* Only the last try, at the end of its wait, may pass the others. */
		sim_break("line: c%d got the lock before c%d, which has waited for longer", process->id, other->id);
	}
}
