/* Holder details: the host, process and label that a lock stores for operators. See docs/internals/keys.md. */
#ifndef PHP_REDISLOCK_DETAILS_H
#define PHP_REDISLOCK_DETAILS_H

#include "../../php_redislock.h"
#include "../core/base/rl_buffer.h"

/* Reads the argument $label; `given` is NULL if it was omitted. *label is borrowed; NULL: no details. False: thrown. */
bool php_redislock_read_label(uint32_t argument, zval *given, bool self_renewing, zend_string **label);

/* The script argument that describes this process. The caller owns it. */
zend_string *php_redislock_details_encode(const zend_string *label);

/* Takes the next record off rl_inspection.details, as the array that inspect() returns; null: empty or malformed. */
void php_redislock_details_take(zval *details, rl_slice *records);

#endif
