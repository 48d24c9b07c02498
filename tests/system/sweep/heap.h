/* An allocator for PHP that notices leaks, double frees and writes to freed memory. It needs USE_ZEND_ALLOC=0. */
#ifndef SWEEP_HEAP_H
#define SWEEP_HEAP_H

void heap_install(void);

/* Returns the number of live blocks. Aborts if a block was written to after it was freed. */
long heap_check(void);

#endif
