/*
 * Only for tls.c (one connection), tls_settings.c (certificates and keys), tls_names.c (the names in a certificate),
 * and tls_library.c (where OpenSSL is).
 */
#ifndef RL_TLS_PRIVATE_H
#define RL_TLS_PRIVATE_H

#include "rl_tls.h"

#include <openssl/ssl.h>

/* Finds OpenSSL, which must be done before it is used. False: there is none. Only a portable build has to look. */
#ifdef REDISLOCK_LOADS_OPENSSL
bool rl_tls_load(void);
#else
static inline bool rl_tls_load(void)
{
	return true;
}
#endif

/*
 * The settings of OpenSSL for an endpoint, with its certificates and keys. A process reads the files once, and again
 * when one of them has changed. The caller gives the result back with SSL_CTX_free(). NULL: problem says why, and
 * names the file.
 */
SSL_CTX *rl_tls_settings_get(const rl_endpoint *endpoint, char *problem);

/*
 * Keeps a session that this server has given us, for the next connection with the same settings, address and peer_name.
 * True: the caller's reference was taken over.
 */
bool rl_tls_session_keep(const SSL_CTX *settings, const rl_endpoint *endpoint, SSL_SESSION *session);

/* The server has ended a connection that named a session, so none is kept for it until then, by rl_clock_now(). */
void rl_tls_session_refuse(const SSL_CTX *settings, const rl_endpoint *endpoint, int64_t until);

/* A session for a connection to this server. The caller frees it. NULL: there is none. */
SSL_SESSION *rl_tls_session_take(const SSL_CTX *settings, const rl_endpoint *endpoint);

/*
 * Whether PHP's streams would find this name or IP address in the certificate. They ignore a dot at the end of a host,
 * but not at the end of a peer_name.
 */
bool rl_tls_has_name(X509 *certificate, const char *name, bool is_host);

/*
 * Writes a message to problem: what failed, its value if it has one, and the reason that OpenSSL gives, or
 * `otherwise`. It also clears OpenSSL's error queue, which other users of OpenSSL in this thread would read.
 */
void rl_tls_note_problem(char *problem, const char *what, const char *value, const char *otherwise);

#endif
