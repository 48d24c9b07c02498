/* "Not here": what a node of a cluster answers when a key lives on another one. Nothing was run. */
#ifndef RL_REDIRECTION_H
#define RL_REDIRECTION_H

#include "rl_endpoint.h"

typedef struct rl_redirection {
	bool asks;        /* ASK: only for this command, which needs ASKING before it. Otherwise MOVED: from now on */
	int slot;
	char host[256];   /* empty: the host that answered; "?": the cluster does not say */
	int port;
} rl_redirection;

/* Reads an error reply. False: it is no redirection. */
bool rl_redirection_read(rl_slice reply, rl_redirection *redirection);

/* Reads only "host:port". */
bool rl_redirection_read_address(const char *address, rl_redirection *redirection);

/* The endpoint that it names. answered: who sent it. NULL: no memory. */
rl_endpoint *rl_redirection_endpoint(const rl_redirection *redirection, const rl_endpoint *answered);

#endif
