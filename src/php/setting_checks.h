/*
 * Refuses a server or a prefix from php.ini if there is a sign that the user meant another. A worker that locks in the
 * wrong place gets every lock, so nothing else would show the mistake.
 */
#ifndef PHP_REDISLOCK_SETTING_CHECKS_H
#define PHP_REDISLOCK_SETTING_CHECKS_H

#include "../core/routing/rl_client.h"
#include "servers.h"

/* Called once per process, after the settings have been registered. */
void php_redislock_prepare_setting_checks(void);

/* Call these before a client uses the setting. list is what redislock.servers names. False: a ValueError was thrown. */
bool php_redislock_check_servers_setting(const php_redislock_servers *list);
bool php_redislock_check_prefix_setting(void);

/* It names no path, because a page may show it to a visitor. */
#define PHP_REDISLOCK_NO_SERVER \
 "No Redis server is set for locks. Add redislock.servers = \"redis://HOST:6379\" to the ini file that loads the " \
 "extension, with the same HOST on every machine, and restart PHP. The extension does not read the environment " \
 "variable REDISLOCK_SERVERS. \"redislock doctor\" names that file, and looks for a mistake in it"

/* Why REDISLOCK_PREFIX keeps a client without a prefix argument from locking. Returns a constant, or NULL. */
const char *php_redislock_prefix_refusal(void);

/*
 * Call this before a client asks Redis anything. False: a RedisLockError was thrown. That is no Exception, so a program
 * that goes on without its lock during an outage does not take it for one.
 */
static inline bool php_redislock_require_usable(const rl_client *client)
{
	if (UNEXPECTED(client->refusal != NULL)) {
		zend_throw_error(redislock_ce_error, "%s", client->refusal);
		return false;
	}
	return true;
}

#endif
