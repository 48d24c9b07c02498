#include "handlers.h"

#include "zend_vm_opcodes.h"

/* From the first catch of a try to where its last catch ends at the latest. */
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
 * A try ends with a jump over its catches. One that returns, throws or continues a loop needs none, and opcache takes
 * it away: then what follows may be a part of the last catch. Opcache also lets that jump skip an else branch or the
 * body of a loop. Those are no catches, because other code jumps to them.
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
	/* Backwards, because each jump that shortens the span leaves more code outside of it. */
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
