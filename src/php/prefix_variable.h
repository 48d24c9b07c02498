/*
 * Checks that REDISLOCK_PREFIX has no leftover syntax from a .env file, such as quotes or a comment.
 *
 * To keep a prefix with a carriage return, put the raw byte between the quotes of redislock.prefix, because php.ini
 * does not understand \r.
 */
#ifndef PHP_REDISLOCK_PREFIX_VARIABLE_H
#define PHP_REDISLOCK_PREFIX_VARIABLE_H

/* Returns a constant message with the cause and the way out, or NULL if the value is fine. */
const char *php_redislock_prefix_variable_refusal(const char *value);

#endif
