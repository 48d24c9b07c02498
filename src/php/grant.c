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
	 * PHP looks for signals right after the method. Force that look, so that no later one can be taken for it.
	 */
	zend_atomic_bool_store_ex(&EG(vm_interrupt), true);
}

void php_redislock_grant_forget(const zend_object *holder)
{
	if (REDISLOCK_G(grant).holder == holder) {
		REDISLOCK_G(grant).holder = NULL;
	}
}

/* Where PHP will store the function of the next call. NULL: that call needs a new page of the VM stack. */
static zend_function **next_callee(void)
{
	return EG(vm_stack_end) - EG(vm_stack_top) >= (ptrdiff_t) ZEND_CALL_FRAME_SLOT
		? &((zend_execute_data *) EG(vm_stack_top))->func : NULL;
}

/* Only its address matters. */
static zend_function no_call_since;

/*
 * After an interrupt between two opcodes PHP checks for signals again, before the same opcode, so the grant must last.
 * No jump leads to an opcode that follows a call whose result is used: to get there anew takes another call, and that
 * overwrites the mark.
 */
static void keep_until_next_call(php_redislock_grant grant)
{
	zend_function **mark = next_callee();

	if (mark != NULL) {
		*mark = &no_call_since;
		grant.method = &no_call_since;
		REDISLOCK_G(grant) = grant;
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
	if (grant->method == &no_call_since && (next_callee() == NULL || *next_callee() != &no_call_since)) {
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
	bool result_waits = on_its_way && frame == grant.caller && grant.opline != NULL
		&& grant.opline[-1].result_type == IS_VAR;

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
		if (result_waits) {
			/* PHP does not free the operands of an opcode that never began. */
			convert_to_null(ZEND_CALL_VAR(frame, grant.opline[-1].result.var));
		}
		grant.take_back(grant.holder);
	} else if (result_waits) {
		keep_until_next_call(grant);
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
