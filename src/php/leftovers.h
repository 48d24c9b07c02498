/*
 * Locks that the script still held when it ended. PHP destroys the objects in global variables before it calls the
 * other destructors and the output callbacks, and before it writes the session. That code may need the lock, so the
 * lock outlives its object until the request ends.
 */
#ifndef PHP_REDISLOCK_LEFTOVERS_H
#define PHP_REDISLOCK_LEFTOVERS_H

#include "../../php_redislock.h"
#include "../core/lock/rl_lock.h"

/* Prepares the table of a thread. zend_hash_clean() then releases all its locks, and zend_hash_destroy() frees it. */
void php_redislock_leftovers_init(HashTable *leftovers);

/* Use the two inline functions below instead of these. */
void php_redislock_leftovers_add(rl_lock *lock, rl_client *client);
void php_redislock_leftovers_remove(const rl_lock *wanted);

/*
 * Called for each lock of an object that is being freed. If PHP is clearing up after the script, it moves a held lock
 * away, so that the object has nothing left to release. Without memory, the lock stays where it is.
 */
static inline void php_redislock_leftovers_adopt(rl_lock *lock, rl_client *client)
{
	if (UNEXPECTED(EG(flags) & EG_FLAGS_IN_SHUTDOWN)) {
		php_redislock_leftovers_add(lock, client);
	}
}

/*
 * Called before an acquire or an upgrade. It releases the leftovers with that lock's key, so that they never keep their
 * own process out. The servers are not compared, because two DSNs can lead to the same one.
 */
static inline void php_redislock_leftovers_make_way(const rl_lock *wanted)
{
	if (UNEXPECTED(zend_hash_num_elements(&REDISLOCK_G(leftovers)) > 0)) {
		php_redislock_leftovers_remove(wanted);
	}
}

#endif
