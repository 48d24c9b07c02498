/*
 * Renews leases while their owners are busy: one thread per process, started when the first lock asks for it. It is an
 * event loop with connections of its own, and waits for all servers at once.
 */
#ifndef RL_KEEPER_H
#define RL_KEEPER_H

#include "../lock/rl_lock.h"

/* Makes sure that the thread runs. Called before a lock is acquired that is to be kept. False: the system gives none. */
bool rl_keeper_start(const rl_runtime *runtime);

/*
 * Renews the lease of a lock that was just acquired or turned, until that moment at most, by rl_runtime.now(). It ends with
 * the ownership. False: no memory; the lease is as it was.
 */
bool rl_keeper_keep(rl_lock *lock, const rl_client *client, int64_t keep_until, rl_listener listener);

/*
 * For a client with a login callable, which the thread cannot run: calls it, unless its last result is younger than
 * max_age_us. The thread logs in with that result from now on. RL_INTERRUPTED: the callable failed. It may also fork.
 */
rl_status rl_keeper_log_in(rl_client *client, int64_t max_age_us);

/* Waits until no listener is being called: before the memory of one goes, at the end of a thread. */
void rl_keeper_hush(void);

/* Ends the thread and waits for it, at the end of the process. It releases nothing. */
void rl_keeper_stop(void);

/*
 * One turn of the thread's event loop. Returns when the next one is due. Only for tests, whose thread does
 * not run by itself; between rl_thread_begin_work() and rl_thread_end_work().
 */
int64_t rl_keeper_work(void);

#endif
