/* Refuses the calls that would look protected by a lock, although the caller's code would run without it. */
#ifndef PHP_REDISLOCK_REFUSALS_H
#define PHP_REDISLOCK_REFUSALS_H

#include "../../php_redislock.h"

void php_redislock_throw_unkept(void);

/*
 * Throws and returns true if PHP will destroy $this as soon as the running method returns, as it does in
 * $client->lock('a')->acquire(). Destroying the object releases what it has acquired.
 */
static inline bool php_redislock_refuse_unkept(void)
{
	const zend_execute_data *call = EG(current_execute_data);

	/* Without that flag, the last reference belongs to a closure or an array, which outlives the call. */
	if (GC_REFCOUNT(Z_OBJ(call->This)) > 1 || (ZEND_CALL_INFO(call) & ZEND_CALL_RELEASE_THIS) == 0) {
		return false;
	}
	php_redislock_throw_unkept();
	return true;
}

/* Throws if a callback's result is a generator whose code would run after the callback. */
void php_redislock_refuse_generator(const zval *result);

#endif
