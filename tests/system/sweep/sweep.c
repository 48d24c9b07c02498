/* A PHP extension for sweep.php: it throws at a chosen interrupt check of a job, if safe_point.c allows that. */
#include "heap.h"
#include "safe_point.h"

#include "zend_exceptions.h"
#include "zend_fibers.h"

#include <sys/mman.h>

/* Shared with the parent process, which reads it after a crash. */
static struct {
	zend_long seed;
	zend_long throws;
	zend_long check; /* the last one of the job; 0 in a run without interrupts */
	const char *opcode;
	uint32_t line;
} * progress;

static zend_execute_data *base;
static zend_fiber_context *fiber;
static zend_long first_check; /* the first check at which to try a throw; 0 if none is to come */
static bool has_thrown;

static void request_interrupt(void)
{
	if (first_check > 0) {
		zend_atomic_bool_store_ex(&EG(vm_interrupt), true);
	}
}

static int before_opcode(zend_execute_data *frame)
{
	static const zend_execute_data *returning_to;
	const int opcode = frame->opline->opcode;
	const bool has_returned = frame == returning_to;

	/* The last opcode has overlooked the exception. */
	if (EG(exception) != NULL && opcode != ZEND_CATCH) {
		raise(SIGUSR1);
	}
	request_interrupt();
	returning_to = NULL;
	/* A PHP that Clang has built also checks when a PHP function has returned. This adds that check to any PHP. */
	if (has_returned) {
		return ZEND_USER_OPCODE_ENTER;
	}
	if ((opcode == ZEND_RETURN || opcode == ZEND_RETURN_BY_REF || opcode == ZEND_GENERATOR_CREATE)
		&& (ZEND_CALL_INFO(frame) & ZEND_CALL_TOP) == 0) {
		returning_to = frame->prev_execute_data;
	}
	return ZEND_USER_OPCODE_DISPATCH;
}

/* Decides as guard.c does. */
static void try_to_throw(zend_execute_data *frame)
{
	if (EG(exception) != NULL || zend_fiber_switch_blocked() || !php_redislock_frame_is_intact(frame)
		|| php_redislock_must_finish(base, false, false)) {
		return;
	}
	progress->opcode = ZEND_USER_CODE(frame->func->type)
		? zend_get_opcode_name(frame->opline->opcode)
		: "a built-in function";
	progress->line = zend_get_executed_lineno();
	if (php_redislock_prepare_throw(frame, base)) {
		first_check = 0;
		has_thrown = true;
		progress->throws++;
		zend_throw_exception(zend_hash_str_find_ptr(CG(class_table), ZEND_STRL("sweep\\stop")), "", 0);
	}
}

static void interrupt(zend_execute_data *frame)
{
	/*
	 * The address in the VM that calls this handler. The very first interrupt comes from there, as the VM enters a job.
	 */
	static void *vm;

	(void) frame;
	if (vm == NULL) {
		vm = __builtin_return_address(0);
	}
	if (first_check > 0 && EG(current_fiber_context) == fiber && ++progress->check >= first_check) {
		try_to_throw(EG(current_execute_data));
	}
	/*
	 * Do not request another interrupt from inside the VM, which would check again at once and never continue. There,
	 * the next opcode makes the request.
	 */
	if (__builtin_return_address(0) != vm) {
		request_interrupt();
	}
}

/* sweep_run($job, $check): throws at the first safe check from that one on. Returns its number, or 0 for none. */
static PHP_FUNCTION(sweep_run)
{
	zend_fcall_info call;
	zend_fcall_info_cache cache;
	zval result;

	if (zend_parse_parameters(ZEND_NUM_ARGS(), "fl", &call, &cache, &first_check) == FAILURE) {
		return;
	}
	base = execute_data;
	fiber = EG(current_fiber_context);
	has_thrown = false;
	progress->check = 0;
	call.retval = &result;
	request_interrupt();
	zend_call_function(&call, &cache);
	first_check = 0;
	zval_ptr_dtor(&result);
	zend_clear_exception();
	RETURN_LONG(has_thrown ? progress->check : 0);
}

/* sweep_begin($seed) */
static PHP_FUNCTION(sweep_begin)
{
	heap_install();
	progress->check = 0;
	RETURN_BOOL(zend_parse_parameters(ZEND_NUM_ARGS(), "l", &progress->seed) == SUCCESS);
}

static PHP_FUNCTION(sweep_live_blocks)
{
	ZEND_PARSE_PARAMETERS_NONE();
	RETURN_LONG(heap_check());
}

static PHP_FUNCTION(sweep_progress)
{
	ZEND_PARSE_PARAMETERS_NONE();
	array_init(return_value);
	add_assoc_long(return_value, "seed", progress->seed);
	add_assoc_long(return_value, "throws", progress->throws);
	add_assoc_long(return_value, "check", progress->check);
	add_assoc_string(return_value, "opcode", progress->opcode != NULL ? progress->opcode : "");
	add_assoc_long(return_value, "line", progress->line);
}

static PHP_MINIT_FUNCTION(sweep)
{
	(void) type;
	(void) module_number;
	progress = mmap(NULL, sizeof(*progress), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	zend_interrupt_function = interrupt;
	for (int opcode = 0; opcode <= ZEND_VM_LAST_OPCODE; opcode++) {
		if (opcode != ZEND_HANDLE_EXCEPTION) {
			zend_set_user_opcode_handler(opcode, before_opcode);
		}
	}
	return progress == MAP_FAILED ? FAILURE : SUCCESS;
}

/* clang-format off */
ZEND_BEGIN_ARG_INFO_EX(run_arguments, 0, 0, 2)
	ZEND_ARG_CALLABLE_INFO(0, job, 0)
	ZEND_ARG_INFO(0, check)
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_INFO_EX(begin_arguments, 0, 0, 1)
	ZEND_ARG_INFO(0, seed)
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_INFO_EX(no_arguments, 0, 0, 0)
ZEND_END_ARG_INFO()

static const zend_function_entry functions[] = {
	PHP_FE(sweep_run, run_arguments)
	PHP_FE(sweep_begin, begin_arguments)
	PHP_FE(sweep_live_blocks, no_arguments)
	PHP_FE(sweep_progress, no_arguments)
	PHP_FE_END
};
/* clang-format on */

zend_module_entry sweep_module_entry = {STANDARD_MODULE_HEADER, "sweep", functions, PHP_MINIT(sweep), NULL, NULL, NULL,
	NULL, "0", STANDARD_MODULE_PROPERTIES};

ZEND_GET_MODULE(sweep)
