/* Preloaded into a process, so that a proxy can tell its connections from those of others:
 * they come from 127.64.0.0 plus the number in TEST_END. */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

int connect(int socket, const struct sockaddr *to, socklen_t length) {
    const char *end = getenv("TEST_END");
    if (end != NULL && to->sa_family == AF_INET) {
        struct sockaddr_in own = {.sin_family = AF_INET};
        own.sin_addr.s_addr = htonl(0x7f400000 + atoi(end));
        if (bind(socket, (struct sockaddr *)&own, sizeof own) != 0) return -1;
    }
    return syscall(SYS_connect, socket, to, length);
}
