/* The names of DSN options: ours, and those of phpredis, Predis, Symfony and Laravel. */
#include "rl_dsn_private.h"

/* Each option's names, separated by spaces. The first name is the one used in messages. */
static const char *const names[RL_DSN_UNKNOWN] = {
	[RL_DSN_DB] = "db database dbindex",
	[RL_DSN_CONNECT_TIMEOUT] = "connect_timeout",
	[RL_DSN_TIMEOUT] = "timeout",
	[RL_DSN_READ_TIMEOUT] = "read_timeout read_write_timeout",
	[RL_DSN_REPLICAS] = "replicas",
	[RL_DSN_CLUSTER] = "redis_cluster cluster",
	[RL_DSN_USERNAME] = "username",
	[RL_DSN_PASSWORD] = "password",
	[RL_DSN_AUTH_USER] = "auth[user]",
	[RL_DSN_AUTH_LIST] = "auth[] auth[0]",
	[RL_DSN_AUTH] = "auth auth[1] auth[pass]",
	[RL_DSN_SENTINEL_USER] = "sentinel_user",
	[RL_DSN_SENTINEL_PASSWORD] = "sentinel_password",
	[RL_DSN_SENTINEL] = "sentinel redis_sentinel sentinel_master",
	[RL_DSN_CAFILE] = "cafile ssl[cafile] stream[cafile]",
	[RL_DSN_CAPATH] = "capath ssl[capath] stream[capath]",
	[RL_DSN_CERT] = "cert ssl[local_cert] stream[local_cert]",
	[RL_DSN_KEY] = "key ssl[local_pk] stream[local_pk]",
	[RL_DSN_PEER_NAME] = "peer_name ssl[peer_name] stream[peer_name]",
	[RL_DSN_VERIFY_PEER] = "verify_peer ssl[verify_peer] stream[verify_peer]",
	[RL_DSN_VERIFY_NAME] = "verify_peer_name ssl[verify_peer_name] stream[verify_peer_name]",
	[RL_DSN_SELF_SIGNED] = "allow_self_signed ssl[allow_self_signed] stream[allow_self_signed]",
	[RL_DSN_SEED] = "seed seed[]",
	[RL_DSN_HOST] = "host[]",
	/* These options only tune other clients. None of them changes the server, the login, the database or the keys. */
	[RL_DSN_IGNORED] =
		("alias async_connect backoff_algorithm backoff_base backoff_cap class client_info "
		 "cluster_command_timeout conn_uid failover lazy max_retries name persistent persistent_id protocol "
		 "retry_interval tcp_keepalive tcp_nodelay weight"),
};

rl_dsn_option rl_dsn_find_option(rl_slice name)
{
	if (rl_slice_begins_with(name, "host[") && name.data[name.length - 1] == ']') {
		return RL_DSN_HOST;
	}
	for (rl_dsn_option option = 0; option < RL_DSN_UNKNOWN; option++) {
		rl_slice rest = rl_slice_text(names[option]);

		while (rest.data != NULL) {
			if (rl_slice_equal(name, rl_dsn_split(&rest, ' '))) {
				return option;
			}
		}
	}
	return RL_DSN_UNKNOWN;
}

rl_slice rl_dsn_option_name(rl_dsn_option option)
{
	return rl_slice_make(names[option], strcspn(names[option], " "));
}
