/* RedisLock\LockSet: several locks at once. */
#ifndef PHP_REDISLOCK_LOCK_SET_H
#define PHP_REDISLOCK_LOCK_SET_H

#include "../core/lock/rl_lock_set.h"
#include "client_object.h"

/* Fills the handlers; called once, after the class was registered. */
void php_redislock_lock_set_init(void);

/* A new object for these names: the first argument of Client::locks(). client is borrowed. False: an exception was thrown. */
bool php_redislock_lock_set_make(zval *object, HashTable *names, int64_t lease_ms, int64_t keep_us, zend_string *label,
	rl_client *client);

#endif
