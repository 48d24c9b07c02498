/* What the files dsn*.c share, and nobody else. */
#ifndef RL_DSN_PRIVATE_H
#define RL_DSN_PRIVATE_H

#include "rl_dsn.h"

/* The order matters: the credentials, the Sentinel options and the TLS options are each checked as a range. */
typedef enum rl_dsn_option {
	RL_DSN_DB, RL_DSN_CONNECT_TIMEOUT, RL_DSN_TIMEOUT, RL_DSN_READ_TIMEOUT, RL_DSN_REPLICAS, RL_DSN_CLUSTER,
	RL_DSN_USERNAME, RL_DSN_PASSWORD, RL_DSN_AUTH_USER, RL_DSN_AUTH_LIST, RL_DSN_AUTH,
	RL_DSN_SENTINEL_USER, RL_DSN_SENTINEL_PASSWORD, RL_DSN_SENTINEL,
	RL_DSN_CAFILE, RL_DSN_CAPATH, RL_DSN_CERT, RL_DSN_KEY, RL_DSN_PEER_NAME,
	RL_DSN_VERIFY_PEER, RL_DSN_VERIFY_NAME, RL_DSN_SELF_SIGNED,
	RL_DSN_SEED, RL_DSN_HOST, RL_DSN_IGNORED, RL_DSN_UNKNOWN
} rl_dsn_option;

typedef struct rl_dsn_query {
	char *values[RL_DSN_UNKNOWN];   /* decoded; NULL: not given */
	bool has_host;                  /* before the '?', or from host[...] */
	bool several_hosts;             /* host[...] added a seed */
} rl_dsn_query;

static inline bool rl_dsn_has(rl_slice text, char c)
{
	return text.length > 0 && memchr(text.data, c, text.length) != NULL;
}

static inline rl_slice rl_dsn_skip(rl_slice text, size_t count)
{
	return count == 0 ? text : rl_slice_make(text.data + count, text.length - count);
}

/* Returns the text before the first separator and leaves the text after it. Without one, rest->data becomes NULL. */
static inline rl_slice rl_dsn_split(rl_slice *rest, char separator)
{
	rl_slice head = rl_slice_make(rest->data, 0);

	while (head.length < rest->length && rest->data[head.length] != separator) {
		head.length++;
	}
	*rest = head.length < rest->length ? rl_dsn_skip(*rest, head.length + 1) : rl_slice_make(NULL, 0);
	return head;
}

/* Both set the error and return false. */
bool rl_dsn_refuse(rl_error *error, const char *problem);
bool rl_dsn_refuse_option(rl_error *error, rl_dsn_option option, const char *problem);

rl_dsn_option rl_dsn_find_option(rl_slice name);
rl_slice rl_dsn_option_name(rl_dsn_option option);

/* The DSN without the blanks, line ends and quotes around it. */
rl_slice rl_dsn_trim(rl_slice text);

/*
 * Percent-decodes a part into new, terminated memory. length may be NULL: then the part must not hold a NUL byte. what:
 * names the part in the error.
 */
bool rl_dsn_decode(rl_slice part, char **decoded, size_t *length, const char *what, rl_error *error);

/* A whole number written in digits only. */
bool rl_dsn_integer(rl_slice text, int minimum, int maximum, int *number);

bool rl_dsn_database(rl_slice text, rl_endpoint *endpoint, rl_error *error);

/* host or host:port, into the endpoint; without a port, that stays 0. */
bool rl_dsn_host(rl_slice text, rl_endpoint *endpoint, rl_error *error);

/* Makes the endpoint a Unix socket. */
bool rl_dsn_socket(rl_slice path, rl_endpoint *endpoint, rl_error *error);

/* Reads the text after the '?'. Hosts and the database go straight into the endpoint. Free the query in either case. */
bool rl_dsn_read_query(rl_slice text, rl_dsn_query *query, rl_endpoint *endpoint, rl_error *error);
void rl_dsn_free_query(rl_dsn_query *query);

/* Applies all options but the server's credentials, and takes over the strings that it stores. */
bool rl_dsn_options(rl_dsn_query *query, rl_endpoint *endpoint, rl_error *error);

/* Applies the text before the '@' and the credentials among the options. Call it after rl_dsn_options(). */
bool rl_dsn_login(rl_slice info, const rl_dsn_query *query, rl_endpoint *endpoint, rl_error *error);

#endif
