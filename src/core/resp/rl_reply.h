/*
 * One reply of the server in bounded memory: a scalar, a short flat array of scalars, which is all that our scripts ever
 * answer, or a table. Anything larger is refused while it arrives.
 */
#ifndef RL_REPLY_H
#define RL_REPLY_H

#include "../base/rl_buffer.h"

#include <stdint.h>

enum {
	RL_REPLY_ELEMENTS = 8,
	/* Of a table: a cluster has that many slots. */
	RL_REPLY_ROWS = 16384,
	/* Text of all strings of one reply together, and bytes on the wire for one reply. */
	RL_REPLY_MAX_BYTES = 4 * 1024 * 1024,
	/* On the wire a table may be larger. The lines that exceed RL_REPLY_MAX_BYTES are read and dropped. */
	RL_REPLY_MAX_TABLE_BYTES = 256 * 1024 * 1024
};

typedef enum rl_reply_type {
	RL_REPLY_NIL,
	RL_REPLY_STRING,
	RL_REPLY_STATUS,
	RL_REPLY_ERROR,
	RL_REPLY_INTEGER,
	RL_REPLY_ARRAY,
	/*
	 * A longer or deeper array, such as CLUSTER SLOTS answers. Its text has a line for each value in it: "*2" an array
	 * of two, ":7" a number, "$text" a text or, empty, none. A line break in a text becomes a blank.
	 */
	RL_REPLY_TABLE
} rl_reply_type;

typedef struct rl_value {
	rl_reply_type type;
	int64_t integer;
	size_t offset;   /* where its text begins in rl_reply.text */
	size_t length;
} rl_value;

/* Filled anew for each reply; its memory is kept from one to the next. */
typedef struct rl_reply {
	rl_reply_type type;
	rl_value root;
	rl_value elements[RL_REPLY_ELEMENTS];
	int element_count;
	bool truncated;  /* a table whose last lines were dropped */
	rl_buffer text;
} rl_reply;

typedef struct rl_reply_reader rl_reply_reader;

typedef enum rl_reply_result {
	RL_REPLY_COMPLETE,
	RL_REPLY_INCOMPLETE,   /* more bytes are needed */
	RL_REPLY_REFUSED       /* not a reply we could have asked for; the stream is unusable from here on */
} rl_reply_result;

/* NULL: no memory. */
rl_reply_reader *rl_reply_reader_new(void);
void rl_reply_reader_free(rl_reply_reader *reader);

/* Between two replies: accept any shape, up to 64 MiB. Only rl_reply_next_value() can read such a reply. */
void rl_reply_reader_allow_any(rl_reply_reader *reader, bool allow);

/* Iterates depth first, from *position = 0. The integer of an array is its number of elements. */
rl_value rl_reply_next_value(const rl_reply *reply, size_t *position);

/* Gives bytes from the server to the reader. False: no memory or too many bytes without a complete reply. */
bool rl_reply_reader_feed(rl_reply_reader *reader, const char *data, size_t length);

/* Takes the next reply. It stays valid until the next call. */
rl_reply_result rl_reply_reader_next(rl_reply_reader *reader, const rl_reply **reply);

/* The reply that was taken last stays valid until the next one is kept. Returns where it is from now on. */
const rl_reply *rl_reply_reader_keep(rl_reply_reader *reader);

/* True if bytes are left that no reply was made of. */
bool rl_reply_reader_has_bytes(const rl_reply_reader *reader);

/* True while a table has arrived only in part. */
bool rl_reply_reader_is_in_table(const rl_reply_reader *reader);

/* Whether this is the answer of a replica to HELLO. */
bool rl_reply_says_replica(const rl_reply *reply);

/* The text of a string, status or error. */
static inline rl_slice rl_reply_text(const rl_reply *reply, const rl_value *value)
{
	/* A reply without any text has no buffer, and C allows no sum with NULL. */
	return value->length == 0 ? rl_slice_text("") : rl_slice_make(reply->text.data + value->offset, value->length);
}

/* In the place of an element: the reply itself, which is no array. */
enum { RL_REPLY_ROOT = -1 };

/*
 * Element i, or RL_REPLY_ROOT, as a whole number, whether it came as an integer or as decimal text.
 * False if there is no such element or it is not a whole number within [minimum, maximum].
 */
bool rl_reply_number(const rl_reply *reply, int i, int64_t minimum, int64_t maximum, int64_t *number);

#endif
