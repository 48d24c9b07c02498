/*
 * Finds the catch and finally blocks in compiled PHP code, also after opcache has rearranged its jumps.
 *
 * With opcache, the code after a try block that always returns or throws can look like part of its catch block. In that
 * code, a LostException is postponed for up to ten seconds, unless assertHeld() is called.
 */
#ifndef PHP_REDISLOCK_HANDLERS_H
#define PHP_REDISLOCK_HANDLERS_H

#include "php.h"

/*
 * Whether the frame is running a catch or finally block. With `patient`, code that can only be reached through a catch
 * block counts too, although it may lie after the end of that block.
 */
bool php_redislock_is_in_handler(const zend_execute_data *frame, bool patient);

#endif
