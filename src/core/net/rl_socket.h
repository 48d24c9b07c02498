/*
 * The system calls under a connection. The sockets are close-on-exec and raise no SIGPIPE, and nothing waits but
 * rl_socket_poll() and rl_socket_wait_and_receive().
 */
#ifndef RL_SOCKET_H
#define RL_SOCKET_H

#include "../base/rl_platform.h"

#include <stdbool.h>
#include <stddef.h>
#ifdef _WIN32
# include <winsock2.h>
# include <ws2tcpip.h>
#else
# include <netinet/in.h>
# include <poll.h>
#endif

/* Where a server listens, for TCP. */
typedef union rl_address {
	struct sockaddr any;
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
} rl_address;

/* Begin to connect. A descriptor, or -1 with errno; EAGAIN: the backlog of a unix socket is full. */
int rl_socket_connect(const rl_address *address);
int rl_socket_connect_unix(const char *path);

/* The longest path of a unix socket, in bytes. */
size_t rl_socket_path_max(void);

/* How a connect that has begun stands: 0 connected, EINPROGRESS, or the reason why it failed. */
int rl_socket_check(int fd);

/* As poll(). */
int rl_socket_poll(struct pollfd *descriptors, int count, int timeout_ms);

/* Closes the sending direction only. */
void rl_socket_hang_up(int fd);

/* As close(). */
void rl_socket_close(int fd);

enum { RL_SOCKET_WAIT_MS = 100 };

/*
 * Allows rl_socket_wait_and_receive(): a recv() that waits for at most RL_SOCKET_WAIT_MS. It fails with EAGAIN after
 * that time, and with EINTR on a signal (also with SA_RESTART, see signal(7)). It saves one poll() per recv(). False:
 * not available on this system; the socket is unchanged.
 */
bool rl_socket_let_receive_wait(int fd);
ssize_t rl_socket_wait_and_receive(int fd, char *to, size_t size);

/* As send(), recv() and recv(MSG_PEEK). */
ssize_t rl_socket_send(int fd, const char *data, size_t length);
ssize_t rl_socket_receive(int fd, char *to, size_t size);
ssize_t rl_socket_peek(int fd, char *to, size_t size);

/* Two sockets that are connected with each other, and may block. False, with errno: there are none. */
bool rl_socket_pair(int pair[2]);

#endif
