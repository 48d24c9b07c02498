/*
 * What one Redis server keeps, and the few commands that the scripts of redislock use on it, as Redis 6 or 7 does.
 * Sources: https://redis.io/docs/latest/commands/ and, for what is not said there, db.c, expire.c and t_string.c of
 * Redis 7.0: a key is there up to and including the millisecond at which it expires.
 */
#ifndef STORE_H
#define STORE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
	STORE_KEYS = 96,                   /* each ticket can have a list */
	STORE_NAME = 80,
	STORE_TEXT = 16 * (32 + 18) + 1,   /* what attach.lua remembers */
	STORE_ITEMS = 100,
	STORE_ITEM = 40,
	STORE_ARGUMENTS = 200
};

typedef struct store_text {
	const char *data;
	size_t length;
} store_text;

typedef enum store_type {
	STORE_IS_TEXT,
	STORE_IS_LIST,
	STORE_IS_SORTED     /* set */
} store_type;

/* Of a list or a sorted set. */
typedef struct store_item {
	char text[STORE_ITEM];                 /* terminated */
	int64_t score;
} store_item;

typedef struct store_key {
	char name[STORE_NAME];
	size_t name_length;
	store_type type;
	union {
		char text[STORE_TEXT];
		store_item items[STORE_ITEMS];
	};
	size_t text_length;
	int item_count;
	int64_t expires_ms;                    /* 0: never */
} store_key;

typedef struct store {
	store_key keys[STORE_KEYS];
	int key_count;
	int64_t time_us;    /* the server's clock: set before every command, and standing still during a script */
	const char *run_id; /* the server's: set before every script */
	bool full;          /* commands that need memory fail */
	bool read_only;     /* commands that write fail */
	bool redis6;        /* it has only the options of Redis 6.0 */
	bool dirty;         /* a command has changed something: only such commands are replicated */
} store;

typedef enum store_kind {
	STORE_NIL,
	STORE_OK,
	STORE_INTEGER,
	STORE_STRING,
	STORE_TIME,         /* of TIME: `integer` is in microseconds */
	STORE_ARRAY,        /* `texts`, `integer` of them */
	STORE_ERROR         /* `text` says which */
} store_kind;

typedef struct store_result {
	store_kind kind;
	int64_t integer;
	store_text text;    /* valid until the next command, as `texts` */
	const store_text *texts;
} store_result;

/* Runs a command; arguments[0] is its name. */
store_result store_run(store *store, const store_text *arguments, int count);

/* The key, NULL: there is none, or it is over. */
store_key *store_find(store *store, store_text name);

void store_drop_expired(store *store);

/* Replaces the keys of one server with those of another. */
void store_copy(store *to, const store *from);

/* Moves a key to another server, which does not have it. */
void store_move(store *to, store *from, store_key *key);

/* Takes the first item off a list, into `item`. False: there is none. */
bool store_pop(store *store, store_text name, char item[STORE_ITEM]);

static inline bool store_same(store_text a, store_text b)
{
	return a.length == b.length && __builtin_memcmp(a.data, b.data, a.length) == 0;
}

static inline store_text store_text_of(const store_key *key)
{
	return (store_text) {key->text, key->text_length};
}

static inline bool store_begins_with(const store_key *key, const char *text)
{
	return key->text_length >= __builtin_strlen(text) && __builtin_memcmp(key->text, text, __builtin_strlen(text)) == 0;
}

/* Whether both have the same text and expiry, or both are NULL. */
static inline bool store_is_equal(const store_key *a, const store_key *b)
{
	return a == NULL || b == NULL ? a == b
		: a->expires_ms == b->expires_ms && store_same(store_text_of(a), store_text_of(b));
}

#endif
