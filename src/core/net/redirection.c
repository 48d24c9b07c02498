#include "rl_redirection.h"

#include <stdio.h>
#include <stdlib.h>

bool rl_redirection_read(rl_slice reply, rl_redirection *redirection)
{
	char text[300];
	char *address, *colon;

	redirection->asks = rl_slice_begins_with(reply, "ASK ");
	if ((!redirection->asks && !rl_slice_begins_with(reply, "MOVED ")) || reply.length >= sizeof(text)) {
		return false;
	}
	memcpy(text, reply.data, reply.length);
	text[reply.length] = '\0';
	redirection->slot = (int) strtol(strchr(text, ' ') + 1, &address, 10);
	/* The last colon: an IPv6 address comes without brackets. */
	colon = strrchr(text, ':');
	if (*address != ' ' || colon == NULL || colon < address || redirection->slot < 0) {
		return false;
	}
	*colon = '\0';
	redirection->port = atoi(colon + 1);
	/* Some proxies add them. */
	if (address[1] == '[' && colon[-1] == ']') {
		colon[-1] = '\0';
		address++;
	}
	snprintf(redirection->host, sizeof(redirection->host), "%s", address + 1);
	return redirection->port > 0 && redirection->port <= 65535;
}

rl_endpoint *rl_redirection_endpoint(const rl_redirection *redirection, const rl_endpoint *answered)
{
	bool elsewhere = redirection->host[0] != '\0' && strcmp(redirection->host, "?") != 0;

	return rl_endpoint_at(answered, elsewhere ? redirection->host : rl_endpoint_tcp_host(answered), redirection->port);
}
