/* A PHP stream through which an event loop can watch one of our sockets, but not read, write or close it. */
#ifndef PHP_REDISLOCK_WATCHED_STREAM_H
#define PHP_REDISLOCK_WATCHED_STREAM_H

#include "../../php_redislock.h"

/* The caller closes it with zend_list_close(), and owns one reference. NULL: no descriptor is left. */
zend_resource *php_redislock_watched_stream(int descriptor);

#endif
