/* Finds the catch and finally blocks in compiled PHP code, also after opcache has rearranged its jumps. */
#ifndef PHP_REDISLOCK_HANDLERS_H
#define PHP_REDISLOCK_HANDLERS_H

#include "php.h"

/* Whether the frame is in such a block. patient: also in code that is reached only through a catch, and may follow it. */
bool php_redislock_is_in_handler(const zend_execute_data *frame, bool patient);

#endif
