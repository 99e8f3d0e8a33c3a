/* A preloaded library for test_valgrind.py.
 *
 * valgrind runs one thread at a time, and version 3.19 does not know that F_OFD_SETLKW waits: a
 * thread that waits for liblxc's lock on a container keeps the turn, and the thread that has
 * the lock never runs again. Here such a thread sleeps between tries instead. */
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <sys/syscall.h>
#include <unistd.h>

/* With 64-bit offsets this is fcntl64, which liblxc calls. */
int fcntl(int fd, int cmd, ...)
{
    va_list rest;
    va_start(rest, cmd);
    void *argument = va_arg(rest, void *);
    va_end(rest);

    if (cmd != F_OFD_SETLKW)
        return (int)syscall(SYS_fcntl, fd, cmd, argument);

    while (syscall(SYS_fcntl, fd, F_OFD_SETLK, argument) < 0) {
        if (errno != EAGAIN)
            return -1;
        (void)usleep(1000);
    }
    return 0;
}
