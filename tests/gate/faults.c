/* Preloaded into a gate. While the file $TEST_FAULTS.disk exists, every read and write of a file
 * hangs. While $TEST_FAULTS.portal exists, no connection to $TEST_PORTAL_PORT opens. */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static int is_on(const char *fault) {
    char path[4096];
    snprintf(path, sizeof path, "%s.%s", getenv("TEST_FAULTS"), fault);
    return access(path, F_OK) == 0;
}

static void use_disk(int file) {
    struct stat status;
    if (fstat(file, &status) != 0 || !S_ISREG(status.st_mode)) return;
    while (is_on("disk")) usleep(50000);
}

ssize_t read(int file, void *bytes, size_t count) {
    use_disk(file);
    return syscall(SYS_read, file, bytes, count);
}

ssize_t write(int file, const void *bytes, size_t count) {
    use_disk(file);
    return syscall(SYS_write, file, bytes, count);
}

int connect(int socket, const struct sockaddr *to, socklen_t length) {
    int (*next)(int, const struct sockaddr *, socklen_t) = dlsym(RTLD_NEXT, "connect");
    int port = to->sa_family == AF_INET ? ntohs(((const struct sockaddr_in *)to)->sin_port) : 0;
    if (port == atoi(getenv("TEST_PORTAL_PORT")) && is_on("portal")) {
        errno = EHOSTUNREACH;
        return -1;
    }
    return next(socket, to, length);
}
