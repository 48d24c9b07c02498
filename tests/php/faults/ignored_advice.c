/* Preloaded: madvise() reports success for MADV_WIPEONFORK and does nothing, as under QEMU 7.2. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

/* PHP loads extensions with RTLD_DEEPBIND, so they would find the C library's madvise() first. */
void *dlopen(const char *file, int mode)
{
	void *(*next)(const char *, int) = (void *(*) (const char *, int) ) dlsym(RTLD_NEXT, "dlopen");

	return next(file, mode & ~RTLD_DEEPBIND);
}

int madvise(void *addr, size_t len, int advice)
{
	int result;

	if (advice != MADV_WIPEONFORK) {
		return (int) syscall(SYS_madvise, addr, len, advice);
	}
	/* Tells the test that the extension has come here. */
	setenv("ADVICE_IGNORED", "yes", 1);
	if (getenv("CHECKS_ADVICE") == NULL) {
		return 0;
	}
	/* Refuses what Linux refuses, and still does not wipe. */
	result = (int) syscall(SYS_madvise, addr, len, advice);
	syscall(SYS_madvise, addr, len, MADV_KEEPONFORK);
	return result;
}
