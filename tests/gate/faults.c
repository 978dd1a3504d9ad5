/* Preloaded into a gate. While the file $TEST_HUNG_DISK exists, every read and write of a file
 * hangs. */
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static void use_disk(int file) {
    struct stat status;
    if (fstat(file, &status) != 0 || !S_ISREG(status.st_mode)) return;
    while (access(getenv("TEST_HUNG_DISK"), F_OK) == 0) usleep(50000);
}

ssize_t read(int file, void *bytes, size_t count) {
    use_disk(file);
    return syscall(SYS_read, file, bytes, count);
}

ssize_t write(int file, const void *bytes, size_t count) {
    use_disk(file);
    return syscall(SYS_write, file, bytes, count);
}
