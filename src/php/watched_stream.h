/* A PHP stream through which an event loop can watch one of our sockets, but not read, write or close it. */
#ifndef PHP_REDISLOCK_WATCHED_STREAM_H
#define PHP_REDISLOCK_WATCHED_STREAM_H

#include "../../php_redislock.h"

/*
 * Returns a stream for the descriptor, or NULL if the process is out of descriptors. The caller owns one reference, and
 * closes the stream with zend_list_close().
 */
zend_resource *php_redislock_watched_stream(int descriptor);

#endif
