/* Parses the text of a DSN into an endpoint. */
#ifndef RL_DSN_H
#define RL_DSN_H

#include "../net/rl_endpoint.h"

/*
 * Parses a DSN. The caller gives the result back with rl_endpoint_release().
 * NULL: error says what is wrong and what is allowed (RL_INVALID, RL_SYSTEM), without any part of the user info.
 */
rl_endpoint *rl_endpoint_parse(const char *dsn, size_t length, rl_error *error);

/* The same for a DSN such as redis://user@host, whose password the login callback supplies for each connection. */
rl_endpoint *rl_endpoint_parse_asking(const char *dsn, size_t length, rl_error *error);

/* The text inside the quotes that enclose a DSN or a list of them; without such quotes, the text as it is. */
rl_slice rl_dsn_unquote(rl_slice text);

#endif
