/*
 * Several servers, one of which has the lock at a time: a cluster whose slots move, or a master behind sentinels. Masters
 * have replicas that lag, and are replaced by them. Each server hears in its own time who has the lock now.
 *
 * All slots move together, but for a few that nobody uses, unless the profile is sharded.
 * Facts: getNodeByQuery() in cluster.c of Redis 7.0.
 */
#ifndef CLUSTER_H
#define CLUSTER_H

#include "node.h"
#include "profile.h"

/* Server n listens on this port + n of 127.0.0.1. */
enum { CLUSTER_PORT = 7000 };

void cluster_begin(void);

/*
 * Every server gets a new address and loses its connections. CLUSTER_PORT + n still leads to server n, as a host name
 * would, but is no longer announced. silent: the previous addresses drop packets instead of refusing them.
 */
void cluster_change_addresses(bool silent);

/* The port that is announced for a server, and the server that has or had a port. */
int cluster_port(int number);
int cluster_node_at(int port);

/* Whether nobody listens on this port any more; if so, *silent says whether it drops packets. */
bool cluster_is_stale(int port, bool *silent);

/* With sim_profile.sharded, the master that has this key at the start. Otherwise 0. */
int cluster_shard(store_text key);

/* The server that has the lock, whoever else believes that it has. */
int cluster_home(void);

/* Whether what this node has of the lock counts: it has it, or is getting it now. True for one node and on a quorum. */
bool cluster_counts(const node *node);

/* A command that names these keys. True: it does not belong here, and the client was told so. */
bool cluster_turns_away(node *node, wire *wire, const store_text *keys, int count);

/* For forged redirections: a single server refuses the commands of a cluster, instead of ending the simulation. */
extern bool cluster_may_be_imitated;

/* A command that only such servers know. False: it is none. */
bool cluster_run(node *node, wire *wire, const store_text *arguments);

/* The node ran a script for that connection: its replica will hear of it. */
void cluster_wrote(node *node, wire *wire);

/* The server's own limit of a WAIT. */
void cluster_wait_is_over(wire *wire);

/* A node does not answer any more; and it does again. */
void cluster_lost_sight(const node *node);
void cluster_sees_again(node *node, bool restarted);

/* A part of what was granted is forgotten. */
void cluster_forgot(void);

/*
 * Since when callers can expect to be served: most sentinels name the present master, and if replicas have to acknowledge,
 * every master has one.
 */
int64_t cluster_serves_since(void);

void cluster_event(const event *event);

/* From now on nothing changes any more, and everybody knows who has the lock. */
void cluster_settle(void);

/* For tests that plan it: the slots begin to move, one key is moved, the last step. In one step: all three. */
void cluster_open(int to);
bool cluster_move_key(store_text name);
void cluster_close(void);
void cluster_move(int to);
/* The replica of the present master takes its place. whole: with everything that the master has. */
void cluster_fail_over(bool whole);

/* Between the files of a cluster. */

/* The first nodes are servers; behind them are the sentinels. */
static inline int cluster_servers(void)
{
	return sim_profile.nodes - sim_profile.sentinels;
}

static inline bool cluster_is_well(const node *node)
{
	return node->up && !node->hangs;
}

/* Where the keys go that are missing here. */
int cluster_target(void);

/* Whether it knows that a master is gone which was not replaced yet. */
bool cluster_is_down(const node *node);

/* cluster_replicas.c */
void cluster_copy(store *to, const store *from);
/* The replica that can take its place: not one that still waits for its first copy. NULL: none. */
node *cluster_successor(const node *master);
/* What the master has now is on its way to its replica, if nothing else is. */
void cluster_replicate(const node *master);
/* And it is there. */
void cluster_arrive(node *replica);
/* From now on it is a replica of that master, and gets everything from it. */
void cluster_follow(node *replica, int master);
/* WAIT */
void cluster_wait(node *node, wire *wire, store_text milliseconds);

#endif
