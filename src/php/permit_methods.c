/* Locks that several can hold at the same time: the shared locks of RedisLock, and RedisLock\Semaphore. */
#include "lock_object.h"

#include "arguments.h"
#include "details.h"
#include "exceptions.h"
#include "refusals.h"

#include "zend_exceptions.h"

/* The most permits of a semaphore: Redis looks at all of them at once. */
enum { LIMIT_MAX = 1000 };

zend_class_entry *redislock_ce_semaphore;

/* What acquireRead() and upgrade() have in common. NULL: an error was thrown. */
static php_redislock_lock *begin(zval *this, const char *method)
{
	php_redislock_lock *lock = php_redislock_begin(this);

	if (lock != NULL && lock->client->topology->turn == NULL) {
		lock->busy = false;
		zend_throw_error(redislock_ce_error, "RedisLock::%s(): a quorum does not support shared locks", method);
		return NULL;
	}
	return lock;
}

PHP_METHOD(RedisLock, acquireRead)
{
	php_redislock_lock *lock;
	double wait = 0;
	int64_t wait_ms;
	rl_status status;
	rl_error error;

	ZEND_PARSE_PARAMETERS_START(0, 1)
		Z_PARAM_OPTIONAL
		Z_PARAM_DOUBLE(wait)
	ZEND_PARSE_PARAMETERS_END();

	if (!php_redislock_read_wait(1, wait, &wait_ms)) {
		RETURN_THROWS();
	}
	lock = begin(ZEND_THIS, "acquireRead");
	if (lock == NULL) {
		RETURN_THROWS();
	}
	if (php_redislock_require_free(lock, "acquireRead")) {
		status = php_redislock_acquire(lock, true, wait_ms, NULL, &error);
		php_redislock_return_grant(lock, status, &error, php_redislock_take_back, return_value);
	}
	lock->busy = false;
}

/* Whether this process acquired the lock, and no longer holds it although it has not given it up. */
static bool is_lost(const php_redislock_lock *lock)
{
	return !lock->holder.given_up && lock->core.process == rl_runtime_process(lock->client->runtime)
		&& !rl_lock_is_held(&lock->core, lock->client);
}

static void turn(zval *this, zval *return_value, bool shared)
{
	const char *method = shared ? "downgrade" : "upgrade";
	php_redislock_lock *lock = begin(this, method);
	rl_status status;
	rl_error error;

	if (lock == NULL) {
		return;
	}
	/* upgrade() throws for a known loss, because a caller that takes its null for other readers would retry forever. */
	if (shared && is_lost(lock)) {
		ZVAL_NULL(return_value);
	} else if (!rl_lock_is_held(&lock->core, lock->client) || (lock->core.keys.weight > 0) == shared) {
		zend_throw_error(redislock_ce_error, "RedisLock::%s(): this object does not hold the %s lock", method,
			shared ? "exclusive" : "shared");
	} else if (!lock->auto_release || !php_redislock_refuse_unkept()) {
		status = php_redislock_turn(lock, shared, &error);
		if (status == RL_OK) {
			ZVAL_LONG(return_value, (zend_long) lock->core.fence);
		} else if (status != RL_NO) {
			php_redislock_throw_status(lock, status, &error);
		}
	}
	lock->busy = false;
}

PHP_METHOD(RedisLock, upgrade)
{
	ZEND_PARSE_PARAMETERS_NONE();
	turn(ZEND_THIS, return_value, false);
}

PHP_METHOD(RedisLock, downgrade)
{
	ZEND_PARSE_PARAMETERS_NONE();
	turn(ZEND_THIS, return_value, true);
}

/* The arguments of the constructor and of Client::semaphore(). The number of the one behind $weight says which it is. */
typedef struct semaphore_arguments {
	zend_string *name, *label;
	zval *given_label;
	zend_long limit, weight;
	double ttl, renew_for;
	bool auto_release;
	uint32_t renew_for_number;
} semaphore_arguments;

static void construct(zend_object *object, const semaphore_arguments *arguments, rl_client *client)
{
	php_redislock_lock *lock = php_redislock_lock_from(object);
	int64_t keep_us;

	if (client == NULL) {
		client = php_redislock_default_client();
		if (client == NULL) {
			return;
		}
	}
	if (client->topology->turn == NULL) {
		zend_value_error("A quorum does not support semaphores; use a client for a single server, a "
			"cluster or Sentinel");
	} else if (arguments->limit < 1 || arguments->limit > LIMIT_MAX) {
		zend_argument_value_error(2, "must be from 1 to %d", LIMIT_MAX);
	} else if (arguments->weight < 1 || arguments->weight > arguments->limit) {
		zend_argument_value_error(4, "must be from 1 to the limit (" ZEND_LONG_FMT ")", arguments->limit);
	} else if (php_redislock_read_renew_for(arguments->renew_for_number, arguments->renew_for, arguments->ttl, &keep_us)
			&& php_redislock_lock_construct(object, arguments->name, arguments->ttl, 3, client, arguments->auto_release, keep_us,
				arguments->label)
			&& !rl_keys_set_permits(&lock->core.keys, (int) arguments->weight, (int) arguments->limit)) {
		php_redislock_throw(NULL, &(rl_error) {.status = RL_SYSTEM, .message = "out of memory"});
	}
}

PHP_METHOD(RedisLock_Semaphore, __construct)
{
	semaphore_arguments arguments = {
		.ttl = PHP_REDISLOCK_DEFAULT_TTL, .weight = 1, .auto_release = true, .renew_for_number = 7
	};
	zend_object *client = NULL;

	ZEND_PARSE_PARAMETERS_START(2, 8)
		Z_PARAM_STR(arguments.name)
		Z_PARAM_LONG(arguments.limit)
		Z_PARAM_OPTIONAL
		Z_PARAM_DOUBLE(arguments.ttl)
		Z_PARAM_LONG(arguments.weight)
		Z_PARAM_OBJ_OF_CLASS_OR_NULL(client, redislock_ce_client)
		Z_PARAM_BOOL(arguments.auto_release)
		Z_PARAM_DOUBLE(arguments.renew_for)
		Z_PARAM_ZVAL(arguments.given_label)
	ZEND_PARSE_PARAMETERS_END();

	if (!php_redislock_read_label(8, arguments.given_label, arguments.renew_for != 0, &arguments.label)) {
		RETURN_THROWS();
	}
	if (php_redislock_lock_from(Z_OBJ_P(ZEND_THIS))->client != NULL) {
		zend_throw_error(redislock_ce_error, "This RedisLock\\Semaphore has already been constructed");
		RETURN_THROWS();
	}
	if (client != NULL && php_redislock_client_from(client)->core == NULL) {
		zend_throw_error(redislock_ce_error,
			"The RedisLock\\Client cannot be used because its constructor has not run");
		RETURN_THROWS();
	}
	construct(Z_OBJ_P(ZEND_THIS), &arguments, client == NULL ? NULL : php_redislock_client_from(client)->core);
}

PHP_METHOD(RedisLock_Client, semaphore)
{
	semaphore_arguments arguments = {
		.ttl = PHP_REDISLOCK_DEFAULT_TTL, .weight = 1, .auto_release = true, .renew_for_number = 6
	};
	rl_client *client = php_redislock_client_from(Z_OBJ_P(ZEND_THIS))->core;

	ZEND_PARSE_PARAMETERS_START(2, 7)
		Z_PARAM_STR(arguments.name)
		Z_PARAM_LONG(arguments.limit)
		Z_PARAM_OPTIONAL
		Z_PARAM_DOUBLE(arguments.ttl)
		Z_PARAM_LONG(arguments.weight)
		Z_PARAM_BOOL(arguments.auto_release)
		Z_PARAM_DOUBLE(arguments.renew_for)
		Z_PARAM_ZVAL(arguments.given_label)
	ZEND_PARSE_PARAMETERS_END();

	if (client == NULL) {
		zend_throw_error(redislock_ce_error,
			"This RedisLock\\Client cannot be used because its constructor has not run");
		RETURN_THROWS();
	}
	if (!php_redislock_read_label(7, arguments.given_label, arguments.renew_for != 0, &arguments.label)) {
		RETURN_THROWS();
	}
	object_init_ex(return_value, redislock_ce_semaphore);
	construct(Z_OBJ_P(return_value), &arguments, client);
	if (EG(exception) != NULL) {
		zval_ptr_dtor(return_value);
		ZVAL_NULL(return_value);
	}
}
