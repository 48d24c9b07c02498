#include "interrupt.h"

#include <stdatomic.h>

typedef void (*interrupt_handler)(zend_execute_data *frame);

/* Swoole replaces this handler for as long as it runs coroutines. NULL: Swoole is not loaded. */
static _Atomic interrupt_handler without_coroutines;

void php_redislock_interrupt_begin_request(void)
{
	interrupt_handler unset = NULL;

	if (zend_hash_str_exists(&module_registry, ZEND_STRL("swoole"))
		|| zend_hash_str_exists(&module_registry, ZEND_STRL("openswoole"))) {
		atomic_compare_exchange_strong(&without_coroutines, &unset, zend_interrupt_function);
	}
}

bool php_redislock_may_interrupt(void)
{
	const interrupt_handler expected = atomic_load(&without_coroutines);

	return expected == NULL || expected == zend_interrupt_function;
}

void php_redislock_request_interrupt(void *vm_interrupt)
{
	if (php_redislock_may_interrupt()) {
		zend_atomic_bool_store_ex(vm_interrupt, true);
	}
}
