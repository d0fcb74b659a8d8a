/* Imitates a slow disk that serves many operations at once. See slow_disk.py. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <linux/aio_abi.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <sys/uio.h>
#include <unistd.h>

#define REAL(function) ((__typeof__(&function))dlsym(RTLD_NEXT, #function))
#define COLD S_ISVTX
#define UNREADABLE (S_ISVTX | S_IXOTH)
#define UNSYNCABLE S_IXGRP
#define FAILS (1ULL << 63) /* in the token of an asynchronous sync */

static int delay(const char *variable) {
    usleep(1000 * atoi(getenv(variable)));
    return 0;
}

/* Wait until the file counts as cached. Return 0, or else set errno and return it. */
static int load(int fd, int flags) {
    struct stat file;
    if (fstat(fd, &file) || !(file.st_mode & COLD)) return 0;
    if (flags & RWF_NOWAIT) return errno = EAGAIN;
    delay("SLOW_READ_MS");
    if ((file.st_mode & UNREADABLE) == UNREADABLE) return errno = EIO;
    return fchmod(fd, file.st_mode & ~COLD);
}

static int fail(int code) {
    errno = code;
    return -1;
}

static int is_unsyncable(int fd) {
    struct stat file;
    return !fstat(fd, &file) && S_ISREG(file.st_mode) && file.st_mode & UNSYNCABLE;
}

int fsync(int fd) { return is_unsyncable(fd) ? fail(EIO) : delay("SLOW_SYNC_MS"); }

int fdatasync(int fd) { return fsync(fd); }

/* Let the kernel wait for a timer instead of each sync. */
static long submit(long context, long count, struct iocb **syncs) {
    long ms = atoi(getenv("SLOW_SYNC_MS"));
    struct itimerspec duration = {.it_value = {ms / 1000, ms % 1000 * 1000000 + 1}};
    for (long index = 0; index < count; index++) {
        struct iocb wait = *syncs[index], *waits = &wait;
        if (is_unsyncable(wait.aio_fildes)) wait.aio_data |= FAILS;
        wait.aio_lio_opcode = IOCB_CMD_POLL;
        wait.aio_buf = POLLIN;
        wait.aio_fildes = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
        timerfd_settime(wait.aio_fildes, 0, &duration, NULL);
        long started = REAL(syscall)(SYS_io_submit, context, 1L, &waits);
        close(wait.aio_fildes);
        if (started != 1) return index ? index : -1;
    }
    return count;
}

static void set_results(struct io_event *events, long count) {
    for (long index = 0; index < count; index++) {
        events[index].res = events[index].data & FAILS ? -EIO : 0;
        events[index].data &= ~FAILS;
    }
}

long syscall(long number, ...) {
    long given[6];
    va_list arguments;
    va_start(arguments, number);
    for (int index = 0; index < 6; index++) given[index] = va_arg(arguments, long);
    va_end(arguments);
    if (number == SYS_io_setup && getenv("REFUSE_IO_SETUP")) return fail(EPERM);
    if (number == SYS_io_submit && getenv("REFUSE_IO_SUBMIT")) return fail(EINVAL);
    if (number == SYS_io_submit) return submit(given[0], given[1], (struct iocb **)given[2]);
    long result = REAL(syscall)(number, given[0], given[1], given[2], given[3], given[4], given[5]);
    if (number == SYS_io_getevents) set_results((struct io_event *)given[3], result);
    return result;
}

ssize_t pread64(int fd, void *target, size_t size, off64_t position) {
    return load(fd, 0) ? -1 : REAL(pread64)(fd, target, size, position);
}

ssize_t preadv64(int fd, const struct iovec *targets, int count, off64_t position) {
    return load(fd, 0) ? -1 : REAL(preadv64)(fd, targets, count, position);
}

ssize_t preadv64v2(int fd, const struct iovec *targets, int count, off64_t position, int flags) {
    return load(fd, flags) ? -1 : REAL(preadv64)(fd, targets, count, position);
}

ssize_t sendfile64(int socket, int fd, off64_t *position, size_t size) {
    return load(fd, 0) ? -1 : REAL(sendfile64)(socket, fd, position, size);
}
