/* The names of a lock's helper keys, which are in the hash slot of the lock. See docs/internals/keys.md. */
#ifndef RL_HELPER_KEY_H
#define RL_HELPER_KEY_H

#include "../base/rl_buffer.h"

#include <string.h>

#define RL_HELPER_MARK "}:redislock:"

/* The hash tag as the cluster specification has it: between the first '{' and the next '}', if not empty. */
static inline rl_slice rl_hash_tag(rl_slice lock)
{
	const char *open = memchr(lock.data, '{', lock.length);
	size_t rest = open == NULL ? 0 : (size_t) (lock.data + lock.length - open - 1);
	const char *close = open == NULL ? NULL : memchr(open + 1, '}', rest);

	if (close == NULL || close == open + 1) {
		return rl_slice_make(NULL, 0);
	}
	return rl_slice_make(open + 1, (size_t) (close - open - 1));
}

static inline char *rl_key_append(char *to, const char *data, size_t length)
{
	memcpy(to, data, length);
	return to + length;
}

static inline size_t rl_helper_key_length(rl_slice lock, rl_slice tag, rl_slice kind)
{
	return sizeof("{" RL_HELPER_MARK) - 1 + kind.length + lock.length + (tag.data != NULL ? tag.length + 1 : 0);
}

/* Writes one helper key and returns where it ends. tag: rl_hash_tag() of the lock. */
static inline char *rl_helper_key_write(char *to, rl_slice lock, rl_slice tag, rl_slice kind)
{
	const bool tagged = tag.data != NULL;

	to = rl_key_append(to, "{", 1);
	to = tagged ? rl_key_append(to, tag.data, tag.length) : rl_key_append(to, lock.data, lock.length);
	to = rl_key_append(to, RL_HELPER_MARK, sizeof(RL_HELPER_MARK) - 1);
	to = rl_key_append(to, kind.data, kind.length);
	if (tagged) {
		to = rl_key_append(to, ":", 1);
		to = rl_key_append(to, lock.data, lock.length);
	}
	return to;
}

#endif
