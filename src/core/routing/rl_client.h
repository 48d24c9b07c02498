/*
 * Where locks live: one server or the nodes of a quorum, and how long to wait for them. All locks of a client share
 * it.
 */
#ifndef RL_CLIENT_H
#define RL_CLIENT_H

#include "rl_credential.h"
#include "rl_masters.h"
#include "rl_runtime.h"

enum { RL_QUORUM_MAX_NODES = 31 };

/* One server of a quorum. */
typedef struct rl_node {
	rl_endpoint *endpoint;
	rl_error error;            /* of the last call, RL_OK: it answered */
} rl_node;

struct rl_topology;

typedef struct rl_client {
	int references;
	const rl_runtime *runtime;
	const struct rl_topology *topology;   /* what its locks live on, see ../lock/rl_topology.h */
	rl_endpoint *endpoint;     /* the server, or the first node */
	bool has_no_server;        /* none is configured, and the endpoint only stands in for one */
	const char *refusal;       /* a constant message, if its settings forbid every call to Redis; else NULL */
	rl_masters *masters;       /* where the locks are, if that server is in a cluster; NULL: it cannot be */
	rl_node *nodes;            /* of a quorum; NULL: one server */
	int node_count;
	rl_slice prefix;
	int64_t connect_timeout_us;
	int64_t timeout_us;
	int64_t retry_for_us;      /* how long failures are retried within a wait */
	int64_t retention_ms;      /* of a fence nobody uses */
	void *login;               /* for rl_runtime.log_in(), if the endpoints ask for their log-ins */
	rl_credential credential;  /* the latest login, for where the callback cannot run */
} rl_client;

/*
 * A client with these settings, for one server or the nodes of a quorum. It copies the prefix and retains the
 * endpoints. A timeout in a DSN replaces the setting; the longest one counts. NULL: no memory.
 */
rl_client *rl_client_new(const rl_client *settings, rl_slice prefix, rl_endpoint *const *servers, int count);

/* A client for another thread: with these settings, and endpoints of its own. NULL: no memory. */
rl_client *rl_client_copy(const rl_client *client, const rl_client *settings);

/* Whether either client can renew the locks of the other: they agree in every setting that a renewal depends on. */
bool rl_client_renews_alike(const rl_client *one, const rl_client *other);

/* One more user of the client, in the same thread. Returns it. */
rl_client *rl_client_retain(rl_client *client);

/* One user less; the last one frees it. NULL is allowed. */
void rl_client_release(rl_client *client);

#endif
