/*
 * Releases whose answer nobody waited for, and that came too early or to the wrong server: a slot was moving, or a master
 * was being replaced. They are sent once more, or those locks would stay until their leases end.
 */
#ifndef RL_RETURNED_H
#define RL_RETURNED_H

#include "../net/rl_connection.h"

typedef struct rl_returned rl_returned;

/*
 * Keeps a release that was answered with this error. copy: as rl_command_copy() makes it, and one byte that counts how
 * often it was sent. Most errors are no reason to send it again.
 */
void rl_returned_add(rl_returned **list, rl_endpoint *answered, rl_slice error, rl_slice copy);

/* Keeps a release that could not be sent to this server. */
void rl_returned_keep(rl_returned **list, rl_endpoint *server, const rl_command *command);

/* The server that the first one in the list is for. */
rl_endpoint *rl_returned_server(const rl_returned *list);

/*
 * Writes what the server of this connection can be asked now. That is also what another server of its deployment
 * should have had by now: this one is the master, or says who is. The connection can send.
 */
void rl_returned_send(rl_returned **list, rl_connection *connection, int64_t moment);

void rl_returned_drop(rl_returned **list);

#endif
