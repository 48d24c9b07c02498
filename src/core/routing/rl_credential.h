/* A user and password that the application's login callable has returned. */
#ifndef RL_CREDENTIAL_H
#define RL_CREDENTIAL_H

#include "../base/rl_buffer.h"

#include <stdint.h>

/* A zeroed structure means that there is no credential. */
typedef struct rl_credential {
	rl_buffer user; /* empty: the user of the DSN */
	rl_buffer password;
	int64_t obtained_at;
} rl_credential;

/* Replaces `to`, unless it is newer or `from` is empty. Without memory, it returns false and leaves `to` unchanged. */
bool rl_credential_copy(rl_credential *to, const rl_credential *from);

/* Wipes the password, and frees both buffers. */
void rl_credential_free(rl_credential *credential);

#endif
