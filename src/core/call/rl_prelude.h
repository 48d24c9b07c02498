/* The commands that are pipelined ahead of a script on a cluster and behind sentinels. They cost no round trip. */
#ifndef RL_PRELUDE_H
#define RL_PRELUDE_H

#include "rl_call.h"

typedef enum rl_prelude_command {
	RL_PRELUDE_ASKING,
	RL_PRELUDE_SLOTS,
	RL_PRELUDE_ROLE,
	/*
	 * These two read the lock's fencing token and holder. A release by owner token and a forced release do not say
	 * which acquisition they end. With these values, the release can be repeated on a new master without harming a
	 * later holder.
	 */
	RL_PRELUDE_FENCE,
	RL_PRELUDE_HOLDER,
	RL_PRELUDE_COMMANDS
} rl_prelude_command;

enum {
	RL_PRELUDE_HOLDER_SIZE = 1024
};

typedef struct rl_prelude {
	rl_connection *connection;
	int count;
	rl_prelude_command commands[RL_PRELUDE_COMMANDS];
	int64_t fence;        /* 0: unknown */
	size_t holder_length; /* 0: unknown */
	char holder[RL_PRELUDE_HOLDER_SIZE];
} rl_prelude;

/*
 * Sends the commands that have to precede this one. With checks_role, it also asks for the server's role on a reused
 * connection. A new connection has just checked that itself.
 */
void rl_prelude_send(rl_prelude *prelude, rl_call *call, rl_connection *connection, const rl_command *command,
	bool checks_role, int64_t moment);

/* Reads the reply to command i of the prelude. Returns false if this is the wrong server; call->error says why. */
bool rl_prelude_read(rl_prelude *prelude, rl_call *call, int i, const rl_reply *reply);

/* If the answered command was a release, remembers it for the next master. `freed` says that it freed the lock. */
void rl_prelude_note_release(const rl_prelude *prelude, const rl_call *call, const rl_command *command, bool freed,
	int64_t moment);

#endif
