/*
 * RedisLock::setScheduler(): offers a RedisLock\Scheduler to the core, wherever PHP can switch fibers.
 *
 * PHP cannot switch fibers in a signal handler, in a destructor before PHP 8.4, in a fiber that is being destroyed,
 * after a fatal error, and outside a fiber during shutdown. A wait in those places blocks the whole process.
 */
#ifndef PHP_REDISLOCK_SCHEDULER_H
#define PHP_REDISLOCK_SCHEDULER_H

#include "../../php_redislock.h"

extern zend_class_entry *redislock_ce_scheduler;

/* Call _unset() before PHP frees the objects of a request, and _end_request() afterwards. */
void php_redislock_scheduler_unset(void);
void php_redislock_scheduler_end_request(void);

/*
 * Returns advice to append to the message for a lock that another object of this process holds. Returns NULL if the
 * process uses neither fibers nor coroutines. It is slow, because it may look at every object.
 */
const char *php_redislock_scheduler_advice(void);

#endif
