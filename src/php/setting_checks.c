#include "setting_checks.h"

#include "prefix_variable.h"
#include "settings.h"

#include "ext/standard/basic_functions.h"
#include "php_ini.h"
#include "SAPI.h"

/* A name in php.ini that PHP ignores. It points into PHP's configuration, which never changes after the start. */
static const char *misspelled_prefix;

/*
 * A refused value that REDISLOCK_PREFIX had when PHP started, or NULL. PHP-FPM expands "${REDISLOCK_PREFIX}" in its
 * settings, and then hides the variable from its workers.
 */
static const zend_string *refused_at_start;

/* Whether the name begins as ours do, in any case, and also as redis_lock, redis.lock or redislok. Not redis.local. */
static bool looks_like_ours(const char *name)
{
	if (strncasecmp(name, "redis", 5) != 0) {
		return false;
	}
	name += 5 + strspn(name + 5, "_-.");
	return strncasecmp(name, "lok", 3) == 0 || (strncasecmp(name, "loc", 3) == 0 && strncasecmp(name, "loca", 4) != 0);
}

/* After a colon in place of "=", PHP takes the start of the value for part of the name, and it may hold a password. */
static int length_of_name(const char *name)
{
	return (int) strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-");
}

static const char *mark_of_cut(const char *name)
{
	return name[length_of_name(name)] == '\0' ? "" : "...";
}

static bool looks_like_prefix(const char *name)
{
	for (const char *end = name + length_of_name(name); name < end; name++) {
		if (strncasecmp(name, "pref", 4) == 0 || strncasecmp(name, "fix", 3) == 0) {
			return true;
		}
	}
	return false;
}

void php_redislock_prepare_setting_checks(void)
{
	const char *variable = getenv("REDISLOCK_PREFIX");
	zend_string *name;

	refused_at_start = NULL;
	if (variable != NULL && php_redislock_prefix_variable_refusal(variable) != NULL) {
		refused_at_start = zend_string_init_interned(variable, strlen(variable), true);
	}
	misspelled_prefix = NULL;
	ZEND_HASH_FOREACH_STR_KEY(php_ini_get_configuration_hash(), name) {
		if (name != NULL && looks_like_ours(ZSTR_VAL(name)) && looks_like_prefix(ZSTR_VAL(name))
			&& !zend_hash_exists(EG(ini_directives), name)) {
			misspelled_prefix = ZSTR_VAL(name);
		}
	}
	ZEND_HASH_FOREACH_END();
}

/* Whether php.ini, ini_set() or an FPM pool has set it. A pool only shows in the value. */
static bool is_set(const char *setting, const char *default_value)
{
	const zend_ini_entry *entry = zend_hash_str_find_ptr(EG(ini_directives), setting, strlen(setting));

	return entry->modified || cfg_get_entry_ex(entry->name) != NULL
		|| strcmp(ZSTR_VAL(entry->value), default_value) != 0;
}

/* Returns a new reference, or NULL. */
static zend_string *read_superglobal(const char *superglobal, const char *name)
{
	zval *array = zend_hash_str_find_deref(&EG(symbol_table), superglobal, strlen(superglobal));
	zval *value;

	if (array == NULL || Z_TYPE_P(array) != IS_ARRAY) {
		return NULL;
	}
	value = zend_hash_str_find_deref(Z_ARR_P(array), name, strlen(name));
	return value != NULL && Z_TYPE_P(value) == IS_STRING ? zend_string_copy(Z_STR_P(value)) : NULL;
}

/* Looks where the polyfill does, because a .env file often fills only $_SERVER and $_ENV. Returns a new reference. */
static zend_string *read_variable(const char *name)
{
	zend_string *value = read_superglobal("_SERVER", name);
	char *from_server;

	if (value == NULL) {
		value = read_superglobal("_ENV", name);
	}
	if (value != NULL) {
		return value;
	}
	from_server = sapi_getenv(name, strlen(name));
	if (from_server == NULL) {
		return php_getenv(name, strlen(name));
	}
	value = zend_string_init(from_server, strlen(from_server), false);
	efree(from_server);
	return value;
}

/* A framework's console sets the variables for the CLI alone, but the command of "run" inherits them. */
static bool is_below_console(void)
{
	zend_string *console = read_variable("REDISLOCK_CONSOLE");

	if (console == NULL) {
		return false;
	}
	zend_string_release(console);
	return true;
}

static const char *host_of(const rl_endpoint *endpoint)
{
	return strcasecmp(endpoint->host, "localhost") == 0 ? "127.0.0.1" : endpoint->host;
}

/* Whether the server is the DSN's own, or one of the further cluster nodes or sentinels that it lists. */
static bool lists_address(const rl_endpoint *dsn, const rl_endpoint *server)
{
	for (int i = 0; i < dsn->seed_count; i++) {
		if (strcasecmp(host_of(dsn->seeds[i]), host_of(server)) == 0 && dsn->seeds[i]->port == server->port) {
			return true;
		}
	}
	return strcasecmp(host_of(dsn), host_of(server)) == 0 && dsn->port == server->port;
}

static const char *master_of(const rl_endpoint *endpoint)
{
	return endpoint->sentinel == NULL ? "" : endpoint->sentinel;
}

static bool is_listed(const php_redislock_servers *list, const rl_endpoint *server)
{
	for (uint32_t i = 0; i < list->count; i++) {
		const rl_endpoint *item = list->items[i];

		if (item->database == server->database && strcmp(master_of(item), master_of(server)) == 0
			&& (lists_address(item, server) || lists_address(server, item))) {
			return true;
		}
	}
	return false;
}

/* Whether the text names the same servers and databases. Logins, options and the order do not count. */
static bool names_same_servers(zend_string *text, const php_redislock_servers *list)
{
	php_redislock_servers named;
	rl_error error;
	bool same;

	if (strcmp(ZSTR_VAL(text), REDISLOCK_G(servers)) == 0) {
		return true;
	}
	same = php_redislock_read_servers(&named, text, NULL, false, &error) && named.count == list->count;
	for (uint32_t i = 0; same && i < named.count; i++) {
		same = is_listed(list, named.items[i]);
	}
	php_redislock_free_servers(&named);
	return same;
}

/* A framework's console lists the variables that it has filled from the application's settings. */
static bool has_prefix_from_console(void)
{
	zend_string *console = read_variable("REDISLOCK_CONSOLE");
	bool is_listed_there;

	if (console == NULL) {
		return false;
	}
	is_listed_there = strstr(ZSTR_VAL(console), "REDISLOCK_PREFIX") != NULL;
	zend_string_release(console);
	return is_listed_there;
}

const char *php_redislock_prefix_refusal(void)
{
	zend_string *variable = read_variable("REDISLOCK_PREFIX");
	const char *refusal = NULL;

	if (variable != NULL) {
		refusal = php_redislock_prefix_variable_refusal(ZSTR_VAL(variable));
		zend_string_release(variable);
	} else if (refused_at_start != NULL && strstr(REDISLOCK_G(prefix), ZSTR_VAL(refused_at_start)) != NULL) {
		refusal = php_redislock_prefix_variable_refusal(ZSTR_VAL(refused_at_start));
	}
	return refusal != NULL && has_prefix_from_console() ? NULL : refusal;
}

bool php_redislock_check_servers_setting(const php_redislock_servers *list)
{
	zend_string *variable = read_variable("REDISLOCK_SERVERS");

	if (variable != NULL) {
		const bool differs = ZSTR_LEN(variable) > 0 && !names_same_servers(variable, list);

		zend_string_release(variable);
		if (differs && !is_below_console()) {
			/* The message quotes no DSN, which may hold a password. */
			zend_value_error(
				"The environment variable REDISLOCK_SERVERS differs from the setting redislock.servers, "
				"so the extension would not use the same locks as the CLI and the polyfill. Add "
				"redislock.servers = \"${REDISLOCK_SERVERS}\" to php.ini, or the DSN itself if an FPM pool or a .env "
				"file sets that variable. You can also pass the DSN to RedisLock\\Client, or unset the variable");
			return false;
		}
	}
	return true;
}

bool php_redislock_check_prefix_setting(void)
{
	zend_string *variable = read_variable("REDISLOCK_PREFIX");

	if (variable != NULL) {
		const bool is_refused = strcmp(ZSTR_VAL(variable), REDISLOCK_G(prefix)) != 0 && !is_below_console();

		if (is_refused) {
			/* Advise the value itself, because "${REDISLOCK_PREFIX}" is a valid, empty prefix wherever it is unset. */
			zend_value_error(
				"The environment variable REDISLOCK_PREFIX differs from the setting redislock.prefix, so "
				"the extension would not use the same locks as the CLI and the polyfill. Add redislock.prefix = "
				"\"%s\" to php.ini, pass the prefix to RedisLock\\Client, or unset the variable",
				ZSTR_VAL(variable));
		}
		zend_string_release(variable);
		if (is_refused) {
			return false;
		}
	}
	if (misspelled_prefix != NULL && !is_set("redislock.prefix", PHP_REDISLOCK_DEFAULT_PREFIX)) {
		zend_value_error("php.ini has the unknown setting %.*s%s and names no prefix, so locks would get the "
						 "default prefix. Correct that name, or add redislock.prefix = \"PREFIX\"",
			length_of_name(misspelled_prefix), misspelled_prefix, mark_of_cut(misspelled_prefix));
		return false;
	}
	return true;
}
