/*
 * Makes gcov save each file of counters with a single write(). This library is preloaded.
 *
 * With the usual buffer of 4 KB, a worker that a test kills while it exits can leave half a file. Every later process
 * then prints "Merge mismatch", which fails its test.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <unistd.h>

typedef FILE *(*fdopen_function)(int, const char *);

static bool is_counter_file(int fd)
{
	char link[32];
	char path[PATH_MAX] = "";

	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	return readlink(link, path, sizeof(path) - 1) > 0 && fnmatch("*.gcda", path, 0) == 0;
}

FILE *fdopen(int fd, const char *modes)
{
	/* One buffer is enough, because gcov closes each file before it opens the next. */
	static char buffer[128 * 1024];
	fdopen_function next = (fdopen_function) dlsym(RTLD_NEXT, "fdopen");
	FILE *file = next(fd, modes);

	if (file != NULL && is_counter_file(fd)) {
		setvbuf(file, buffer, _IOFBF, sizeof(buffer));
	}
	return file;
}
