#include "rl_reply.h"

#include <hiredis/read.h>
/* hiredis/read.h of 0.14 has no version; the version is in hiredis.h. */
#include <hiredis/hiredis.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct rl_reply_reader {
	redisReader *parser;
	rl_reply reply;
	rl_reply kept;
	size_t fed_since_reply;
};

#if HIREDIS_MAJOR >= 1
typedef size_t element_count;
#else
typedef int element_count;
#endif

/*
 * hiredis builds replies through functions given by its user. Ours fill one rl_reply instead of a tree on the heap.
 * What they return only has to be non-NULL; NULL makes the parser stop with an error.
 */
static void *place(const redisReadTask *task, rl_value **value)
{
	rl_reply *reply = task->privdata;

	if (task->parent == NULL) {
		reply->text.length = 0;
		reply->element_count = 0;
		*value = &reply->root;
		return reply;
	}
	if (task->idx < 0 || task->idx >= RL_REPLY_ELEMENTS) {
		return NULL;
	}
	*value = &reply->elements[task->idx];
	return reply;
}

/* Whether the value is one of a table. */
static bool is_in_table(const redisReadTask *task)
{
	const rl_reply *reply = task->privdata;

	return task->parent != NULL && reply->root.type == RL_REPLY_TABLE;
}

static void *add_line(const redisReadTask *task, char kind, const char *data, size_t length)
{
	rl_reply *reply = task->privdata;

	reply->truncated = reply->truncated || length + 2 > RL_REPLY_MAX_BYTES - reply->text.length;
	if (reply->truncated) {
		return reply;
	}
	if (!rl_buffer_append(&reply->text, &kind, 1) || !rl_buffer_append(&reply->text, data, length)) {
		return NULL;
	}
	/* What follows a line break would pass for further values, and for numbers that have no digit. */
	for (size_t at = reply->text.length - length; at < reply->text.length; at++) {
		if (reply->text.data[at] == '\n') {
			reply->text.data[at] = ' ';
		}
	}
	return rl_buffer_append(&reply->text, "\n", 1) ? reply : NULL;
}

static void *add_number_line(const redisReadTask *task, char kind, long long number)
{
	char digits[32];

	return add_line(task, kind, digits, (size_t) snprintf(digits, sizeof(digits), "%lld", number));
}

/*
 * Redis 6 puts a location before the error of a command inside a script, which hides its code:
 *     ERR Error running script (call to f_<hash>): @user_script:9: @user_script: 9: -READONLY You can't write...
 * Returns the error without it, as Redis 7 sends it. *has_code is false if it needs "ERR " in front.
 */
static rl_slice unwrap_script_error(rl_slice text, bool *has_code)
{
	static const char location[] = "@user_script:";
	size_t start = 0, capitals = 0;

	if (!rl_slice_begins_with(text, location) && !rl_slice_begins_with(text, "ERR Error running script")) {
		return text;
	}
	for (size_t at = 0; at < text.length; at++) {
		if (rl_slice_begins_with(rl_slice_make(text.data + at, text.length - at), location)) {
			start = at + sizeof(location) - 1;
		}
	}
	while (start < text.length && strchr("0123456789: -", text.data[start]) != NULL) {
		start++;
	}
	text = rl_slice_make(text.data + start, text.length - start);
	while (text.length > 0 && text.data[text.length - 1] == ' ') {
		text.length--;
	}
	while (capitals < text.length && text.data[capitals] >= 'A' && text.data[capitals] <= 'Z') {
		capitals++;
	}
	*has_code = capitals >= 3;
	return text;
}

static void *store_error(rl_reply *reply, rl_value *value, rl_slice text)
{
	bool has_code = true;

	text = unwrap_script_error(text, &has_code);
	if (!rl_buffer_reserve(&reply->text, text.length + sizeof("ERR "))) {
		return NULL;
	}
	value->type = RL_REPLY_ERROR;
	value->offset = reply->text.length;
	if (!has_code) {
		rl_buffer_append(&reply->text, "ERR ", strlen("ERR "));
	}
	rl_buffer_append(&reply->text, text.data, text.length);
	value->length = reply->text.length - value->offset;
	return reply;
}

static void *create_string(const redisReadTask *task, char *data, size_t length)
{
	rl_reply *reply = task->privdata;
	rl_value *value;

	if (is_in_table(task)) {
		return add_line(task, '$', data, length);
	}
	if (place(task, &value) == NULL || length > RL_REPLY_MAX_BYTES - reply->text.length) {
		return NULL;
	}
	switch (task->type) {
		case REDIS_REPLY_STRING:
			value->type = RL_REPLY_STRING;
			break;
		case REDIS_REPLY_STATUS:
			value->type = RL_REPLY_STATUS;
			break;
		case REDIS_REPLY_ERROR:
			return store_error(reply, value, rl_slice_make(data, length));
		default:
			return NULL;
	}
	value->offset = reply->text.length;
	value->length = length;
	/* One more byte, so that the data pointer is never NULL, not even for an empty string. */
	if (!rl_buffer_reserve(&reply->text, length + 1)) {
		return NULL;
	}
	rl_buffer_append(&reply->text, data, length);
	return reply;
}

/* The limit of hiredis 0.14. Later versions have none. */
enum { MAX_DEPTH = 7 };

static int depth_of(const redisReadTask *task)
{
	int depth = 0;

	for (; task->parent != NULL; task = task->parent) {
		depth++;
	}
	return depth;
}

static void *create_array(const redisReadTask *task, element_count elements)
{
	rl_reply *reply = task->privdata;
	rl_value *value;

	if (task->type != REDIS_REPLY_ARRAY || elements > RL_REPLY_ROWS || depth_of(task) > MAX_DEPTH) {
		return NULL;
	}
	if (task->parent == NULL) {
		place(task, &value);
		reply->truncated = false;
		value->type = elements > RL_REPLY_ELEMENTS ? RL_REPLY_TABLE : RL_REPLY_ARRAY;
		reply->element_count = value->type == RL_REPLY_TABLE ? 0 : (int) elements;
		return reply;
	}
	if (reply->root.type != RL_REPLY_TABLE) {
		if (task->idx > 0) {
			return NULL;
		}
		reply->root.type = RL_REPLY_TABLE;
		reply->element_count = 0;
	}
	return add_number_line(task, '*', (long long) elements);
}

static void *create_integer(const redisReadTask *task, long long integer)
{
	rl_value *value;
	void *reply;

	if (is_in_table(task)) {
		return add_number_line(task, ':', integer);
	}
	reply = place(task, &value);
	if (reply != NULL) {
		value->type = RL_REPLY_INTEGER;
		value->integer = integer;
	}
	return reply;
}

static void *create_nil(const redisReadTask *task)
{
	rl_value *value;
	void *reply;

	if (is_in_table(task)) {
		return add_line(task, '$', "", 0);
	}
	reply = place(task, &value);
	if (reply != NULL) {
		value->type = RL_REPLY_NIL;
	}
	return reply;
}

static void free_object(void *object)
{
	(void) object;
}

/* We never ask for RESP3, so its types are no replies to anything of ours: their functions stay NULL or refuse. */
#if HIREDIS_MAJOR >= 1
static void *create_double(const redisReadTask *task, double number, char *text, size_t length)
{
	(void) task;
	(void) number;
	(void) text;
	(void) length;
	return NULL;
}

static void *create_bool(const redisReadTask *task, int boolean)
{
	(void) task;
	(void) boolean;
	return NULL;
}
#endif

static redisReplyObjectFunctions functions = {
	.createString = create_string,
	.createArray = create_array,
	.createInteger = create_integer,
	.createNil = create_nil,
	.freeObject = free_object,
#if HIREDIS_MAJOR >= 1
	.createDouble = create_double,
	.createBool = create_bool,
#endif
};

enum { ANY_MAX_BYTES = 64 * 1024 * 1024 };

/* A reply of any shape is stored in its text buffer: each rl_value, followed by its bytes. */
static void *append_any(const redisReadTask *task, rl_value value, const char *data)
{
	rl_reply *reply = task->privdata;
	rl_buffer *text = &reply->text;
	const int depth = depth_of(task);

	if (depth == 0) {
		reply->root.type = value.type;
		text->length = 0;
	}
	value.offset = text->length + sizeof(value);
	return depth <= MAX_DEPTH && value.offset <= ANY_MAX_BYTES && rl_buffer_append(text, (char *) &value, sizeof(value))
		&& rl_buffer_append(text, data, value.length) ? text : NULL;
}

static void *any_string(const redisReadTask *task, char *data, size_t length)
{
	const rl_reply_type type = task->type == REDIS_REPLY_ERROR ? RL_REPLY_ERROR : RL_REPLY_STRING;

	return append_any(task, (rl_value) {.type = type, .length = length}, data);
}

static void *any_array(const redisReadTask *task, element_count elements)
{
	return elements > ANY_MAX_BYTES ? NULL : append_any(task, (rl_value) {.type = RL_REPLY_ARRAY, .integer = (int64_t) elements}, "");
}

static void *any_integer(const redisReadTask *task, long long integer)
{
	return append_any(task, (rl_value) {.type = RL_REPLY_INTEGER, .integer = integer}, "");
}

static void *any_nil(const redisReadTask *task)
{
	return append_any(task, (rl_value) {.type = RL_REPLY_NIL}, "");
}

static redisReplyObjectFunctions any_functions = {
	.createString = any_string, .createArray = any_array, .createInteger = any_integer, .createNil = any_nil,
	.freeObject = free_object,
#if HIREDIS_MAJOR >= 1
	.createDouble = create_double, .createBool = create_bool,
#endif
};

void rl_reply_reader_allow_any(rl_reply_reader *reader, bool allow)
{
	reader->parser->fn = allow ? &any_functions : &functions;
}

rl_value rl_reply_next_value(const rl_reply *reply, size_t *position)
{
	rl_value value;

	memcpy(&value, reply->text.data + *position, sizeof(value));
	*position = value.offset + value.length;
	return value;
}

rl_reply_reader *rl_reply_reader_new(void)
{
	rl_reply_reader *reader = calloc(1, sizeof(*reader));

	if (reader == NULL) {
		return NULL;
	}
	reader->parser = redisReaderCreateWithFunctions(&functions);
	if (reader->parser == NULL) {
		free(reader);
		return NULL;
	}
	reader->parser->privdata = &reader->reply;
	return reader;
}

void rl_reply_reader_free(rl_reply_reader *reader)
{
	if (reader == NULL) {
		return;
	}
	redisReaderFree(reader->parser);
	rl_buffer_free(&reader->reply.text);
	rl_buffer_free(&reader->kept.text);
	free(reader);
}

bool rl_reply_reader_is_in_table(const rl_reply_reader *reader)
{
	return reader->parser->ridx > 0 && reader->reply.root.type == RL_REPLY_TABLE;
}

/* The parser buffers only the value that it is reading, so a long table of short values needs little memory. */
static bool table_has_room(const rl_reply_reader *reader, size_t length)
{
	return rl_reply_reader_is_in_table(reader) && reader->fed_since_reply <= RL_REPLY_MAX_TABLE_BYTES
		&& reader->parser->len - reader->parser->pos + length <= RL_REPLY_MAX_BYTES;
}

bool rl_reply_reader_feed(rl_reply_reader *reader, const char *data, size_t length)
{
	reader->fed_since_reply += length;
	if (reader->fed_since_reply > RL_REPLY_MAX_BYTES && !table_has_room(reader, length)
			&& (reader->parser->fn != &any_functions || reader->fed_since_reply > ANY_MAX_BYTES)) {
		return false;
	}
	return redisReaderFeed(reader->parser, data, length) == REDIS_OK;
}

rl_reply_result rl_reply_reader_next(rl_reply_reader *reader, const rl_reply **reply)
{
	void *object = NULL;

	if (redisReaderGetReply(reader->parser, &object) != REDIS_OK) {
		return RL_REPLY_REFUSED;
	}
	if (object == NULL) {
		return RL_REPLY_INCOMPLETE;
	}
	reader->fed_since_reply = reader->parser->len - reader->parser->pos;
	reader->reply.type = reader->reply.root.type;
	*reply = &reader->reply;
	return RL_REPLY_COMPLETE;
}

const rl_reply *rl_reply_reader_keep(rl_reply_reader *reader)
{
	rl_reply spare = reader->kept;

	reader->kept = reader->reply;
	reader->reply = spare;
	return &reader->kept;
}

bool rl_reply_reader_has_bytes(const rl_reply_reader *reader)
{
	return reader->fed_since_reply > 0;
}

bool rl_reply_says_replica(const rl_reply *reply)
{
	for (size_t at = 0; reply->type == RL_REPLY_TABLE && at < reply->text.length; at++) {
		if (rl_slice_begins_with(rl_slice_make(reply->text.data + at, reply->text.length - at), "$role\n$replica\n")) {
			return true;
		}
	}
	return false;
}

static bool parse_number(rl_slice text, int64_t *number)
{
	int64_t sum = 0;
	size_t i = 0;
	bool negative = text.length > 0 && text.data[0] == '-';

	if (negative) {
		i = 1;
	}
	if (text.length == i || text.length > 17) {
		return false;
	}
	for (; i < text.length; i++) {
		if (text.data[i] < '0' || text.data[i] > '9') {
			return false;
		}
		sum = sum * 10 + (text.data[i] - '0');
	}
	*number = negative ? -sum : sum;
	return true;
}

bool rl_reply_number(const rl_reply *reply, int i, int64_t minimum, int64_t maximum, int64_t *number)
{
	const rl_value *value = i == RL_REPLY_ROOT ? &reply->root : &reply->elements[i];

	if (i != RL_REPLY_ROOT && (reply->type != RL_REPLY_ARRAY || i >= reply->element_count)) {
		return false;
	}
	if (value->type == RL_REPLY_INTEGER) {
		*number = value->integer;
	} else if (value->type != RL_REPLY_STRING || !parse_number(rl_reply_text(reply, value), number)) {
		return false;
	}
	return *number >= minimum && *number <= maximum;
}
