/* RedisLock\Client */
#ifndef PHP_REDISLOCK_CLIENT_H
#define PHP_REDISLOCK_CLIENT_H

#include "../../php_redislock.h"
#include "../core/routing/rl_client.h"

typedef struct php_redislock_client {
	rl_client *core;            /* NULL until the constructor has run */
	zend_object *login;         /* a Closure; the core's client has it too, and does not own it. NULL: there is none */
	zend_object std;
} php_redislock_client;

static inline php_redislock_client *php_redislock_client_from(zend_object *object)
{
	return (php_redislock_client *) ((char *) object - offsetof(php_redislock_client, std));
}

/* Fills the handlers; called once, after the class was registered. */
void php_redislock_client_init(void);

/* The client that the locks of this request share if they name none. Borrowed. NULL: an exception was thrown. */
rl_client *php_redislock_default_client(void);

/* The handler get_gc of an object that owns no other values than this login; NULL: none at all. */
HashTable *php_redislock_login_gc(zend_object *login, zval **values, int *count);

/* Adds the servers, without passwords, to an array for var_dump(). */
void php_redislock_client_describe(const rl_client *client, zval *array);

#endif
