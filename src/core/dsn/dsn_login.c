/* Reads the credentials of a DSN, from the part before its '@' or from the options that other clients use. */
#include "rl_dsn_private.h"

#include <stdlib.h>

static bool is_empty(const char *text)
{
	return text == NULL || text[0] == '\0';
}

static bool copy(char **to, const char *text, rl_error *error)
{
	size_t size = strlen(text) + 1;

	*to = malloc(size);
	if (*to == NULL) {
		rl_error_set(error, RL_SYSTEM, "out of memory");
		return false;
	}
	memcpy(*to, text, size);
	return true;
}

/* Sets a user or password. If it is given twice, both values must be equal, because clients disagree on which wins. */
static bool merge(char **to, const char *text, rl_error *error)
{
	if (is_empty(text)) {
		return true;
	}
	if (*to == NULL) {
		return copy(to, text, error);
	}
	return strcmp(*to, text) == 0
		|| rl_dsn_refuse(error,
			"the user or password is given twice; specify each only once, as in redis://user:password@host");
}

static bool merge_login(rl_endpoint *endpoint, const char *user, const char *password, rl_error *error)
{
	if (endpoint->password == NULL && password != NULL) {
		endpoint->password_length = strlen(password);
	}
	return merge(&endpoint->password, password, error) && merge(&endpoint->user, user, error);
}

/* Applies the "auth" option, which is either a password or a list of user and password. */
static bool read_auth(char *const *values, rl_endpoint *endpoint, rl_error *error)
{
	const char *user = values[RL_DSN_AUTH_USER], *password = values[RL_DSN_AUTH];

	if (password == NULL) {
		password = values[RL_DSN_AUTH_LIST];
	} else if (user == NULL) {
		user = values[RL_DSN_AUTH_LIST];
	} else if (values[RL_DSN_AUTH_LIST] != NULL) {
		return rl_dsn_refuse_option(error, RL_DSN_AUTH, "is given twice");
	}
	if (endpoint->sentinel == NULL) {
		return merge_login(endpoint, user, password, error);
	}
	/* As in Symfony, "auth" applies to the sentinels, and also to a master that has no login of its own. */
	return merge(&endpoint->sentinel_user, user, error) && merge(&endpoint->sentinel_password, password, error)
		&& (endpoint->user != NULL || endpoint->password != NULL || merge_login(endpoint, user, password, error));
}

bool rl_dsn_login(rl_slice info, const rl_dsn_query *query, rl_endpoint *endpoint, rl_error *error)
{
	rl_slice user = {NULL, 0}, password = info;

	/* A single word is the password, as for redis-cli. If a callback supplies the password, the word is the user. */
	if (endpoint->asks_login || rl_dsn_has(info, ':')) {
		user = rl_dsn_split(&password, ':');
	}
	if ((user.length > 0 && !rl_dsn_decode(user, &endpoint->user, NULL, "user", error))
		|| (password.length > 0
			&& !rl_dsn_decode(password, &endpoint->password, &endpoint->password_length, "password", error))
		|| !merge_login(endpoint, query->values[RL_DSN_USERNAME], query->values[RL_DSN_PASSWORD], error)
		|| !read_auth(query->values, endpoint, error)) {
		return false;
	}
	if (endpoint->asks_login) {
		return (user.length > 0 && password.data == NULL && endpoint->password == NULL)
			|| rl_dsn_refuse(error,
				"when you use a login callback, the DSN must include the user but no password, "
				"as in redis://user@host");
	}
	if (endpoint->user == NULL || endpoint->password != NULL) {
		return true;
	}
	if (strcmp(endpoint->user, "default") != 0) {
		/* A user with "nopass" still has to log in, or the connection would act as the default user. */
		return copy(&endpoint->password, "", error);
	}
	free(endpoint->user);
	endpoint->user = NULL;
	return true;
}
