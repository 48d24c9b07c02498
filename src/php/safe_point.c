#include "safe_point.h"

#include "php_compat.h"

#include "zend_fibers.h"

/*
 * Where the code of the last catch of a try ends: the jump over all of them says it. A try that returns, throws or continues
 * a loop needs none, and opcache takes it away. Then what follows is reached only through a catch, and may be a part of it.
 */
static uint32_t end_of_catches(const zend_op_array *code, const zend_try_catch_element *element, bool patient)
{
	const zend_op *jump = &code->opcodes[element->catch_op - 1];

	if (jump->opcode == ZEND_JMP && OP_JMP_ADDR(jump, jump->op1) > jump) {
		return (uint32_t) (OP_JMP_ADDR(jump, jump->op1) - code->opcodes);
	}
	return patient ? code->last : element->catch_op;
}

static bool is_in_handler(const zend_execute_data *frame, bool patient)
{
	const zend_op_array *code = &frame->func->op_array;
	uint32_t at = (uint32_t) (frame->opline - code->opcodes);

	for (int i = 0; i < (int) code->last_try_catch; i++) {
		const zend_try_catch_element *element = &code->try_catch_array[i];

		if ((element->finally_op != 0 && at >= element->finally_op && at <= element->finally_end)
			|| (element->catch_op != 0 && at >= element->catch_op && at < end_of_catches(code, element, patient))) {
			return true;
		}
	}
	return false;
}

/*
 * Whether PHP called `callee` while it compiled a file or linked a class for `frame`: an error handler, for instance.
 * An exception that leaves such a call is a fatal error.
 */
static bool is_linking(const zend_execute_data *frame, const zend_execute_data *callee)
{
	if (callee == NULL) {
		return false;
	}
	switch (frame->opline->opcode) {
		case ZEND_DECLARE_CLASS:
		case ZEND_DECLARE_CLASS_DELAYED:
		case ZEND_DECLARE_ANON_CLASS:
			return true;
		case ZEND_INCLUDE_OR_EVAL:
			/* The included code itself has no name. */
			return callee->func->common.function_name != NULL;
		default:
			return false;
	}
}

static bool is_destructor(const zend_function *function)
{
	return function != NULL && function->common.scope != NULL && function->common.scope->destructor == function;
}

/* pcntl blocks fiber switches while a signal handler runs. Older versions of PHP do the same for a destructor. */
static bool is_in_signal_handler(void)
{
	const zend_execute_data *frame = PHP_REDISLOCK_DESTRUCTORS_BLOCK_FIBERS ? EG(current_execute_data) : NULL;

	while (frame != NULL && !is_destructor(frame->func)) {
		frame = frame->prev_execute_data;
	}
	return frame == NULL && zend_fiber_switch_blocked();
}

bool php_redislock_must_finish(const zend_execute_data *base, bool patient, bool in_destructor)
{
	const zend_execute_data *frame = EG(current_execute_data);
	const zend_execute_data *callee = NULL;

	if (is_in_signal_handler() || php_redislock_is_autoloading()) {
		return true;
	}
	for (; frame != NULL && frame != base; frame = frame->prev_execute_data) {
		if (frame->func == NULL) {
			continue;
		}
		if (!in_destructor && is_destructor(frame->func)) {
			return true;
		}
		if (ZEND_USER_CODE(frame->func->type) && (is_in_handler(frame, patient) || is_linking(frame, callee))) {
			return true;
		}
		callee = frame;
	}
	return false;
}

static bool uses(zend_uchar type, znode_op operand, const zend_op *call)
{
	return type == call->result_type && operand.var == call->result.var;
}

/*
 * Whether nothing but this frame, and a call that it prepares, is on the stack of the VM. If there is more, an opcode is
 * at work, and has called a function. A generator has its frame elsewhere, and the stack is as whoever resumed it left it.
 */
static bool is_between_opcodes(const zend_execute_data *frame)
{
	const zend_execute_data *last;
	uint32_t arguments, slots;

	while (frame->call == NULL && (frame->func == NULL || (ZEND_CALL_INFO(frame) & ZEND_CALL_GENERATOR) != 0)) {
		frame = frame->prev_execute_data;
		if (frame == NULL) {
			return false;
		}
	}
	last = frame->call != NULL ? frame->call : frame;
	arguments = ZEND_CALL_NUM_ARGS(last);
	slots = ZEND_CALL_FRAME_SLOT + arguments;
	if (ZEND_USER_CODE(last->func->type)) {
		const zend_op_array *code = &last->func->op_array;

		slots += (uint32_t) code->last_var + code->T - MIN(code->num_args, arguments);
	}
	return EG(vm_stack_top) == (zval *) last + slots;
}

/* Whether the value would be lost: it is for this opcode alone, which is not going to run. */
static bool would_leak(const zend_execute_data *frame, zend_uchar type, znode_op operand)
{
	const zend_op_array *code = &frame->func->op_array;
	uint32_t at = (uint32_t) (frame->opline - code->opcodes);

	if ((type & (IS_TMP_VAR | IS_VAR)) == 0 || !Z_REFCOUNTED_P(ZEND_CALL_VAR(frame, operand.var))) {
		return false;
	}
	for (int i = 0; i < (int) code->last_live_range; i++) {
		const zend_live_range *range = &code->live_range[i];

		if ((range->var & ~ZEND_LIVE_MASK) == operand.var && at >= range->start && at < range->end) {
			return false;
		}
	}
	return true;
}

/*
 * PHP unwinds as if the next opcode had run and failed. This does the part of its work that PHP then relies on.
 * False: that is not possible.
 */
static bool prepare_unwinding(zend_execute_data *frame)
{
	const zend_op_array *code = &frame->func->op_array;
	const zend_op *next = frame->opline;

	/* Back from a finally block: it would run again, and the loops that a return has left would be freed again. */
	if (next > code->opcodes && next[-1].opcode == ZEND_FAST_CALL) {
		return false;
	}
	if (next + 1 < code->opcodes + code->last && next[1].opcode == ZEND_OP_DATA) {
		return !would_leak(frame, next[1].op1_type, next[1].op1);
	}
	switch (next->opcode) {
		case ZEND_ROPE_INIT:
		case ZEND_ROPE_ADD: {
			/* PHP frees the parts of an interpolated string up to and including this one. */
			zend_string **parts = (zend_string **) ZEND_CALL_VAR(frame, next->result.var);

			parts[next->opcode == ZEND_ROPE_ADD ? next->extended_value : 0] = ZSTR_EMPTY_ALLOC();
			return true;
		}
		case ZEND_ROPE_END:
			return false;
		case ZEND_END_SILENCE:
			if (E_HAS_ONLY_FATAL_ERRORS(EG(error_reporting))) {
				EG(error_reporting) = (int) Z_LVAL_P(ZEND_CALL_VAR(frame, next->op1.var));
			}
			return true;
		case ZEND_FREE:
		case ZEND_FE_FREE:
			return (next->extended_value & ZEND_FREE_ON_RETURN) == 0;
		default:
			return true;
	}
}

/*
 * Whether an exception can be thrown here. PHP calls us between two opcodes, and then takes it for one of the second, which
 * has not begun. If that passes an argument, an argument is freed that is not there yet: PHP 8.2 crashes, with a handler of
 * pcntl as well. If it uses a value, nobody frees that: a statement would live, and its connection. Since PHP 8.4 we are
 * called before the end of a function and not behind it; jumps are what they were.
 */
bool php_redislock_prepare_throw(zend_execute_data *frame)
{
	const zend_op *next, *call;

	if (frame->func == NULL || !ZEND_USER_CODE(frame->func->type)) {
		return true;
	}
	next = frame->opline;
	/* A frame on its way to __call() is not set up yet: PHP would free neither its function nor its arguments. */
	if (next->opcode == ZEND_CALL_TRAMPOLINE) {
		return false;
	}
	call = next - 1;
	if (next > frame->func->op_array.opcodes
		&& (call->opcode == ZEND_DO_ICALL || call->opcode == ZEND_DO_FCALL || call->opcode == ZEND_DO_FCALL_BY_NAME
			|| call->opcode == ZEND_DO_UCALL)
		&& (call->result_type & (IS_TMP_VAR | IS_VAR)) != 0
		&& (uses(next->op1_type, next->op1, call) || uses(next->op2_type, next->op2, call)
			|| (next[1].opcode == ZEND_OP_DATA && uses(next[1].op1_type, next[1].op1, call)))
		&& is_between_opcodes(frame)) {
		/* As if the function had thrown. */
		frame->opline = call;
		zval_ptr_dtor_nogc(ZEND_CALL_VAR(frame, call->result.var));
		ZVAL_UNDEF(ZEND_CALL_VAR(frame, call->result.var));
		return true;
	}
	return frame->call == NULL && !would_leak(frame, next->op1_type, next->op1)
		&& !would_leak(frame, next->op2_type, next->op2) && prepare_unwinding(frame);
}
