#include "rl_process.h"

#include "rl_platform.h"

#include <stdatomic.h>
#include <stddef.h>

#ifdef __linux__
# include <pthread.h>
# include <stdbool.h>
# include <sys/mman.h>
#endif

/*
 * The number, in a page that the kernel hands to every child empty (MADV_WIPEONFORK, see madvise(2)): no child, however
 * it was made, can read its parent's. NULL: there is no such page.
 */
static atomic_int *known;

#ifdef MADV_WIPEONFORK
/* Linux refuses the advice for a shared page. A system that accepts it there, as QEMU 7.2 does, ignores it everywhere. */
static bool ignores_advice(size_t size)
{
	void *page = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	bool accepted;

	if (page == MAP_FAILED) {
		return true;
	}
	accepted = madvise(page, size, MADV_WIPEONFORK) == 0;
	munmap(page, size);
	return accepted;
}

/* For a system that checks the advice and still does not follow it. */
static void wipe(void)
{
	atomic_store_explicit(known, 0, memory_order_relaxed);
}
#endif

void rl_process_begin(void)
{
#ifdef MADV_WIPEONFORK
	size_t size = (size_t) sysconf(_SC_PAGESIZE);
	void *page;

	if (known != NULL || ignores_advice(size)) {
		return;
	}
	page = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (page == MAP_FAILED) {
		return;
	}
	if (madvise(page, size, MADV_WIPEONFORK) != 0) {
		munmap(page, size);
		return;
	}
	known = page;
	if (pthread_atfork(NULL, NULL, wipe) != 0) {
		known = NULL;
		munmap(page, size);
	}
#endif
}

int rl_process_id(void)
{
	int id = known != NULL ? atomic_load_explicit(known, memory_order_relaxed) : 0;

	if (id == 0) {
		id = (int) getpid();
		if (known != NULL) {
			atomic_store_explicit(known, id, memory_order_relaxed);
		}
	}
	return id;
}
