/* Arguments that several methods take. What cannot be used is refused here, before any I/O. */
#ifndef PHP_REDISLOCK_ARGUMENTS_H
#define PHP_REDISLOCK_ARGUMENTS_H

#include "../../php_redislock.h"
#include "../core/call/rl_call.h"

/* For an argument of the running method that is a number of seconds. True: it is a bool, and a TypeError was thrown. */
bool php_redislock_refuse_bool(uint32_t argument);

/* A lease, a wait. False: a TypeError or ValueError was thrown. */
bool php_redislock_read_ttl(uint32_t argument, double ttl, const rl_client *client, int64_t *lease_ms);
/* $renewFor: 0, or from the lease on. */
bool php_redislock_read_renew_for(uint32_t argument, double renew_for, double ttl, int64_t *keep_us);

bool php_redislock_read_wait(uint32_t argument, double wait, int64_t *wait_ms);

bool php_redislock_read_min_hold(uint32_t argument, double min_hold, int64_t *hold_ms);

typedef struct php_redislock_callback {
	zend_fcall_info call;
	zend_fcall_info_cache cache;
	double grace;   /* seconds; infinite: never interrupt */
	int64_t hold_ms;
} php_redislock_callback;

/* All arguments of synchronized(), or of guard() if wait_ms is NULL. False: an error was thrown. */
bool php_redislock_read_callback(zend_execute_data *execute_data, php_redislock_callback *callback, int64_t *wait_ms);

/* A token; longest as in rl_token_problem(). The slice is of the string. False: a ValueError was thrown. */
bool php_redislock_read_token(uint32_t argument, zend_string *token, size_t longest, rl_slice *slice);

/* Throws, after the core did not take this argument: RL_INVALID becomes a ValueError. */
void php_redislock_refuse_argument(uint32_t argument, const rl_error *error);

#endif
