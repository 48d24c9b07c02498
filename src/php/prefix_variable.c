#include "prefix_variable.h"

#include <stdbool.h>
#include <string.h>

/* We refuse a bad value instead of cleaning it, because a cleaned prefix would give other keys than running processes
 * use. */
#define REFUSAL(cause) \
 "The environment variable REDISLOCK_PREFIX " cause ". Some readers of a .env file keep that and others do not, " \
 "so two machines could hold the same lock. Correct the variable. If every machine already uses exactly this " \
 "prefix, keep its keys instead: write it into php.ini as redislock.prefix, and unset the variable"

static bool is_blank(char character)
{
	return character == ' ' || character == '\t';
}

static bool is_quote(char character)
{
	return character == '"' || character == '\'';
}

const char *php_redislock_prefix_variable_refusal(const char *value)
{
	if (value[0] == '\0') {
		return NULL;
	}
	if (strpbrk(value, "\r\n") != NULL) {
		return REFUSAL("has a carriage return or a line break, as from a file that was saved on Windows");
	}
	if (is_quote(value[0]) || is_quote(value[strlen(value) - 1])) {
		return REFUSAL("begins or ends with a quote");
	}
	if (strstr(value, " #") != NULL || strstr(value, "\t#") != NULL || (value[0] == '#' && is_blank(value[1]))) {
		return REFUSAL("has a # comment");
	}
	if (is_blank(value[0]) || is_blank(value[strlen(value) - 1])) {
		return REFUSAL("begins or ends with a blank");
	}
	if (strchr(value, '$') != NULL) {
		return REFUSAL("has a $, as in a variable that was not expanded");
	}
	return NULL;
}
