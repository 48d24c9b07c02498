#include "refusals.h"

#include "zend_generators.h"

void php_redislock_throw_unkept(void)
{
	zend_throw_error(redislock_ce_error,
		"Nothing refers to this lock object, so the lock would be released as soon as "
		"%s() returns. Keep the object in a variable, or use synchronized()",
		get_active_function_name());
}

/* The generators of these classes only fetch rows, so a callback that returns one has done all its work. */
static bool is_database(const zend_class_entry *owner)
{
	static const char *const names[] = {
		"illuminate\\database\\connectioninterface",
		"doctrine\\dbal\\connection",
		"doctrine\\dbal\\result",
		"doctrine\\orm\\internal\\hydration\\abstracthydrator",
	};

	for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++) {
		const zend_class_entry *database = zend_hash_str_find_ptr(EG(class_table), names[i], strlen(names[i]));

		if (database != NULL && instanceof_function(owner, database)) {
			return true;
		}
	}
	return false;
}

void php_redislock_refuse_generator(const zval *result)
{
	const zend_execute_data *body;

	if (Z_TYPE_P(result) != IS_OBJECT || Z_OBJCE_P(result) != zend_ce_generator) {
		return;
	}
	/* A generator that has finished has no frame. */
	body = ((const zend_generator *) Z_OBJ_P(result))->execute_data;
	if (body != NULL && (Z_TYPE(body->This) != IS_OBJECT || !is_database(Z_OBJCE(body->This)))) {
		zend_throw_error(redislock_ce_error,
			"The callback uses yield or returns a generator, whose code would run "
			"later, without the lock. Iterate over the generator inside the callback");
	}
}
