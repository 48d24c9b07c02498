/* The parts of a DSN that stand in several places: text, numbers, a host. */
#include "rl_dsn_private.h"

#include "../net/rl_socket.h"

#include <stdlib.h>

typedef enum part_status { PART_OK, PART_BAD, PART_NO_MEMORY } part_status;

bool rl_dsn_refuse(rl_error *error, const char *problem)
{
	rl_error_set(error, RL_INVALID, "DSN: %s", problem);
	return false;
}

bool rl_dsn_refuse_option(rl_error *error, rl_dsn_option option, const char *problem)
{
	rl_slice name = rl_dsn_option_name(option);

	rl_error_set(error, RL_INVALID, "DSN: the option %.*s %s", (int) name.length, name.data, problem);
	return false;
}

static int hex_digit(char c)
{
	if (c >= '0' && c <= '9') {
		return c - '0';
	}
	c |= 0x20;
	return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

/* It may be the beginning of a password. */
static part_status refuse(char *decoded, size_t length)
{
	rl_wipe(decoded, length);
	free(decoded);
	return PART_BAD;
}

/*
 * Percent-decodes a part into new, terminated memory. length may be NULL: then a NUL byte in the part is bad, because
 * everything after it would be ignored by the system.
 */
static part_status decode(rl_slice part, char **decoded, size_t *length)
{
	char *to = malloc(part.length + 1);
	size_t used = 0;

	if (to == NULL) {
		return PART_NO_MEMORY;
	}
	for (size_t i = 0; i < part.length; i++) {
		char c = part.data[i];

		if (c == '%') {
			int high = i + 2 < part.length ? hex_digit(part.data[i + 1]) : -1;
			int low = i + 2 < part.length ? hex_digit(part.data[i + 2]) : -1;

			if (high < 0 || low < 0) {
				return refuse(to, used);
			}
			c = (char) (high * 16 + low);
			i += 2;
		}
		if (c == '\0' && length == NULL) {
			return refuse(to, used);
		}
		to[used++] = c;
	}
	to[used] = '\0';
	if (length != NULL) {
		*length = used;
	}
	*decoded = to;
	return PART_OK;
}

bool rl_dsn_decode(rl_slice part, char **decoded, size_t *length, const char *what, rl_error *error)
{
	switch (decode(part, decoded, length)) {
		case PART_OK:
			return true;
		case PART_NO_MEMORY:
			rl_error_set(error, RL_SYSTEM, "out of memory");
			return false;
		default:
			rl_error_set(error, RL_INVALID,
				"DSN: the %s is not percent-encoded correctly: '%%' must be followed by two hexadecimal digits%s",
				what, length == NULL ? ", and %00 (a NUL byte) is not allowed" : "");
			return false;
	}
}

bool rl_dsn_integer(rl_slice text, int minimum, int maximum, int *number)
{
	int64_t sum = 0;

	if (text.length == 0 || text.length > 10) {
		return false;
	}
	for (size_t i = 0; i < text.length; i++) {
		if (text.data[i] < '0' || text.data[i] > '9') {
			return false;
		}
		sum = sum * 10 + (text.data[i] - '0');
	}
	*number = (int) sum;
	return sum >= minimum && sum <= maximum;
}

bool rl_dsn_database(rl_slice text, rl_endpoint *endpoint, rl_error *error)
{
	const int earlier = endpoint->database;

	if (!rl_dsn_integer(text, 0, 2147483647, &endpoint->database)) {
		return rl_dsn_refuse(error, "the database must be a whole number of 0 or more, as in redis://host/0");
	}
	return earlier < 0 || earlier == endpoint->database
		|| rl_dsn_refuse(error,
			"the database is given twice, with different numbers; specify it only once, as in redis://host/0");
}

bool rl_dsn_socket(rl_slice path, rl_endpoint *endpoint, rl_error *error)
{
	endpoint->kind = RL_ENDPOINT_UNIX;
	if (!rl_dsn_decode(path, &endpoint->host, NULL, "path", error)) {
		return false;
	}
	if (endpoint->host[0] != '/' || endpoint->host[1] == '\0') {
		rl_error_set(error, RL_INVALID, "DSN: a socket path must begin with '/', as in unix:///run/redis/redis.sock");
		return false;
	}
	if (strlen(endpoint->host) > rl_socket_path_max()) {
		rl_error_set(error, RL_INVALID, "DSN: a socket path must be at most %zu bytes long",
			rl_socket_path_max());
		return false;
	}
	return true;
}

bool rl_dsn_host(rl_slice text, rl_endpoint *endpoint, rl_error *error)
{
	const char *port = NULL;
	rl_slice host = text;

	if (text.length > 0 && text.data[0] == '[') {
		const char *end = memchr(text.data, ']', text.length);
		const char *after = end == NULL ? NULL : end + 1;

		if (end == NULL || (after != text.data + text.length && *after != ':')) {
			rl_error_set(error, RL_INVALID, "DSN: an IPv6 address must be written in brackets, as in [::1]:6379");
			return false;
		}
		host = rl_slice_make(text.data + 1, (size_t) (end - text.data - 1));
		port = after == text.data + text.length ? NULL : after;
		if (memchr(host.data, ':', host.length) == NULL) {
			rl_error_set(error, RL_INVALID, "DSN: a host in brackets must be an IPv6 address");
			return false;
		}
	} else {
		port = memchr(text.data, ':', text.length);
		if (port != NULL) {
			host.length = (size_t) (port - text.data);
			if (memchr(port + 1, ':', text.length - host.length - 1) != NULL) {
				rl_error_set(error, RL_INVALID, "DSN: an IPv6 address must be written in brackets, as in [::1]:6379");
				return false;
			}
		}
	}
	if (host.length == 0 || host.length > 255) {
		rl_error_set(error, RL_INVALID, "DSN: the host must be 1 to 255 characters long, as in redis://host:port");
		return false;
	}
	if (port != NULL) {
		rl_slice digits = rl_slice_make(port + 1, (size_t) (text.data + text.length - port - 1));

		if (!rl_dsn_integer(digits, 1, 65535, &endpoint->port)) {
			rl_error_set(error, RL_INVALID, "DSN: the port must be a whole number from 1 to 65535");
			return false;
		}
	}
	if (!rl_dsn_decode(host, &endpoint->host, NULL, "host", error)) {
		return false;
	}
	for (const char *c = endpoint->host; *c != '\0'; c++) {
		if ((unsigned char) *c <= ' ' || *c == 0x7f || *c == ',') {
			rl_error_set(error, RL_INVALID, "DSN: the host must not contain spaces, commas or control characters");
			return false;
		}
	}
	return true;
}
