/*
 * Copies and frees the credentials that the login callback returns.
 *
 * That callback cannot run during an automatic release, or while an exception leaves synchronized(). These releases
 * therefore reuse a connection even after idle_timeout, and a connection that needed the callback stays open until it
 * is replaced or the request ends. If a gateway has silently dropped that connection, the job's exception arrives one
 * timeout later. With a login callback, up to 64 idle connections stay open.
 */
#include "rl_credential.h"

bool rl_credential_copy(rl_credential *to, const rl_credential *from)
{
	rl_credential copy = {.obtained_at = from->obtained_at};

	if (from->password.length == 0 || from->obtained_at < to->obtained_at) {
		return true;
	}
	if ((from->user.length > 0 && !rl_buffer_append(&copy.user, from->user.data, from->user.length))
		|| !rl_buffer_append(&copy.password, from->password.data, from->password.length)) {
		rl_credential_free(&copy);
		return false;
	}
	rl_credential_free(to);
	*to = copy;
	return true;
}

void rl_credential_free(rl_credential *credential)
{
	rl_wipe(credential->password.data, credential->password.capacity);
	rl_buffer_free(&credential->password);
	rl_buffer_free(&credential->user);
}
