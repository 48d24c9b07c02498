#include "watched_stream.h"

#include "../core/base/rl_process.h"

#include "php_network.h"

#include <fcntl.h>

typedef struct watched {
	int descriptor;
	int flags;
	int process;
} watched;

static ssize_t refuse_write(php_stream *stream, const char *bytes, size_t length)
{
	(void) stream;
	(void) bytes;
	(void) length;
	return -1;
}

/* NOLINTNEXTLINE(readability-non-const-parameter): PHP prescribes the signature. */
static ssize_t refuse_read(php_stream *stream, char *bytes, size_t length)
{
	return refuse_write(stream, bytes, length);
}

static int close_stream(php_stream *stream, int close_handle)
{
	watched *self = stream->abstract;

	(void) close_handle;
#ifndef PHP_WIN32
	/* Restore the flags. Swoole makes a socket non-blocking, but a connection may wait for its replies in recv(). */
	if (self->process == rl_process_id()) {
		fcntl(self->descriptor, F_SETFL, self->flags);
	}
	close(self->descriptor);
#endif
	efree(self);
	return 0;
}

static bool is_for_waiting(int as)
{
#ifdef PHP_STREAM_AS_FD_FOR_POLL
	/* Io\Poll of PHP 8.6 asks for this, and Revolt prefers it to stream_select(). */
	if (as == PHP_STREAM_AS_FD_FOR_POLL) {
		return true;
	}
#endif
	return as == PHP_STREAM_AS_FD_FOR_SELECT || as == PHP_STREAM_AS_SOCKETD;
}

static int cast(php_stream *stream, int as, void **result)
{
	const watched *self = stream->abstract;

	if (!is_for_waiting(as)) {
		return FAILURE;
	}
	if (result != NULL) {
		*(php_socket_t *) result = self->descriptor;
	}
	return SUCCESS;
}

static const php_stream_ops operations = {
	.label = "redislock",
	.write = refuse_write,
	.read = refuse_read,
	.close = close_stream,
	.cast = cast,
};

zend_resource *php_redislock_watched_stream(int descriptor)
{
	watched *self = emalloc(sizeof(*self));

	*self = (watched) {.descriptor = descriptor, .process = rl_process_id()};
#ifndef PHP_WIN32
	/*
	 * Duplicate the descriptor, because a forked child closes inherited connections while its loop still watches them.
	 */
	self->descriptor = fcntl(descriptor, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
	self->flags = fcntl(descriptor, F_GETFL);
	if (self->descriptor < 0) {
		efree(self);
		return NULL;
	}
#endif
	return php_stream_alloc(&operations, self, NULL, "r+")->res;
}
