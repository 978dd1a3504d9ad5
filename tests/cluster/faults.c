/* Preloaded into a node, to give it a bad disk. Each fault lasts while the file exists that its
 * environment variable names. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>
#include <unistd.h>

static int is_on(const char *variable) {
    const char *file = getenv(variable);
    return file != NULL && access(file, F_OK) == 0;
}

static int delay_sync(const char *name, int file) {
    int (*real)(int) = dlsym(RTLD_NEXT, name);
    if (is_on("SLOW_DISK")) usleep(500000);
    while (is_on("HUNG_DISK")) usleep(10000);
    return real(file);
}

int fsync(int file) { return delay_sync("fsync", file); }

int fdatasync(int file) { return delay_sync("fdatasync", file); }
