/* See inotify(7). The descriptor is added to libvirt's event loop, which already has a
 * thread. */
#include "backend/guest/kvm/observe/files.h"

#include "backend/base/io.h"
#include "backend/base/text.h"

#include <libvirt/libvirt.h>
#include <string.h>
#include <sys/inotify.h>
#include <unistd.h>

enum {
    CHANGES = IN_CREATE | IN_DELETE | IN_CLOSE_WRITE | IN_MOVED_FROM | IN_MOVED_TO,
    BUFFER_SIZE = 16384, /* about 50 inotify events */
};

struct KvmFiles {
    int descriptor, handle;
    int definitions; /* inotify watch on the XML directory, where autostart/ may appear */
    char *autostart; /* the path of autostart/ */
    KvmFileChanged changed;
    gpointer user;
    GDestroyNotify release;
};

static void definition_watch_free(gpointer pointer)
{
    KvmFiles *files = pointer;
    io_close(&files->descriptor);
    g_free(files->autostart);
    if (files->release)
        files->release(files->user);
    g_free(files);
}

static int add_inotify_watch(const KvmFiles *files, const char *path)
{
    return inotify_add_watch(files->descriptor, path, CHANGES | IN_ONLYDIR);
}

/* Reports a changed file if it is one of libvirt's: NAME.xml or NAME.save. */
static void notify_file_changed(const KvmFiles *files, const char *file)
{
    const char *suffix = strrchr(file, '.');
    if (suffix == file || !text_is_any(suffix, ".xml", ".save"))
        return;
    g_autofree char *name = g_strndup(file, (gsize)(suffix - file));
    files->changed(name, files->user);
}

static void handle_event(const KvmFiles *files, const struct inotify_event *event)
{
    if (event->mask & IN_Q_OVERFLOW) {
        files->changed(NULL, files->user);
    } else if (event->mask & IN_ISDIR) {
        /* libvirt creates autostart/ on first use. Files created there before the watch were
         * missed. */
        if (event->wd == files->definitions && event->mask & (IN_CREATE | IN_MOVED_TO) &&
            strcmp(event->name, "autostart") == 0 &&
            add_inotify_watch(files, files->autostart) >= 0)
            files->changed(NULL, files->user);
    } else if (event->len > 0) {
        notify_file_changed(files, event->name);
    }
}

static void on_readable(int handle, int descriptor, int events, void *user)
{
    _Alignas(struct inotify_event) char buffer[BUFFER_SIZE];
    ssize_t length;
    while ((length = read(descriptor, buffer, sizeof buffer)) > 0) {
        const struct inotify_event *event;
        for (const char *p = buffer; p < buffer + length; p += sizeof *event + event->len) {
            event = (const void *)p;
            handle_event(user, event);
        }
    }
}

GStrv kvm_find_directories(const char *text)
{
    g_autoptr(GUri) uri = g_uri_parse(text, G_URI_FLAGS_PARSE_RELAXED, NULL);
    if (!uri || !text_is_any(g_uri_get_scheme(uri), "qemu", "qemu+unix") ||
        (g_uri_get_host(uri) && *g_uri_get_host(uri)) ||
        !text_is_any(g_uri_get_path(uri), "/system", "/session"))
        return NULL;

    const char *config =
        g_str_equal(g_uri_get_path(uri), "/session") ? g_get_user_config_dir() : NULL;
    GStrv paths = g_new0(char *, KVM_DIRS + 1);
    paths[KVM_DIR_DEFINITIONS] =
        g_build_filename(config ? config : "/etc", "libvirt/qemu", NULL);
    paths[KVM_DIR_SAVES] =
        g_build_filename(config ? config : "/var/lib", "libvirt/qemu/save", NULL);
    paths[KVM_DIR_SNAPSHOTS] =
        g_build_filename(config ? config : "/var/lib", "libvirt/qemu/snapshot", NULL);
    paths[KVM_DIR_LIVE] =
        config ? g_build_filename(g_get_user_runtime_dir(), "libvirt/qemu/run", NULL)
               : g_strdup("/run/libvirt/qemu");
    return paths;
}

KvmFiles *kvm_watch_definition_files(const char *uri, KvmFileChanged changed, gpointer user,
                                     GDestroyNotify release)
{
    g_auto(GStrv) directories = kvm_find_directories(uri);
    KvmFiles *files = g_new0(KvmFiles, 1);
    *files = (KvmFiles){
        .descriptor = -1, .handle = -1, .changed = changed, .user = user, .release = release};

    if (directories && (files->descriptor = inotify_init1(IN_CLOEXEC | IN_NONBLOCK)) >= 0) {
        files->autostart =
            g_build_filename(directories[KVM_DIR_DEFINITIONS], "autostart", NULL);
        files->definitions = add_inotify_watch(files, directories[KVM_DIR_DEFINITIONS]);
        (void)add_inotify_watch(files, files->autostart); /* autostart/ may not exist yet */
        if (files->definitions >= 0 &&
            add_inotify_watch(files, directories[KVM_DIR_SAVES]) >= 0 &&
            add_inotify_watch(files, directories[KVM_DIR_LIVE]) >= 0)
            files->handle = virEventAddHandle(files->descriptor, VIR_EVENT_HANDLE_READABLE,
                                              on_readable, files, definition_watch_free);
    }

    if (files->handle < 0) {
        definition_watch_free(files);
        return NULL;
    }
    return files;
}

void kvm_unwatch_definition_files(KvmFiles *files)
{
    if (files)
        (void)virEventRemoveHandle(files->handle);
}

void kvm_fsync_definition_dir(const char *uri)
{
    g_auto(GStrv) directories = kvm_find_directories(uri);
    if (directories)
        (void)io_sync_path(directories[KVM_DIR_DEFINITIONS]);
}
