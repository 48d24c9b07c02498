/* The answer to CLUSTER SLOTS: which node has which slots. */
#include "rl_masters_private.h"

#include <stdlib.h>

/* The next line of a table: "*2" an array of two, ":7" a number, "$text" a text. False: it is of another kind. */
static bool next_line(rl_slice *rest, char kind, rl_slice *line)
{
	const char *end = memchr(rest->data, '\n', rest->length);

	if (end == NULL || rest->data[0] != kind) {
		return false;
	}
	*line = rl_slice_make(rest->data + 1, (size_t) (end - rest->data - 1));
	*rest = rl_slice_make(end + 1, rest->length - line->length - 2);
	return true;
}

static bool next_number(rl_slice *rest, char kind, int most, int *number)
{
	rl_slice line;

	if (!next_line(rest, kind, &line)) {
		return false;
	}
	/* The line ends with '\n', so this does not read on. */
	*number = atoi(line.data);
	return *number >= 0 && *number <= most;
}

static bool next_text(rl_slice *rest, char *text, size_t size)
{
	rl_slice line;

	if (!next_line(rest, '$', &line) || line.length >= size) {
		return false;
	}
	memcpy(text, line.data, line.length);
	text[line.length] = '\0';
	return true;
}

typedef struct node {
	char host[256];    /* "": that of the server that answered */
	int port;
	char id[41];
} node;

/* host, port, id, and since Redis 7 an array of names and values, one of which may be the IP address. */
static bool next_node(rl_slice *rest, node *node)
{
	char name[32], value[256];
	int fields, more = 0;

	node->id[0] = '\0';
	if (!next_number(rest, '*', 100, &fields) || fields < 2 || !next_text(rest, node->host, sizeof(node->host))
			|| !next_number(rest, ':', 65535, &node->port) || (fields > 2 && !next_text(rest, node->id, sizeof(node->id)))) {
		return false;
	}
	if (fields > 4 || (fields == 4 && (!next_number(rest, '*', 100, &more) || more % 2 != 0))) {
		return false;
	}
	for (int i = 0; i < more; i += 2) {
		if (!next_text(rest, name, sizeof(name)) || !next_text(rest, value, sizeof(value))) {
			return false;
		}
		if (strcmp(name, "ip") == 0 && strcmp(node->host, "?") == 0) {
			memcpy(node->host, value, sizeof(value));
		}
	}
	return true;
}

/* The next range of slots, and how many nodes have it: next_node() reads them, the master first. */
static bool next_range(rl_slice *rest, int *first, int *last, int *nodes)
{
	if (!next_number(rest, '*', 1000, nodes) || !next_number(rest, ':', RL_SLOTS - 1, first)
			|| !next_number(rest, ':', RL_SLOTS - 1, last)) {
		return false;
	}
	*nodes -= 2;
	return true;
}

static bool is(const rl_endpoint *endpoint, const node *node, const rl_endpoint *answered)
{
	return endpoint->port == node->port && strcmp(endpoint->host, node->host[0] == '\0' ? rl_endpoint_tcp_host(answered) : node->host) == 0;
}

/*
 * Whether the answer is about another cluster. A node that has left, or whose address somebody else has by now, may be in one,
 * and would grant locks there. Nodes keep their ids, so a table of ours has one that we know, beside that of who answered.
 */
static bool is_foreign(const rl_masters *masters, rl_slice rest, const rl_endpoint *answered)
{
	int first, last, nodes;
	bool knows_others = false;

	while (next_range(&rest, &first, &last, &nodes)) {
		for (; nodes > 0; nodes--) {
			node node;

			if (!next_node(&rest, &node)) {
				return false;
			}
			for (int i = 0; node.id[0] != '\0' && !is(answered, &node, answered) && i < masters->server_count; i++) {
				if (strcmp(masters->servers[i].id, node.id) == 0) {
					return false;
				}
			}
		}
	}
	for (int i = 0; i < masters->server_count; i++) {
		const rl_server *server = &masters->servers[i];

		knows_others = knows_others || (server->listed && server->id[0] != '\0' && server->endpoint != answered);
	}
	return knows_others;
}

/* Nothing of ours is there any more. */
static void forget(rl_masters *masters, const rl_endpoint *endpoint)
{
	for (int i = 0; i < masters->server_count; i++) {
		if (masters->servers[i].endpoint != endpoint) {
			continue;
		}
		masters->servers[i].listed = false;
		masters->servers[i].id[0] = '\0';
		for (int slot = 0; slot < RL_SLOTS; slot++) {
			masters->owners[slot] = masters->owners[slot] == i + 1 ? 0 : masters->owners[slot];
		}
	}
	masters->changed = true;
	masters->ask_at = 0;
}

bool rl_masters_learn(rl_masters *masters, const rl_reply *reply, const rl_endpoint *answered)
{
	rl_slice rest = rl_slice_make(reply->text.data, reply->text.length);
	int first, last, nodes;

	if (reply->type != RL_REPLY_TABLE) {
		return true;
	}
	/* Whom the DSN names first is believed: there is nobody else to ask. */
	if (is_foreign(masters, rest, answered) && strcmp(answered->address, masters->dsn->address) != 0) {
		forget(masters, answered);
		return false;
	}
	masters->changed = false;
	rl_masters_revise(masters);
	for (int i = 0; i < masters->server_count; i++) {
		masters->servers[i].listed = false;
	}
	while (next_range(&rest, &first, &last, &nodes)) {
		/* The master comes first. The others are only good to ask when it is gone. */
		for (int i = 0; i < nodes; i++) {
			node node;
			int place;

			if (!next_node(&rest, &node)) {
				return true;
			}
			place = node.port == 0 ? -1
				: rl_masters_place(masters, node.host[0] == '\0' ? rl_endpoint_tcp_host(answered) : node.host, node.port);
			if (place >= 0) {
				memcpy(masters->servers[place].id, node.id, sizeof(node.id));
			}
			for (int slot = first; i == 0 && slot <= last; slot++) {
				masters->owners[slot] = (uint16_t) (place + 1);
			}
		}
	}
	return true;
}
