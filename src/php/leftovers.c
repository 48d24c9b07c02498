#include "leftovers.h"

#include "../core/lock/rl_lock_calls.h"

typedef struct leftover {
	struct leftover *next; /* with the same key, such as another permit of a semaphore */
	rl_client *client;
	rl_lock lock;
} leftover;

/*
 * Whether PHP is freeing the object by itself, while more of the script's code may follow. A shutdown function or a
 * destructor is no longer the current frame when its variables are freed, but it is still on the VM stack. A fatal
 * error leaves frames on that stack. PHP then changes the destructor of the global variables just before it frees them.
 */
static bool is_clearing_up(void)
{
	if (!EG(active) || EG(current_execute_data) != NULL) {
		return false;
	}
	return EG(vm_stack_top) == ZEND_VM_STACK_ELEMENTS(EG(vm_stack)) || EG(symbol_table).pDestructor != ZVAL_PTR_DTOR;
}

static void release(zval *entry)
{
	leftover *next;

	for (leftover *each = Z_PTR_P(entry); each != NULL; each = next) {
		next = each->next;
		rl_lock_abandon(&each->lock, each->client);
		rl_lock_free(&each->lock);
		rl_client_release(each->client);
		free(each);
	}
}

void php_redislock_leftovers_init(HashTable *leftovers)
{
	/* Nothing here uses the request's memory, because the script may have ended at its memory limit. */
	zend_hash_init(leftovers, 0, NULL, release, true);
}

void php_redislock_leftovers_add(rl_lock *lock, rl_client *client)
{
	const rl_slice key = lock->keys.lock;
	leftover *added = is_clearing_up() && rl_lock_is_held(lock, client) ? malloc(sizeof(*added)) : NULL;
	zval *entry;

	if (added == NULL) {
		return;
	}
	entry = zend_hash_str_find(&REDISLOCK_G(leftovers), key.data, key.length);
	if (entry == NULL) {
		added->next = NULL;
		zend_hash_str_add_new_ptr(&REDISLOCK_G(leftovers), key.data, key.length, added);
	} else {
		added->next = Z_PTR_P(entry);
		ZVAL_PTR(entry, added);
	}
	added->client = rl_client_retain(client);
	rl_lock_move(&added->lock, lock);
}

void php_redislock_leftovers_remove(const rl_lock *wanted)
{
	zend_hash_str_del(&REDISLOCK_G(leftovers), wanted->keys.lock.data, wanted->keys.lock.length);
}
