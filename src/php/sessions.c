#include "sessions.h"

static zif_handler php_set_save_handler, php_start;

/* Calls a method of the package's class after one of PHP's functions has returned true. It never loads the class. */
static void notify(const char *name, const zval *result, zval *argument)
{
	zend_class_entry *listener = zend_hash_str_find_ptr(EG(class_table), ZEND_STRL("redislock\\session\\replacement"));
	zend_function *method;

	if (listener == NULL || Z_TYPE_P(result) != IS_TRUE || EG(exception) != NULL) {
		return;
	}
	method = zend_hash_str_find_ptr(&listener->function_table, name, strlen(name));
	if (method != NULL) {
		zend_call_known_function(method, NULL, listener, NULL, argument == NULL ? 0 : 1, argument, NULL);
	}
}

static ZEND_NAMED_FUNCTION(set_save_handler)
{
	php_set_save_handler(INTERNAL_FUNCTION_PARAM_PASSTHRU);
	if (ZEND_NUM_ARGS() > 0 && Z_TYPE_P(ZEND_CALL_ARG(execute_data, 1)) == IS_OBJECT) {
		notify("registered", return_value, ZEND_CALL_ARG(execute_data, 1));
	}
}

static ZEND_NAMED_FUNCTION(start)
{
	php_start(INTERNAL_FUNCTION_PARAM_PASSTHRU);
	notify("started", return_value, NULL);
}

/* Returns the function's earlier handler, or NULL if this PHP has no sessions or the function is disabled. */
static zif_handler replace(const char *name, zif_handler handler)
{
	zend_function *function = zend_hash_str_find_ptr(CG(function_table), name, strlen(name));
	zif_handler earlier;

	if (function == NULL || function->type != ZEND_INTERNAL_FUNCTION) {
		return NULL;
	}
	earlier = function->internal_function.handler;
	function->internal_function.handler = handler;
	return earlier;
}

void php_redislock_sessions_init(void)
{
	php_set_save_handler = replace("session_set_save_handler", set_save_handler);
	php_start = replace("session_start", start);
}

void php_redislock_sessions_end(void)
{
	if (php_set_save_handler != NULL) {
		replace("session_set_save_handler", php_set_save_handler);
	}
	if (php_start != NULL) {
		replace("session_start", php_start);
	}
}
