/* File systems (FUSE) that do not answer, for tests: whoever asks one waits for ever, and
 * nobody can kill him, as with a dead NFS server.
 *
 * With a DIRECTORY it is mounted there. Without, in a container, it has the command line of
 * this process, so that whoever reads /proc/PID/cmdline waits. */
#include <fcntl.h>
#include <linux/fuse.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define PLACE "/run/hang"

static char request[1 << 18];
static unsigned type = S_IFREG;

static void answer(int fuse, const void *data, size_t size)
{
    char reply[512];
    const struct fuse_in_header *asked = (const void *)request;
    struct fuse_out_header head = {.len = (unsigned)(sizeof head + size),
                                   .unique = asked->unique};
    memcpy(reply, &head, sizeof head);
    memcpy(reply + sizeof head, data, size);
    (void)!write(fuse, reply, head.len);
}

static void serve(int fuse)
{
    const struct fuse_in_header *asked = (const void *)request;
    const struct fuse_init_out begun = {
        .major = FUSE_KERNEL_VERSION, .minor = 31, .max_write = 4096};
    const struct fuse_attr_out attributes = {
        .attr_valid = 1000, .attr = {.ino = 1, .size = 4096, .mode = type | 0755, .nlink = 1}};
    const struct fuse_open_out opened = {.fh = 1};

    while (read(fuse, request, sizeof request) > 0) {
        if (asked->opcode == FUSE_INIT)
            answer(fuse, &begun, sizeof begun);
        else if (asked->opcode == FUSE_GETATTR)
            answer(fuse, &attributes, sizeof attributes);
        else if (asked->opcode == FUSE_OPEN)
            answer(fuse, &opened, sizeof opened);
    }
}

/* The page with the command line becomes one of the file. It may have the frames of main() too,
 * so this runs far below them and does not return. */
static void __attribute__((noinline)) hang(int file, const char *words)
{
    volatile char room[1 << 16];
    char *page = (char *)((uintptr_t)words & ~(uintptr_t)4095);
    room[0] = 0;
    (void)room[0];

    if (mmap(page, 4096, PROT_READ, MAP_PRIVATE | MAP_FIXED, file, 0) == MAP_FAILED)
        _exit(1);

    (void)!write(1, "hangs\n", 6);
    for (;;)
        pause();
}

int main(int argc, char **argv)
{
    char options[64];
    const char *where = argc > 1 ? argv[1] : PLACE;
    type = argc > 1 ? S_IFDIR : S_IFREG;

    (void)mknod("/run/fuse", S_IFCHR | 0600, makedev(10, 229));
    int fuse = open("/run/fuse", O_RDWR);
    int place = argc > 1 ? 0 : open(PLACE, O_CREAT | O_RDWR, 0600);
    (void)snprintf(options, sizeof options, "fd=%d,rootmode=%o,user_id=0,group_id=0", fuse,
                   type);
    if (fuse < 0 || place < 0 || mount("hang", where, "fuse", 0, options) < 0) {
        perror("fuse");
        return 1;
    }

    if (argc > 1 || fork() == 0) {
        (void)close(STDOUT_FILENO);
        serve(fuse);
        return 0;
    }

    /* The server alone has it: once that is killed, so can be who waits. */
    int file = open(PLACE, O_RDONLY);
    (void)close(fuse);
    hang(file, argv[0]);
}
