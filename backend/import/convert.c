#include "backend/import/convert.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/subprocess.h"
#include "backend/base/text.h"

#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#define PROGRAM "virt-v2v-in-place"

enum { OUTPUT_MAX = 64 << 10, POLL_MS = 200 };

gboolean import_convert_is_v2v_installed(void)
{
    /* Debian's virt-v2v package does not pull in nbdkit, which it needs to read disks. */
    g_autofree char *path = g_find_program_in_path(PROGRAM),
                    *server = g_find_program_in_path("nbdkit");
    return path && server;
}

static gboolean is_hard_disk(const GuestDiskSpec *disk)
{
    return !disk->cdrom && !disk->seed && !disk->path;
}

gboolean import_convert_has_non_virtio_disk(const GuestSpec *spec)
{
    const gboolean virtio_scsi =
        !spec->scsi_controller || g_str_equal(spec->scsi_controller, "virtio-scsi");
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (is_hard_disk(disk) && g_strcmp0(disk->bus, "virtio") != 0 &&
            !(virtio_scsi && g_strcmp0(disk->bus, "scsi") == 0))
            return TRUE;
    return FALSE;
}

void import_convert_spec_to_virtio(GuestSpec *spec)
{
    for (GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (is_hard_disk(disk)) {
            disk->bus = "virtio";
            GUEST_UNSET(disk, ssd);
        }
    for (GuestNicSpec *nic = spec->nics; nic; nic = nic->next)
        nic->model = "virtio";
}

/* Returns the minimal domain XML that virt-v2v accepts. The targets are the disk names that the
 * guest OS knew. */
static char *format_domain_xml(const GuestSpec *spec)
{
    GString *xml = g_string_new("<domain type='kvm'><name>guest</name>"
                                "<memory>1048576</memory><vcpu>1</vcpu>"
                                "<os><type>hvm</type></os><devices>");
    int position = 0;
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        const gboolean block = disk->address.kind == STORAGE_AT_BLOCK;
        if (!is_hard_disk(disk))
            continue;

        const char name[] = {(char)(position < 26 ? 'a' + position : 'a' + position / 26 - 1),
                             (char)(position < 26 ? 0 : 'a' + position % 26), 0};
        g_autofree char *element = g_markup_printf_escaped(
            "<disk type='%s' device='disk'><driver name='qemu' type='%s'/><source %s='%s'/>"
            "<target dev='sd%s' bus='scsi'/></disk>",
            block ? "block" : "file", storage_format_to_string(disk->address.format),
            block ? "dev" : "file", disk->address.path, name);
        g_string_append(xml, element);
        position++;
    }
    return g_string_free(g_string_append(xml, "</devices></domain>"), FALSE);
}

typedef struct {
    size_t logged; /* bytes */
    gboolean lacks_drivers;
} Output;

/* Examines every line, but logs only up to OUTPUT_MAX bytes. Empties the line. */
static void consume_v2v_line(Output *output, GString *line, const Job *job)
{
    static const char warning[] = PROGRAM ": warning: ";
    g_autofree char *clean = wire_text_sanitize(line->str, (gssize)line->len, FALSE);
    g_string_truncate(line, 0);
    output->lacks_drivers |= g_regex_match_simple("not have virtio drivers|no virtio .*driver",
                                                  clean, G_REGEX_RAW, 0);

    if (output->logged >= OUTPUT_MAX)
        return;
    if (g_str_has_prefix(clean, warning))
        job_warn(job, "virt-v2v: %s", clean + strlen(warning));
    else if (*clean)
        job_log(job, "%s", clean);

    output->logged += strlen(clean);
    if (output->logged >= OUTPUT_MAX)
        job_warn(job,
                 "virt-v2v's further messages are not logged, since they exceed %d KiB: check "
                 "that the VM starts",
                 OUTPUT_MAX >> 10);
}

/* Reads virt-v2v's output until EOF. It runs for minutes, so lines are logged on arrival. */
static gboolean read_v2v_output(int from, Output *output, const Job *job, GError **error)
{
    char piece[4096];
    g_autoptr(GString) line = g_string_new(NULL);

    job_report_progress(job, -1, "converting with virt-v2v");
    while (job_may_continue(job, error)) {
        if (poll(&(struct pollfd){from, POLLIN}, 1, POLL_MS) <= 0)
            continue;
        const ssize_t got = read(from, piece, sizeof piece);
        if (got <= 0) {
            consume_v2v_line(output, line, job);
            return TRUE;
        }

        for (ssize_t i = 0; i < got; i++)
            if (piece[i] == '\n')
                consume_v2v_line(output, line, job);
            else if (line->len < OUTPUT_MAX)
                g_string_append_c(line, piece[i]);
    }
    return FALSE;
}

static gboolean start_v2v(Subprocess *child, const GuestSpec *spec, int output, GError **error)
{
    /* Use the "direct" backend, since libvirt would list the appliance as a guest. */
    /* clang-format off */
    static const char *const argv[] = {
        "bwrap", "--die-with-parent", "--unshare-net", "--unshare-pid", "--dev-bind", "/", "/",
        "--proc", "/proc", "--tmpfs", "/tmp",
        "--setenv", "LIBGUESTFS_BACKEND", "direct", "--setenv", "LIBGUESTFS_TMPDIR", "/tmp",
        "--setenv", "XDG_RUNTIME_DIR", "/tmp",
        PROGRAM, "--root", "single", "-i", "libvirtxml", "/dev/stdin", NULL};
    /* clang-format on */
    g_autofree char *domain = format_domain_xml(spec);
    g_auto(Descriptor) input = io_create_memfd("domain", domain);
    if (input < 0)
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "virt-v2v can't be started");
    return subprocess_start(child, argv, input, output, error);
}

gboolean import_convert_run(const GuestSpec *spec, const Job *job, GError **error)
{
    g_auto(Subprocess) child = {0};
    Output output = {0};
    g_autofree char *messages = NULL;
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0)
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot create a pipe");

    gboolean ok = start_v2v(&child, spec, ends[1], error);
    (void)close(ends[1]);
    if (ok)
        ok = read_v2v_output(ends[0], &output, job, error);
    (void)close(ends[0]);
    if (!ok)
        return FALSE;

    if (!subprocess_finish(&child, &messages)) {
        char *advice = strstr(messages, "If reporting bugs");
        if (advice)
            *advice = '\0';
        return wire_fail(error, WIRE_ERROR_FAILED,
                         "virt-v2v can't convert it, so import it without --convert: %s",
                         g_strchomp(messages));
    }

    /* Fail if it found no VirtIO drivers: virt-v2v still reports success, and would give the VM
     * emulated devices. */
    if (output.lacks_drivers)
        return wire_fail(error, WIRE_ERROR_FAILED,
                         "virt-v2v has no VirtIO drivers for its system: import it without "
                         "--convert, or put those for Windows into /usr/share/virtio-win");
    return TRUE;
}
