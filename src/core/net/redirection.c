#include "rl_redirection.h"

#include <stdio.h>
#include <stdlib.h>

bool rl_redirection_read(rl_slice reply, rl_redirection *redirection)
{
	char text[300];
	char *address;

	redirection->asks = rl_slice_begins_with(reply, "ASK ");
	if ((!redirection->asks && !rl_slice_begins_with(reply, "MOVED ")) || reply.length >= sizeof(text)) {
		return false;
	}
	memcpy(text, reply.data, reply.length);
	text[reply.length] = '\0';
	redirection->slot = (int) strtol(strchr(text, ' ') + 1, &address, 10);
	return *address == ' ' && redirection->slot >= 0 && rl_redirection_read_address(address + 1, redirection);
}

bool rl_redirection_read_address(const char *address, rl_redirection *redirection)
{
	/* The last colon: an IPv6 address comes without brackets, except from some proxies. */
	const char *colon = strrchr(address, ':');
	const int bracket = colon != NULL && address[0] == '[' && colon[-1] == ']';

	if (colon == NULL) {
		return false;
	}
	redirection->port = atoi(colon + 1);
	snprintf(redirection->host, sizeof(redirection->host), "%.*s", (int) (colon - address) - 2 * bracket, address + bracket);
	return redirection->port > 0 && redirection->port <= 65535;
}

rl_endpoint *rl_redirection_endpoint(const rl_redirection *redirection, const rl_endpoint *answered)
{
	bool elsewhere = redirection->host[0] != '\0' && strcmp(redirection->host, "?") != 0;

	return rl_endpoint_at(answered, elsewhere ? redirection->host : rl_endpoint_tcp_host(answered), redirection->port);
}
