/* RedisLock::setScheduler(): offers a RedisLock\Scheduler to the core, wherever PHP can switch fibers. */
#ifndef PHP_REDISLOCK_SCHEDULER_H
#define PHP_REDISLOCK_SCHEDULER_H

#include "../../php_redislock.h"

extern zend_class_entry *redislock_ce_scheduler;

/* Before PHP frees the objects of a request, and after it. */
void php_redislock_scheduler_unset(void);
void php_redislock_scheduler_end_request(void);

/*
 * The end of the message for a lock that another object of this process holds, if the process uses fibers or
 * coroutines. Otherwise NULL. Looks at every object.
 */
const char *php_redislock_scheduler_advice(void);

#endif
