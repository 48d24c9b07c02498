#include "heap.h"

#include "php.h"

#include <malloc.h>

enum {
	POISON = 0x5a,
	QUARANTINE_SIZE = 1 << 22
};

static long live;
static char *quarantine[QUARANTINE_SIZE];
static size_t quarantined;

static bool is_poisoned(char *block)
{
	return *block == POISON && memcmp(block, block + 1, malloc_usable_size(block) - 1) == 0;
}

static void *allocate(size_t size)
{
	uint64_t *block = malloc(MAX(size, sizeof(*block)));

	/* malloc() may return a block that we have poisoned before. */
	*block = 0;
	live++;
	return block;
}

/* A freed block is poisoned and kept. So a later change of its reference count shows, and a pointer in it crashes. */
static void release(void *block)
{
	if (block == NULL) {
		return;
	}
	if (is_poisoned(block) || quarantined == QUARANTINE_SIZE) {
		abort();
	}
	live--;
	quarantine[quarantined++] = memset(block, POISON, malloc_usable_size(block));
}

static void *resize(void *block, size_t size)
{
	return block == NULL ? allocate(size) : realloc(block, size);
}

void heap_install(void)
{
	zend_mm_set_custom_handlers(zend_mm_get_heap(), allocate, release, resize);
}

long heap_check(void)
{
	while (quarantined > 0) {
		char *block = quarantine[--quarantined];

		if (!is_poisoned(block)) {
			abort();
		}
		free(block);
	}
	return live;
}
