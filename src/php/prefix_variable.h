/*
 * Checks that REDISLOCK_PREFIX does not still have the syntax of a line in a .env file.
 *
 * php.ini does not read \r as a carriage return, so a redislock.prefix with one needs the raw byte between its quotes.
 */
#ifndef PHP_REDISLOCK_PREFIX_VARIABLE_H
#define PHP_REDISLOCK_PREFIX_VARIABLE_H

/* Returns a constant message with the cause and the way out, or NULL if the value is fine. */
const char *php_redislock_prefix_variable_refusal(const char *value);

#endif
