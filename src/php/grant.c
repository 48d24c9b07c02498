#include "grant.h"

#include "interrupt.h"

static void (*previous)(zend_execute_data *frame);

void php_redislock_grant_note(zend_object *holder, void (*take_back)(zend_object *holder))
{
	const zend_execute_data *call = EG(current_execute_data);

	if (!php_redislock_may_interrupt()) {
		return;
	}
	REDISLOCK_G(grant) = (php_redislock_grant) {
		.holder = holder, .take_back = take_back, .method = call->func, .caller = call->prev_execute_data,
		.opline = call->prev_execute_data != NULL && ZEND_USER_CODE(call->prev_execute_data->func->type)
			? call->prev_execute_data->opline + 1 : NULL
	};
	/*
	 * PHP looks for signals right after the method. The grant ends there, so no later look can be taken for that one.
	 */
	zend_atomic_bool_store_ex(&EG(vm_interrupt), true);
}

void php_redislock_grant_forget(const zend_object *holder)
{
	if (REDISLOCK_G(grant).holder == holder) {
		REDISLOCK_G(grant).holder = NULL;
	}
}

/*
 * Whether the caller has not received the fence yet. PHP checks for signals right after the method returns: in the
 * frame of the method (since 8.3), or in the caller's frame before the next instruction.
 */
static bool is_on_its_way(const php_redislock_grant *grant, const zend_execute_data *frame)
{
	if (grant->holder == NULL || frame == NULL) {
		return false;
	}
	if (frame->func == grant->method) {
		return Z_OBJ(frame->This) == grant->holder;
	}
	return frame == grant->caller
		&& (grant->opline == NULL || grant->opline == (EG(exception) != NULL ? EG(opline_before_exception) : frame->opline));
}

static void interrupt(zend_execute_data *frame)
{
	php_redislock_grant grant = REDISLOCK_G(grant);
	bool on_its_way = is_on_its_way(&grant, frame);

	REDISLOCK_G(grant).holder = NULL;
	if (on_its_way) {
		GC_ADDREF(grant.holder);
	}
	if (previous != NULL) {
		previous(frame);
	}
	if (!on_its_way) {
		return;
	}
	if (EG(exception) != NULL) {
		grant.take_back(grant.holder);
	}
	OBJ_RELEASE(grant.holder);
}

void php_redislock_grant_init(void)
{
	previous = zend_interrupt_function;
	zend_interrupt_function = interrupt;
}

void php_redislock_grant_end(void)
{
	if (zend_interrupt_function == interrupt) {
		zend_interrupt_function = previous;
	}
}
