/* The options of a DSN: what is behind its '?'. */
#include "rl_dsn_private.h"

#include <stdlib.h>

/* Seconds with at most six decimals, by hand: strtod follows the locale. */
static bool parse_seconds(const char *text, int64_t *microseconds)
{
	int64_t whole = 0, fraction = 0, unit = 100000;
	const char *at = text;

	for (; *at >= '0' && *at <= '9' && whole < 100000; at++) {
		whole = whole * 10 + (*at - '0');
	}
	if (at == text) {
		return false;
	}
	if (*at == '.') {
		const char *first = ++at;

		for (; *at >= '0' && *at <= '9'; at++) {
			fraction += (*at - '0') * unit;
			unit /= 10;
		}
		if (at == first) {
			return false;
		}
	}
	*microseconds = whole * 1000000 + fraction;
	return *at == '\0' && *microseconds >= 1000 && *microseconds <= (int64_t) (RL_ENDPOINT_MAX_TIMEOUT * 1000000);
}

static bool set_timeout(const char *name, const char *value, int64_t *to, rl_error *error)
{
	if (*to >= 0) {
		rl_error_set(error, RL_INVALID, "DSN: the option %s is given twice", name);
		return false;
	}
	if (!parse_seconds(value, to)) {
		rl_error_set(error, RL_INVALID, "DSN: the option %s must be a number of seconds from 0.001 to 3600", name);
		return false;
	}
	return true;
}

/* Takes over value. */
static bool set_text(const char *name, char **value, char **to, rl_error *error)
{
	if (*to != NULL) {
		rl_error_set(error, RL_INVALID, "DSN: the option %s is given twice", name);
		return false;
	}
	if ((*value)[0] == '\0') {
		rl_error_set(error, RL_INVALID, "DSN: the option %s is empty", name);
		return false;
	}
	*to = *value;
	*value = NULL;
	return true;
}

/* Another node of the cluster, or another sentinel. The rest of the endpoint comes from the one that is parsed. */
static bool add_seed(rl_endpoint *endpoint, const char *value, rl_error *error)
{
	rl_endpoint **seeds = realloc(endpoint->seeds, (size_t) (endpoint->seed_count + 1) * sizeof(*seeds));
	rl_endpoint *seed = calloc(1, sizeof(*seed));

	if (seeds != NULL) {
		endpoint->seeds = seeds;
	}
	if (seeds == NULL || seed == NULL) {
		free(seed);
		rl_error_set(error, RL_SYSTEM, "out of memory");
		return false;
	}
	seed->references = 1;
	seeds[endpoint->seed_count++] = seed;
	if (strchr(value, ',') != NULL || strstr(value, "://") != NULL) {
		rl_error_set(error, RL_INVALID, "DSN: the option seed is one host, or host:port; for each further one it is given again");
		return false;
	}
	return rl_dsn_host(rl_slice_text(value), seed, error);
}

static bool set_replicas(rl_endpoint *endpoint, const char *value, rl_error *error)
{
	if (endpoint->replicas >= 0) {
		rl_error_set(error, RL_INVALID, "DSN: the option replicas is given twice");
		return false;
	}
	if (!rl_dsn_integer(rl_slice_text(value), 0, 100, &endpoint->replicas)) {
		rl_error_set(error, RL_INVALID, "DSN: the option replicas must be a whole number from 0 to 100");
		return false;
	}
	return true;
}

static bool set_verify_peer(rl_endpoint *endpoint, const char *value, bool *given, rl_error *error)
{
	bool on = strcmp(value, "1") == 0 || strcmp(value, "true") == 0;

	if (*given) {
		rl_error_set(error, RL_INVALID, "DSN: the option verify_peer is given twice");
		return false;
	}
	if (!on && strcmp(value, "0") != 0 && strcmp(value, "false") != 0) {
		rl_error_set(error, RL_INVALID, "DSN: the option verify_peer must be 0 or 1");
		return false;
	}
	*given = true;
	endpoint->verify_peer = on;
	return true;
}

static bool refuse_option(const rl_endpoint *endpoint, rl_slice name, rl_error *error)
{
	const char *deployment = ", seed, sentinel, sentinel_user, sentinel_password";
	const char *tls = ", cafile, capath, cert, key, peer_name, verify_peer";

	rl_error_set(error, RL_INVALID, "DSN: unknown option \"%.*s\"; allowed are db, connect_timeout, timeout, replicas%s%s%s",
		name.length > 32 ? 32 : (int) name.length, name.data, endpoint->kind == RL_ENDPOINT_UNIX ? "" : deployment,
		endpoint->kind == RL_ENDPOINT_TLS ? "" : ", and with rediss://", tls + (endpoint->kind == RL_ENDPOINT_TLS ? 0 : 1));
	return false;
}

static bool set_option(rl_endpoint *endpoint, rl_slice name, char **value, bool *verify_given, rl_error *error)
{
	const struct {
		const char *name;
		char **to;
		bool tls;
	} texts[] = {
		{"sentinel", &endpoint->sentinel, false},
		{"sentinel_user", &endpoint->sentinel_user, false},
		{"sentinel_password", &endpoint->sentinel_password, false},
		{"cafile", &endpoint->cafile, true},
		{"capath", &endpoint->capath, true},
		{"cert", &endpoint->cert, true},
		{"key", &endpoint->key, true},
		{"peer_name", &endpoint->peer_name, true},
	};

	if (rl_slice_equal(name, rl_slice_text("db"))) {
		return rl_dsn_database(rl_slice_text(*value), endpoint, error);
	}
	if (rl_slice_equal(name, rl_slice_text("connect_timeout"))) {
		return set_timeout("connect_timeout", *value, &endpoint->connect_timeout_us, error);
	}
	if (rl_slice_equal(name, rl_slice_text("timeout"))) {
		return set_timeout("timeout", *value, &endpoint->timeout_us, error);
	}
	if (rl_slice_equal(name, rl_slice_text("replicas"))) {
		return set_replicas(endpoint, *value, error);
	}
	if (endpoint->kind != RL_ENDPOINT_UNIX && rl_slice_equal(name, rl_slice_text("seed"))) {
		return add_seed(endpoint, *value, error);
	}
	if (endpoint->kind == RL_ENDPOINT_TLS && rl_slice_equal(name, rl_slice_text("verify_peer"))) {
		return set_verify_peer(endpoint, *value, verify_given, error);
	}
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		if (rl_slice_equal(name, rl_slice_text(texts[i].name)) && endpoint->kind != RL_ENDPOINT_UNIX
				&& (endpoint->kind == RL_ENDPOINT_TLS || !texts[i].tls)) {
			return set_text(texts[i].name, value, texts[i].to, error);
		}
	}
	return refuse_option(endpoint, name, error);
}

/* What only makes sense together. */
static bool check_together(const rl_endpoint *endpoint, rl_error *error)
{
	const char *problem = NULL;

	if ((endpoint->cert == NULL) != (endpoint->key == NULL)) {
		problem = "cert and key belong together";
	} else if (endpoint->sentinel == NULL && (endpoint->sentinel_user != NULL || endpoint->sentinel_password != NULL)) {
		problem = "sentinel_user and sentinel_password need sentinel, the name of the master";
	} else if (endpoint->sentinel_user != NULL && endpoint->sentinel_password == NULL) {
		problem = "sentinel_user needs sentinel_password";
	}
	if (problem != NULL) {
		rl_error_set(error, RL_INVALID, "DSN: the options %s", problem);
	}
	return problem == NULL;
}

bool rl_dsn_options(rl_slice query, rl_endpoint *endpoint, rl_error *error)
{
	bool verify_given = false;

	while (query.length > 0) {
		const char *end = memchr(query.data, '&', query.length);
		size_t length = end == NULL ? query.length : (size_t) (end - query.data);
		const char *equals = memchr(query.data, '=', length);
		char *value = NULL;
		size_t name_length;
		bool fine;

		if (equals == NULL) {
			rl_error_set(error, RL_INVALID, "DSN: an option is written name=value");
			return false;
		}
		name_length = (size_t) (equals - query.data);
		if (!rl_dsn_decode(rl_slice_make(equals + 1, length - name_length - 1), &value, NULL, "value of an option", error)) {
			return false;
		}
		fine = set_option(endpoint, rl_slice_make(query.data, name_length), &value, &verify_given, error);
		free(value);
		if (!fine) {
			return false;
		}
		query.data += end == NULL ? length : length + 1;
		query.length -= end == NULL ? length : length + 1;
	}
	return check_together(endpoint, error);
}
