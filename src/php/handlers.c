#include "handlers.h"

#include "zend_vm_opcodes.h"

/* The opcodes from the first catch block of a try to the latest point at which its last catch block can end. */
typedef struct span {
	const zend_op *first;
	const zend_op *end;
} span;

static void end_at(span *catches, const zend_op *target)
{
	if (target > catches->first && target < catches->end) {
		catches->end = target;
	}
}

static void end_at_targets(span *catches, const zend_op *op)
{
	const uint32_t flags = zend_get_opcode_flags(op->opcode);
	const zval *offset;

	if ((ZEND_VM_OP1_FLAGS(flags) & ZEND_VM_OP_MASK) == ZEND_VM_OP_JMP_ADDR) {
		end_at(catches, OP_JMP_ADDR(op, op->op1));
	}
	if ((ZEND_VM_OP2_FLAGS(flags) & ZEND_VM_OP_MASK) == ZEND_VM_OP_JMP_ADDR
		&& (op->opcode != ZEND_CATCH || (op->extended_value & ZEND_LAST_CATCH) == 0)) {
		end_at(catches, OP_JMP_ADDR(op, op->op2));
	}
	if ((flags & ZEND_VM_EXT_MASK) == ZEND_VM_EXT_JMP_ADDR) {
		end_at(catches, ZEND_OFFSET_TO_OPLINE(op, op->extended_value));
	}
	if (op->opcode == ZEND_SWITCH_LONG || op->opcode == ZEND_SWITCH_STRING) {
		ZEND_HASH_FOREACH_VAL(Z_ARRVAL_P(RT_CONSTANT(op, op->op2)), offset) {
			end_at(catches, ZEND_OFFSET_TO_OPLINE(op, Z_LVAL_P(offset)));
		}
		ZEND_HASH_FOREACH_END();
	}
}

/*
 * Whether `at` is in one of the catch blocks that begin at `first`. A try block normally ends with a jump over its
 * catch blocks. If it returns, throws or continues a loop, opcache removes that jump, so any code that follows may be
 * part of the last catch block. Opcache can also extend the jump over an else branch or the body of a loop. Such code
 * is not a catch block, which we can tell because other code jumps to it.
 */
static bool is_in_catch(const zend_op_array *code, const zend_op *first, const zend_op *at, bool patient)
{
	const zend_op *last = code->opcodes + code->last;
	const bool jumps_over = first[-1].opcode == ZEND_JMP && OP_JMP_ADDR(&first[-1], first[-1].op1) >= first;
	span catches = {first, last};

	if (at < first || !(jumps_over || patient)) {
		return false;
	}
	for (const zend_op *op = code->opcodes; op < first; op++) {
		end_at_targets(&catches, op);
	}
	/* Scan backwards, because each jump that shortens the span leaves more code outside of it. */
	for (const zend_op *op = last - 1; op >= catches.end; op--) {
		end_at_targets(&catches, op);
	}
	return at < catches.end;
}

bool php_redislock_is_in_handler(const zend_execute_data *frame, bool patient)
{
	const zend_op_array *code = &frame->func->op_array;
	const uint32_t at = (uint32_t) (frame->opline - code->opcodes);

	for (int i = 0; i < (int) code->last_try_catch; i++) {
		const zend_try_catch_element *element = &code->try_catch_array[i];

		if ((element->finally_op != 0 && at >= element->finally_op && at <= element->finally_end)
			|| (element->catch_op != 0
				&& is_in_catch(code, &code->opcodes[element->catch_op], frame->opline, patient))) {
			return true;
		}
	}
	return false;
}
