/*
 * A PHP extension for unsafe_points.php. It makes PHP stop wherever a signal handler could run, and reports each place
 * at which an exception of that handler would corrupt the memory.
 */
#include "php.h"

static zend_fcall_info report;
static zend_fcall_info_cache report_cache;
static bool is_watching;

static int before_opcode(zend_execute_data *frame)
{
	static const zend_execute_data *returning_to;
	const bool has_returned = returning_to != NULL && frame == returning_to;

	if (!is_watching) {
		return ZEND_USER_OPCODE_DISPATCH;
	}
	zend_atomic_bool_store_ex(&EG(vm_interrupt), true);
	returning_to = NULL;
	if (frame->opline->opcode == ZEND_RETURN && (ZEND_CALL_INFO(frame) & ZEND_CALL_TOP) == 0) {
		returning_to = frame->prev_execute_data;
	}
	/* A PHP that Clang has built also runs handlers when a PHP function has returned. Add that check to any PHP. */
	return has_returned ? ZEND_USER_OPCODE_ENTER : ZEND_USER_OPCODE_DISPATCH;
}

/* PHP unwinds as if the next opcode had run. It then frees an argument, or a part of a string, that is not there yet. */
static bool is_unsafe(const zend_op *next)
{
	static const zend_uchar opcodes[] = {ZEND_SEND_VAL, ZEND_SEND_VAL_EX, ZEND_SEND_VAR, ZEND_SEND_VAR_EX,
		ZEND_SEND_REF, ZEND_SEND_VAR_NO_REF, ZEND_SEND_VAR_NO_REF_EX, ZEND_SEND_FUNC_ARG, ZEND_SEND_USER,
		ZEND_ROPE_INIT, ZEND_ROPE_ADD, ZEND_ROPE_END};

	return memchr(opcodes, next->opcode, sizeof(opcodes)) != NULL;
}

static void interrupt(zend_execute_data *frame)
{
	zval result;

	if (is_watching && ZEND_USER_CODE(frame->func->type) && is_unsafe(frame->opline)) {
		is_watching = false;
		report.retval = &result;
		zend_call_function(&report, &report_cache);
		zval_ptr_dtor(&result);
		is_watching = true;
	}
}

/* watch_unsafe_points($work, $report): runs $work, and calls $report at each such place. */
static PHP_FUNCTION(watch_unsafe_points)
{
	zend_fcall_info work;
	zend_fcall_info_cache work_cache;

	if (zend_parse_parameters(ZEND_NUM_ARGS(), "ff", &work, &work_cache, &report, &report_cache) == SUCCESS) {
		work.retval = return_value;
		is_watching = true;
		zend_call_function(&work, &work_cache);
		is_watching = false;
	}
}

static PHP_MINIT_FUNCTION(unsafe_points)
{
	(void) type;
	(void) module_number;
	zend_interrupt_function = interrupt;
	for (int opcode = 0; opcode <= ZEND_VM_LAST_OPCODE; opcode++) {
		if (opcode != ZEND_HANDLE_EXCEPTION) {
			zend_set_user_opcode_handler(opcode, before_opcode);
		}
	}
	return SUCCESS;
}

/* clang-format off */
ZEND_BEGIN_ARG_INFO_EX(arguments, 0, 0, 2)
	ZEND_ARG_CALLABLE_INFO(0, work, 0)
	ZEND_ARG_CALLABLE_INFO(0, report, 0)
ZEND_END_ARG_INFO()

static const zend_function_entry functions[] = {
	PHP_FE(watch_unsafe_points, arguments)
	PHP_FE_END
};
/* clang-format on */

zend_module_entry unsafe_points_module_entry = {STANDARD_MODULE_HEADER, "unsafe_points", functions,
	PHP_MINIT(unsafe_points), NULL, NULL, NULL, NULL, "0", STANDARD_MODULE_PROPERTIES};

ZEND_GET_MODULE(unsafe_points)
