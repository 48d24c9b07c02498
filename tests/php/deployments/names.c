/*
 * Host names that a test can repoint without being root. Preloaded into its workers: the file $TEST_NAMES/HOST holds the
 * port of 127.0.0.1 that HOST leads to. A lookup cannot return a port, so it returns an address in 127.77.0.0/16 that
 * encodes it, and connect() translates that. A stale lookup therefore leads to the old port.
 */
#ifndef _GNU_SOURCE
# define _GNU_SOURCE
#endif

#include <dlfcn.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>

#define NETWORK 0x7f4d0000U

int getaddrinfo(const char *name, const char *service, const struct addrinfo *req, struct addrinfo **pai)
{
	__typeof__(getaddrinfo) *real = dlsym(RTLD_NEXT, "getaddrinfo");
	char path[4096], text[16];
	FILE *file;

	snprintf(path, sizeof(path), "%s/%s", getenv("TEST_NAMES"), name);
	file = req != NULL && (req->ai_flags & AI_NUMERICHOST) ? NULL : fopen(path, "re");
	if (file != NULL) {
		uint16_t port = fgets(text, sizeof(text), file) != NULL ? (uint16_t) strtoul(text, NULL, 10) : 0;

		snprintf(text, sizeof(text), "127.77.%d.%d", port >> 8, port & 0xff);
		name = text;
		fclose(file);
	}
	return real(name, service, req, pai);
}

int connect(int fd, __CONST_SOCKADDR_ARG addr, socklen_t len)
{
	int (*real)(int, const void *, socklen_t) = dlsym(RTLD_NEXT, "connect");
	const struct sockaddr_in *given = addr.__sockaddr_in__;
	struct sockaddr_in translated = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};

	if (given->sin_family != AF_INET || (ntohl(given->sin_addr.s_addr) & 0xffff0000U) != NETWORK) {
		return real(fd, given, len);
	}
	translated.sin_port = htons((uint16_t) ntohl(given->sin_addr.s_addr));
	return real(fd, &translated, sizeof(translated));
}

/* PHP loads extensions with RTLD_DEEPBIND, which would hide the functions above from them. */
void *dlopen(const char *file, int mode)
{
	__typeof__(dlopen) *real = dlsym(RTLD_NEXT, "dlopen");

	return real(file, mode & ~RTLD_DEEPBIND);
}
