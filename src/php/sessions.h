/*
 * Tells redislock/session when a session handler is registered, and when a session starts. PHP has no hook for either,
 * so the package could not otherwise refuse a session whose locking handler has been replaced. Nothing happens unless
 * the request has loaded that package.
 */
#ifndef PHP_REDISLOCK_SESSIONS_H
#define PHP_REDISLOCK_SESSIONS_H

#include "../../php_redislock.h"

/* Called once per process, before any request. */
void php_redislock_sessions_init(void);
void php_redislock_sessions_end(void);

#endif
