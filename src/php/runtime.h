/* What PHP gives to the core: clock, randomness, signal handlers, connections of this thread. */
#ifndef PHP_REDISLOCK_RUNTIME_H
#define PHP_REDISLOCK_RUNTIME_H

#include "../../php_redislock.h"

/* The runtime of this thread. NULL: an exception was thrown, there was no memory. */
const rl_runtime *php_redislock_runtime(void);

/* Runs PHP code on behalf of the core. A fatal error in it becomes an exit(), so this always returns. */
void php_redislock_runtime_run(void (*code)(void *argument), void *argument);

/*
 * Call these around the release at the end of synchronized(). The login callback cannot run while an exception is
 * pending, and its last result may have expired. That release therefore uses the old connections, however idle.
 */
void php_redislock_runtime_begin_release(void);
void php_redislock_runtime_end_release(void);

/* At the end of a request and of the thread. */
void php_redislock_runtime_end_request(void);
void php_redislock_runtime_free(rl_pool *pool);

#endif
