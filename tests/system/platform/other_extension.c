/* An extension with its own hiredis, for two-hiredis. Its constant says whether that library has parsed a reply. */
#include <hiredis/hiredis.h>
#include <php.h>

static PHP_MINIT_FUNCTION(other)
{
	static const char bytes[] = "$5\r\nhello\r\n";
	redisReader *reader = redisReaderCreate();
	void *parsed = NULL;
	const redisReply *reply;

	redisReaderFeed(reader, bytes, strlen(bytes));
	redisReaderGetReply(reader, &parsed);
	reply = parsed;
	REGISTER_BOOL_CONSTANT("OTHER_EXTENSION_PARSES", reply != NULL && reply->len == strlen("hello"), CONST_PERSISTENT);
	freeReplyObject(parsed);
	redisReaderFree(reader);
	return SUCCESS;
}

static zend_module_entry other_module_entry = {
	STANDARD_MODULE_HEADER,
	"other",
	NULL,
	PHP_MINIT(other),
	NULL,
	NULL,
	NULL,
	NULL,
	"1",
	STANDARD_MODULE_PROPERTIES,
};

ZEND_GET_MODULE(other)
