/* From a DSN to an endpoint. */
#include "rl_dsn_private.h"

#include "../net/rl_tls.h"

#include <stdlib.h>

#define DIGITS "0123456789"
#define HOST_CHARACTERS DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_."

static bool consists_of(rl_slice text, const char *characters)
{
	size_t i = 0;

	while (i < text.length && strchr(characters, text.data[i]) != NULL) {
		i++;
	}
	return i > 0 && i == text.length;
}

/* Compares with a word of lowercase letters, whatever the case and the locale. */
static bool is_word(rl_slice text, const char *word)
{
	bool equal = text.length == strlen(word);

	for (size_t i = 0; equal && i < text.length; i++) {
		equal = (text.data[i] | 0x20) == word[i];
	}
	return equal;
}

/* The length of the text up to and including its last c; 0 if there is none. */
static size_t through_last(rl_slice text, char c)
{
	while (text.length > 0 && text.data[text.length - 1] != c) {
		text.length--;
	}
	return text.length;
}

/* host:port, or an unmistakable host. A single word may be a connection's name, "null" or a misplaced password. */
static bool is_bare_host(rl_slice address)
{
	rl_slice port = rl_dsn_split(&address, '/');
	bool bracketed = rl_slice_begins_with(port, "[") && !rl_dsn_has(port, '@');
	rl_slice host = rl_dsn_split(&port, ':');

	if (!consists_of(host, HOST_CHARACTERS) || host.data[0] == '.') {
		return bracketed;
	}
	return port.data != NULL ? consists_of(port, DIGITS) : rl_dsn_has(host, '.') || is_word(host, "localhost");
}

/* Takes the scheme, if there is one, off the text before the '?'. */
static bool parse_scheme(rl_slice *address, rl_endpoint *endpoint, rl_error *error)
{
	static const struct {
		const char *name;
		rl_endpoint_kind kind;
	} schemes[] = {
		{"redis", RL_ENDPOINT_TCP}, {"valkey", RL_ENDPOINT_TCP}, {"tcp", RL_ENDPOINT_TCP}, {"unix", RL_ENDPOINT_UNIX},
		{"rediss", RL_ENDPOINT_TLS}, {"valkeys", RL_ENDPOINT_TLS}, {"tls", RL_ENDPOINT_TLS}, {"ssl", RL_ENDPOINT_TLS},
	};
	rl_slice rest = *address;
	rl_slice scheme = rl_dsn_split(&rest, ':');
	rl_slice path = rest;
	rl_slice authority = rl_dsn_split(&path, '/');
	/* The "//" is optional only where no host follows, because redis:6379 is a host and a port. */
	bool has_scheme = rest.data != NULL && through_last(authority, '@') == authority.length;

	for (size_t i = 0; has_scheme && i < sizeof(schemes) / sizeof(schemes[0]); i++) {
		if (is_word(scheme, schemes[i].name)) {
			endpoint->kind = schemes[i].kind;
			*address = rl_dsn_skip(rest, rl_slice_begins_with(rest, "//") ? 2 : 0);
			return true;
		}
	}
	if (rl_slice_begins_with(*address, "/") && !rl_slice_begins_with(*address, "//")) {
		endpoint->kind = RL_ENDPOINT_UNIX;
		return true;
	}
	return is_bare_host(*address)
		|| rl_dsn_refuse(error,
			"the address must begin with redis://, rediss:// (TLS) or unix:// (a socket), or have the form host:port");
}

/* Whether the path after an empty host is Symfony's redis:///path/to/socket, rather than a database. */
static bool names_socket(rl_slice path)
{
	return path.length > 0 && !consists_of(path, DIGITS "/");
}

static bool parse_location(rl_slice host, rl_slice path, rl_endpoint *endpoint, rl_error *error)
{
	rl_slice database = rl_dsn_skip(path, path.length > 0);

	if (endpoint->kind == RL_ENDPOINT_UNIX && endpoint->host == NULL) {
		return host.length == 0 ? rl_dsn_socket(path, endpoint, error) : rl_dsn_refuse(error,
			"a socket path must begin with '/', as in unix:///run/redis/redis.sock. In a password, write %2F for '/'");
	}
	if (host.length == 0 && endpoint->kind == RL_ENDPOINT_TCP && names_socket(path)) {
		database = rl_dsn_skip(path, through_last(path, '/'));
		if (database.length == 0 || consists_of(database, DIGITS)) {
			path.length -= database.length + 1;
		} else {
			database.length = 0;
		}
		if (!rl_dsn_socket(path, endpoint, error)) {
			return false;
		}
	} else if (endpoint->host == NULL && !rl_dsn_host(host, endpoint, error)) {
		return false;
	}
	return database.length == 0 || rl_dsn_database(database, endpoint, error);
}

/* Without the '/' and ';' at its end. */
static rl_slice without_separators(rl_slice text)
{
	while (text.length > 0 && (text.data[text.length - 1] == '/' || text.data[text.length - 1] == ';')) {
		text.length--;
	}
	return text;
}

/* address is [login@][host][/path], options the text after the '?'. */
static bool parse_parts(rl_slice address, rl_slice options, rl_endpoint *endpoint, rl_error *error)
{
	rl_slice rest = address;
	rl_slice authority = rl_dsn_split(&rest, '/');
	rl_slice path = rl_dsn_skip(address, authority.length);
	/* The last '@': a password with an '@' that was not encoded still means what its owner meant. */
	size_t at = through_last(authority, '@');
	rl_slice host = rl_dsn_skip(authority, at);
	rl_dsn_query query = {.has_host = host.length > 0 || endpoint->kind == RL_ENDPOINT_UNIX || names_socket(path)};
	bool fine;

	if (endpoint->kind != RL_ENDPOINT_UNIX && rl_dsn_has(path, '@')) {
		return rl_dsn_refuse(error,
			"found an '@' after a '/'. Write %2F for '/' in a password, and %40 for '@' in a path");
	}
	/* In the path of a socket they would be part of the name. */
	if (endpoint->kind != RL_ENDPOINT_UNIX && host.length > 0) {
		path = without_separators(path);
		host = path.length == 0 ? without_separators(host) : host;
	}
	fine = rl_dsn_read_query(options, &query, endpoint, error) && parse_location(host, path, endpoint, error)
		&& rl_dsn_options(&query, endpoint, error)
		&& rl_dsn_login(rl_slice_make(authority.data, at == 0 ? 0 : at - 1), &query, endpoint, error);
	rl_dsn_free_query(&query);
	return fine;
}

/* What only makes sense together. */
static bool check_together(const rl_endpoint *endpoint, rl_error *error)
{
	const char *problem = NULL;

	if ((endpoint->cert == NULL) != (endpoint->key == NULL)) {
		problem = "cert and key must be used together";
	} else if (endpoint->sentinel == NULL && (endpoint->sentinel_user != NULL || endpoint->sentinel_password != NULL)) {
		problem = "sentinel_user and sentinel_password require the sentinel option, which names the master";
	} else if (endpoint->sentinel_user != NULL && endpoint->sentinel_password == NULL) {
		problem = "sentinel_user and sentinel_password must both be set to authenticate as a Sentinel user";
	}
	if (problem != NULL) {
		rl_error_set(error, RL_INVALID, "DSN: the options %s", problem);
	}
	return problem == NULL;
}

static void set_defaults(rl_endpoint *endpoint)
{
	const int port = endpoint->sentinel != NULL ? 26379 : 6379;

	endpoint->port = endpoint->port == 0 ? port : endpoint->port;
	for (int i = 0; i < endpoint->seed_count; i++) {
		endpoint->seeds[i]->port = endpoint->seeds[i]->port == 0 ? port : endpoint->seeds[i]->port;
	}
	endpoint->database = endpoint->database < 0 ? 0 : endpoint->database;
	endpoint->replicas = endpoint->replicas < 0 ? 0 : endpoint->replicas;
}

static bool parse_all(rl_slice dsn, rl_endpoint *endpoint, rl_error *error)
{
	rl_slice options = dsn;
	rl_slice address = rl_dsn_split(&options, '?');

	if (rl_dsn_has(dsn, '\0')) {
		return rl_dsn_refuse(error,
			"the address must not contain a NUL byte. If it comes from a file, save that file as UTF-8, not UTF-16");
	}
	if (rl_dsn_has(dsn, '#')) {
		return rl_dsn_refuse(error,
			"a '#' must be written as %23. If it starts a comment, move the comment to its own line");
	}
	if (!parse_scheme(&address, endpoint, error) || !parse_parts(address, options, endpoint, error)
			|| !check_together(endpoint, error)) {
		return rl_dsn_has(dsn, '\n')
			? rl_dsn_refuse(error, "the address contains a line break; write it on one line") : false;
	}
	if (endpoint->kind == RL_ENDPOINT_TLS && !rl_tls_available()) {
		rl_error_set(error, RL_INVALID, "DSN: rediss:// needs TLS, which is not available: %s", rl_tls_library());
		return false;
	}
	set_defaults(endpoint);
	if (!rl_endpoint_complete_seeds(endpoint) || !rl_endpoint_describe(endpoint)) {
		rl_error_set(error, RL_SYSTEM, "out of memory");
		return false;
	}
	return true;
}

static rl_endpoint *parse(const char *dsn, size_t length, bool asks_login, rl_error *error)
{
	rl_endpoint *endpoint = calloc(1, sizeof(*endpoint));

	if (endpoint == NULL) {
		rl_error_set(error, RL_SYSTEM, "out of memory");
		return NULL;
	}
	endpoint->references = 1;
	endpoint->database = endpoint->replicas = -1;
	endpoint->connect_timeout_us = endpoint->timeout_us = -1;
	endpoint->verify_peer = true;
	endpoint->asks_login = asks_login;
	if (!parse_all(rl_dsn_trim(rl_slice_make(dsn, length)), endpoint, error)) {
		rl_endpoint_release(endpoint);
		return NULL;
	}
	return endpoint;
}

rl_endpoint *rl_endpoint_parse(const char *dsn, size_t length, rl_error *error)
{
	return parse(dsn, length, false, error);
}

rl_endpoint *rl_endpoint_parse_asking(const char *dsn, size_t length, rl_error *error)
{
	return parse(dsn, length, true, error);
}
