#include "store.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char full[] = "OOM command not allowed when used memory > 'maxmemory'.";
static const char wrong_type[] = "WRONGTYPE Operation against a key holding the wrong kind of value";

static store_result nil(void)
{
	return (store_result) {.kind = STORE_NIL};
}

static store_result integer(int64_t number)
{
	return (store_result) {.kind = STORE_INTEGER, .integer = number};
}

static store_result error(const char *text)
{
	return (store_result) {.kind = STORE_ERROR, .text = {text, strlen(text)}};
}

/* The scripts were changed, and the model has to learn something new. */
static void stop(const char *what, store_text about)
{
	fprintf(stderr, "tests/core/sim: the model of Redis does not know %s %.*s\n", what, (int) about.length, about.data);
	abort();
}

static bool is(store_text text, const char *word)
{
	return text.length == strlen(word) && memcmp(text.data, word, text.length) == 0;
}

static int64_t number(store_text text)
{
	int64_t sum = 0;
	bool negative = text.length > 0 && text.data[0] == '-';

	for (size_t i = negative; i < text.length; i++) {
		if (text.data[i] < '0' || text.data[i] > '9') {
			stop("the number", text);
		}
		sum = sum * 10 + (text.data[i] - '0');
	}
	return negative ? -sum : sum;
}

static int64_t time_ms(const store *store)
{
	return store->time_us / 1000;
}

static void remove_key(store *store, store_key *key)
{
	*key = store->keys[--store->key_count];
}

store_key *store_find(store *store, store_text name)
{
	for (int i = 0; i < store->key_count; i++) {
		store_key *key = &store->keys[i];

		if (key->name_length != name.length || memcmp(key->name, name.data, name.length) != 0) {
			continue;
		}
		if (key->expires_ms != 0 && time_ms(store) > key->expires_ms) {
			remove_key(store, key);
			return NULL;
		}
		return key;
	}
	return NULL;
}

void store_drop_expired(store *store)
{
	/* Nobody asks for the list of a waiter that has gone. */
	for (int i = store->key_count; i-- > 0;) {
		if (store->keys[i].expires_ms != 0 && time_ms(store) > store->keys[i].expires_ms) {
			remove_key(store, &store->keys[i]);
		}
	}
}

static store_key *add(store *store, store_text name)
{
	store_key *key;

	store_drop_expired(store);
	key = &store->keys[store->key_count];
	if (store->key_count == STORE_KEYS || name.length > STORE_NAME) {
		stop("a place for the key", name);
	}
	store->key_count++;
	memcpy(key->name, name.data, name.length);
	key->name_length = name.length;
	key->text_length = 0;
	key->item_count = 0;
	key->type = STORE_IS_TEXT;
	key->expires_ms = 0;
	return key;
}

static store_result set(store *store, const store_text *arguments, int count)
{
	static char old[STORE_TEXT];
	store_key *key;
	bool only_new = false, only_old = false, get = false, keep = false;
	int64_t expires = 0;
	store_result result = {.kind = STORE_OK};

	for (int i = 3; i < count; i++) {
		if (is(arguments[i], "NX")) {
			only_new = true;
		} else if (is(arguments[i], "XX")) {
			only_old = true;
		} else if (is(arguments[i], "GET") && !store->redis6) {
			get = true;
		} else if (is(arguments[i], "KEEPTTL")) {
			keep = true;
		} else if (is(arguments[i], "PX") && i + 1 < count) {
			int64_t px = number(arguments[++i]);

			if (px <= 0) {
				return error("ERR invalid expire time in 'set' command");
			}
			expires = time_ms(store) + px;
		} else {
			stop("the option of SET", arguments[i]);
		}
	}
	if (store->full) {
		return error(full);
	}
	key = store_find(store, arguments[1]);
	if (get) {
		if (key != NULL && key->type != STORE_IS_TEXT) {
			return error(wrong_type);
		}
		result = nil();
		if (key != NULL) {
			memcpy(old, key->text, key->text_length);
			result = (store_result) {.kind = STORE_STRING, .text = {old, key->text_length}};
		}
	}
	if (key != NULL ? only_new : only_old) {
		return get ? result : nil();
	}
	if (key == NULL) {
		key = add(store, arguments[1]);
	}
	if (arguments[2].length > STORE_TEXT) {
		stop("a value this long:", arguments[2]);
	}
	key->type = STORE_IS_TEXT;
	memcpy(key->text, arguments[2].data, arguments[2].length);
	key->text_length = arguments[2].length;
	store->dirty = true;
	key->expires_ms = keep ? key->expires_ms : expires;
	return result;
}

static store_result get(store *store, store_text name)
{
	const store_key *key = store_find(store, name);

	if (key == NULL) {
		return nil();
	}
	if (key->type != STORE_IS_TEXT) {
		return error(wrong_type);
	}
	return (store_result) {.kind = STORE_STRING, .text = {key->text, key->text_length}};
}

/* EXISTS, or DEL with `delete`. */
static store_result count_keys(store *store, const store_text *names, int count, bool delete)
{
	int found = 0;

	for (int i = 0; i < count; i++) {
		store_key *key = store_find(store, names[i]);

		found += key != NULL;
		if (key != NULL && delete) {
			store->dirty = true;
			remove_key(store, key);
		}
	}
	return integer(found);
}

static store_result left(store *store, store_text name)
{
	const store_key *key = store_find(store, name);

	if (key == NULL) {
		return integer(-2);
	}
	return integer(key->expires_ms == 0 ? -1 : key->expires_ms - time_ms(store));
}

/* PEXPIRE, PEXPIREAT */
static store_result expire(store *store, const store_text *arguments, int count)
{
	store_key *key = store_find(store, arguments[1]);
	int64_t expires = (is(arguments[0], "PEXPIREAT") ? 0 : time_ms(store)) + number(arguments[2]);

	if (key == NULL) {
		return integer(0);
	}
	if (count == 4) {
		if (!is(arguments[3], "GT") || store->redis6) {
			stop("the option of PEXPIRE", arguments[3]);
		}
		/* Never is later than any time. */
		if (key->expires_ms == 0 || expires <= key->expires_ms) {
			return integer(0);
		}
	}
	store->dirty = true;
	if (expires <= time_ms(store)) {
		remove_key(store, key);
	} else {
		key->expires_ms = expires;
	}
	return integer(1);
}

/* The list or the sorted set. NULL: it is something else. */
static store_key *get_items(store *store, store_text name, store_type type)
{
	store_key *key = store_find(store, name);

	if (key == NULL) {
		key = add(store, name);
		key->type = type;
	}
	return key->type == type ? key : NULL;
}

static void set_item(store_item *item, store_text text, int64_t score)
{
	if (text.length >= STORE_ITEM) {
		stop("an item this long:", text);
	}
	memcpy(item->text, text.data, text.length);
	item->text[text.length] = '\0';
	item->score = score;
}

static void insert_item(store_key *key, int at, store_text text, int64_t score)
{
	if (key->item_count == STORE_ITEMS) {
		stop("a place for the item", text);
	}
	memmove(&key->items[at + 1], &key->items[at], sizeof(key->items[0]) * (size_t) (key->item_count - at));
	set_item(&key->items[at], text, score);
	key->item_count++;
}

static void remove_item(store *store, store_key *key, int at)
{
	store->dirty = true;
	key->item_count--;
	memmove(&key->items[at], &key->items[at + 1], sizeof(key->items[0]) * (size_t) (key->item_count - at));
	if (key->item_count == 0) {
		remove_key(store, key);
	}
}

/* RPUSH; and LPUSH, which is for lists that are empty. */
static store_result push(store *store, const store_text *arguments, int count)
{
	store_key *key = store->full ? NULL : get_items(store, arguments[1], STORE_IS_LIST);

	if (key == NULL) {
		return error(store->full ? full : wrong_type);
	}
	for (int i = 2; i < count; i++) {
		insert_item(key, key->item_count, arguments[i], 0);
	}
	store->dirty = true;
	return integer(key->item_count);
}

/* LTRIM list -1 -1 */
static store_result keep_last(store *store, store_text name)
{
	store_key *key = store_find(store, name);

	if (key != NULL && key->item_count > 1) {
		key->items[0] = key->items[key->item_count - 1];
		key->item_count = 1;
		store->dirty = true;
	}
	return (store_result) {.kind = STORE_OK};
}

bool store_pop(store *store, store_text name, char item[STORE_ITEM])
{
	store_key *key = store_find(store, name);

	if (key == NULL || key->type != STORE_IS_LIST) {
		return false;
	}
	memcpy(item, key->items[0].text, STORE_ITEM);
	remove_item(store, key, 0);
	return true;
}

static store_result pop(store *store, store_text name)
{
	static char item[STORE_ITEM];

	if (!store_pop(store, name, item)) {
		return nil();
	}
	return (store_result) {.kind = STORE_STRING, .text = {item, strlen(item)}};
}

static store_text score_text(int64_t score)
{
	static char text[24];

	return (store_text) {text, (size_t) snprintf(text, sizeof(text), "%lld", (long long) score)};
}

static int64_t rank(const store_key *key, store_text text)
{
	return is(text, "-1") ? key->item_count - 1 : number(text);
}

/* A range of ranks, with or without scores. */
static store_result range(store *store, const store_text *arguments, int count)
{
	static store_text texts[2 * STORE_ITEMS];
	static char scores[STORE_ITEMS][24];
	const store_key *key = store_find(store, arguments[1]);
	const bool with_scores = count == 5 && is(arguments[4], "WITHSCORES");
	store_result result = {.kind = STORE_ARRAY, .texts = texts};

	if (count != 4 && !with_scores) {
		stop("this range of", arguments[1]);
	}
	if (key == NULL) {
		return result;
	}
	for (int64_t i = rank(key, arguments[2]); i < key->item_count && i <= rank(key, arguments[3]); i++) {
		texts[result.integer++] = (store_text) {key->items[i].text, strlen(key->items[i].text)};
		if (with_scores) {
			const store_text score = score_text(key->items[i].score);

			texts[result.integer++] = (store_text) {memcpy(scores[i], score.data, score.length), score.length};
		}
	}
	return result;
}

static int find_item(const store_key *key, store_text text)
{
	for (int i = 0; key != NULL && i < key->item_count; i++) {
		if (is(text, key->items[i].text)) {
			return i;
		}
	}
	return -1;
}

/* Members with the same score are sorted as text. */
static bool sorts_after(const store_item *item, int64_t score, store_text member)
{
	return item->score != score ? item->score > score : strncmp(item->text, member.data, member.length) >= 0;
}

/* ZADD key score member ... */
static store_result add_scored(store *store, const store_text *arguments, int count)
{
	store_key *key = store->full ? NULL : get_items(store, arguments[1], STORE_IS_SORTED);
	int added = 0;

	if (key == NULL) {
		return error(store->full ? full : wrong_type);
	}
	for (int i = 2; i + 1 < count; i += 2) {
		int64_t score = number(arguments[i]);
		int at = find_item(key, arguments[i + 1]);

		store->dirty = store->dirty || at < 0 || score != key->items[at].score;
		if (at >= 0) {
			key->item_count--;
			memmove(&key->items[at], &key->items[at + 1], sizeof(key->items[0]) * (size_t) (key->item_count - at));
		}
		added += at < 0;
		for (at = key->item_count; at > 0 && sorts_after(&key->items[at - 1], score, arguments[i + 1]); at--) {
		}
		insert_item(key, at, arguments[i + 1], score);
	}
	return integer(added);
}

static store_result remove_members(store *store, const store_text *arguments, int count)
{
	int removed = 0;

	for (int i = 2; i < count; i++) {
		store_key *key = store_find(store, arguments[1]);
		int at = find_item(key, arguments[i]);

		if (at >= 0) {
			remove_item(store, key, at);
			removed++;
		}
	}
	return integer(removed);
}

/* ZREMRANGEBYSCORE key -inf (score */
static store_result remove_below(store *store, const store_text *arguments)
{
	int64_t score = number((store_text) {arguments[3].data + 1, arguments[3].length - 1});
	int removed = 0;

	for (;; removed++) {
		store_key *key = store_find(store, arguments[1]);

		if (key == NULL || key->items[0].score >= score) {
			return integer(removed);
		}
		remove_item(store, key, 0);
	}
}

static store_result increment(store *store, store_text name)
{
	store_key *key = store_find(store, name);
	int64_t sum = key == NULL ? 1 : number((store_text) {key->text, key->text_length}) + 1;
	store_text set_it[4] = {{"SET", 3}, name, score_text(sum), {"KEEPTTL", 7}};
	store_result result = set(store, set_it, 4);

	return result.kind == STORE_ERROR ? result : integer(sum);
}

static store_result info(const store *store)
{
	static char text[96];
	const int length = snprintf(text, sizeof(text), "# Server\r\nrun_id:%.40s\r\ntcp_port:6379\r\n", store->run_id);

	return (store_result) {.kind = STORE_STRING, .text = {text, (size_t) length}};
}

void store_copy(store *to, const store *from)
{
	memcpy(to->keys, from->keys, sizeof(from->keys[0]) * (size_t) from->key_count);
	to->key_count = from->key_count;
}

void store_move(store *to, store *from, store_key *key)
{
	store_drop_expired(to);
	if (to->key_count == STORE_KEYS) {
		stop("a place for the key", (store_text) {key->name, key->name_length});
	}
	to->keys[to->key_count++] = *key;
	remove_key(from, key);
}

static bool writes(store_text name)
{
	static const char *const readers[] = {
		"GET", "TIME", "PTTL", "PEXPIRETIME", "EXISTS", "LLEN", "LRANGE", "ZCARD", "ZRANGE", "ZSCORE", "INFO"
	};

	for (size_t i = 0; i < sizeof(readers) / sizeof(readers[0]); i++) {
		if (is(name, readers[i])) {
			return false;
		}
	}
	return true;
}

store_result store_run(store *store, const store_text *arguments, int count)
{
	store_text name = arguments[0];

	if (store->read_only && writes(name)) {
		return error("READONLY You can't write against a read only replica.");
	}
	if (is(name, "SET") && count >= 3) {
		return set(store, arguments, count);
	}
	if (is(name, "GET") && count == 2) {
		return get(store, arguments[1]);
	}
	if (is(name, "TIME") && count == 1) {
		return (store_result) {.kind = STORE_TIME, .integer = store->time_us};
	}
	if (is(name, "INFO") && count == 2) {
		return info(store);
	}
	if (is(name, "PEXPIRETIME") && count == 2) {
		store_result result = left(store, arguments[1]);

		return result.integer < 0 ? result : integer(time_ms(store) + result.integer);
	}
	if (is(name, "PTTL") && count == 2) {
		return left(store, arguments[1]);
	}
	if ((is(name, "EXISTS") || is(name, "DEL")) && count >= 2) {
		return count_keys(store, arguments + 1, count - 1, is(name, "DEL"));
	}
	if ((is(name, "PEXPIRE") || is(name, "PEXPIREAT")) && (count == 3 || count == 4)) {
		return expire(store, arguments, count);
	}
	if ((is(name, "RPUSH") || is(name, "LPUSH")) && count >= 3) {
		return push(store, arguments, count);
	}
	if ((is(name, "LLEN") || is(name, "ZCARD")) && count == 2) {
		const store_key *key = store_find(store, arguments[1]);

		return key != NULL && key->type != (is(name, "LLEN") ? STORE_IS_LIST : STORE_IS_SORTED) ? error(wrong_type)
			: integer(key == NULL ? 0 : key->item_count);
	}
	if (is(name, "LPOP") && count == 2) {
		return pop(store, arguments[1]);
	}
	if ((is(name, "LRANGE") || is(name, "ZRANGE")) && count >= 4) {
		return range(store, arguments, count);
	}
	if (is(name, "ZADD") && count >= 4) {
		return add_scored(store, arguments, count);
	}
	if (is(name, "ZREM") && count >= 3) {
		return remove_members(store, arguments, count);
	}
	if (is(name, "ZREMRANGEBYSCORE") && count == 4 && is(arguments[2], "-inf") && arguments[3].data[0] == '(') {
		return remove_below(store, arguments);
	}
	if (is(name, "ZSCORE") && count == 3) {
		const store_key *key = store_find(store, arguments[1]);
		int at = find_item(key, arguments[2]);

		return at < 0 ? nil() : (store_result) {.kind = STORE_STRING, .text = score_text(key->items[at].score)};
	}
	if (is(name, "INCR") && count == 2) {
		return increment(store, arguments[1]);
	}
	if (is(name, "LTRIM") && count == 4 && is(arguments[2], "-1") && is(arguments[3], "-1")) {
		return keep_last(store, arguments[1]);
	}
	stop("the command", name);
	return nil();
}
