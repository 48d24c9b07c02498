/* The commands that are pipelined ahead of a script on a cluster and behind sentinels. They cost no round trip. */
#ifndef RL_PRELUDE_H
#define RL_PRELUDE_H

#include "rl_call.h"

typedef enum rl_prelude_command {
	RL_PRELUDE_ASKING,
	RL_PRELUDE_SLOTS,
	RL_PRELUDE_ROLE,
	/*
	 * A release by token and a forced release do not say which acquisition they end. Fence and holder do, so that a new
	 * master can get the same release without harm to a later holder.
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

/* Sends what is due ahead of the command. checks_role: also if the connection has checked it when it was opened. */
void rl_prelude_send(rl_prelude *prelude, rl_call *call, rl_connection *connection, const rl_command *command,
	bool checks_role, int64_t moment);

/* Reads the reply to its command number i. False: the script ran on the wrong server; call->error says why. */
bool rl_prelude_read(rl_prelude *prelude, rl_call *call, int i, const rl_reply *reply);

/* If the answered command was a release, remembers it for the next master. freed: it found the lock and freed it. */
void rl_prelude_note_release(const rl_prelude *prelude, const rl_call *call, const rl_command *command, bool freed,
	int64_t moment);

#endif
