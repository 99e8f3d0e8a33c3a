/* A guest's file in /etc/pve, and the requests that its edits become:
 * agent/proxmox/routes/guest/edit.h.
 */
#include "agent/proxmox/routes/guest/edit.h"
#include "backend/base/error.h"
#include "backend/wire/message.h"

#include <string.h>

#define DISK   "scsi0: local:100/vm-100-disk-0.qcow2,size=1G\n"
#define UNUSED "unused0: local:100/vm-100-disk-1.raw\n"
#define CD     "ide2: local:iso/a.iso,media=cdrom\n"
#define VM     "cores: 2\n" CD DISK UNUSED
#define ROOT   "rootfs: local:subvol-100-disk-0\n"
#define VOLUME "mp1: local:subvol-100-disk-1,mp=/data\n"
#define CT     "#old\nmp0: /srv,mp=/srv\n" VOLUME ROOT "lxc.cap.drop:\n"

typedef struct {
    const char *before, *after;
    const char *expected; /* the request in JSON with ' for ", or words of the refusal */
} Edit;

static const Edit accepted[] = {
    {VM, VM, "{}"},
    {VM, "\n" UNUSED DISK "  cores:2 \r\n" CD, "{}"},
    {VM, VM "cores: 4\nargs: -a b=c:d", "{'cores':'4','args':'-a b=c:d'}"},
    {VM, DISK UNUSED, "{'delete':'cores,ide2'}"},
    {VM, "cores: 2\n" CD UNUSED "sata0: local:100/vm-100-disk-0.qcow2\n",
     "{'sata0':'local:100/vm-100-disk-0.qcow2','delete':'scsi0'}"},
    {VM, "cores: 2\n" CD DISK "scsi1: local:100/vm-100-disk-1.raw\n",
     "{'scsi1':'local:100/vm-100-disk-1.raw'}"},
    {CT, CT "# 100%\n#a%3Ab\n", "{'description':'old\\n 100%\\na:b'}"},
    {CT, CT "lxc.mount.auto = proc:rw\nlxc.environment: A=b\n",
     "{'lxc':'lxc.cap.drop:\\nlxc.mount.auto: proc:rw\\nlxc.environment: A=b'}"},
    {CT, CT "lxc.environment.runtime: A=b:c\nlxc.environment.runtime = D=\n",
     "{'env':'A=b:c\\nD='}"},
    {CT "lxc.environment.runtime: A=b\n", CT, "{'delete':'env'}"},
    {CT, VOLUME ROOT, "{'delete':'description,mp0,lxc'}"},
};

static const Edit refused[] = {
    {VM, "", "no keys"},
    {VM, "# only this\n\n", "no keys"},
    {VM, "cores: 2\n", "volume of scsi0"},
    {VM, "cores: 2\n" CD DISK, "which erases it"},
    {VM, VM "scsi0: local:8\n", "volume of scsi0"},
    {VM, VM "scsi0: local:100/vm-100-disk-0.qcow2,media=cdrom\n", "volume of scsi0"},
    {VM "efidisk0: local:100/vm-100-disk-2.raw\n", VM, "volume of efidisk0"},
    {VM "vga: qxl2\n", VM "vga: qxl", "in the middle of a line"},
    {VM, VM "delete: unused0\n", "delete: Gantry has no such key"},
    {VM, VM "force: 1\n", "force: Gantry has no such key"},
    {VM, VM "lxc.cap.drop: a\n", "no such key"},
    {VM, VM "[before]\ncores: 1\n", "sections"},
    {VM, VM "cores\n", "is not 'key: value'"},
    {VM, VM "scsi0:\n", "is not 'key: value'"},
    {VM, VM "name: \xff\n", "UTF-8"},
    {CT, ROOT, "'pct set --delete mp1'"},
    {CT, VOLUME, "volume of rootfs"},
    {CT, CT "lxc: lxc.cap.drop:\n", "no such key"},
};

static json_t *request_of(const Edit *edit, GError **error)
{
    return proxmox_edit_build_params(strstr(edit->before, "rootfs") ? GUEST_KIND_CT
                                                                    : GUEST_KIND_VM,
                                     edit->before, edit->after, error);
}

static json_t *parse(const char *quoted)
{
    g_autofree char *text = g_strdelimit(g_strdup(quoted), "'", '"');
    return json_loads(text, 0, NULL);
}

static void test_accepted(void)
{
    for (size_t i = 0; i < G_N_ELEMENTS(accepted); i++) {
        g_autoptr(GError) error = NULL;
        g_autoptr(json_t) request = request_of(&accepted[i], &error),
                          expected = parse(accepted[i].expected);
        g_assert_no_error(error);
        g_autofree char *found = json_dumps(request, JSON_SORT_KEYS),
                        *wanted = json_dumps(expected, JSON_SORT_KEYS);
        g_assert_cmpstr(found, ==, wanted);
    }
}

static void test_refused(void)
{
    for (size_t i = 0; i < G_N_ELEMENTS(refused); i++) {
        g_autoptr(GError) error = NULL;
        g_assert_null(request_of(&refused[i], &error));
        g_assert_error(error, WIRE_ERROR, WIRE_ERROR_PARAMS);
        if (!strstr(error->message, refused[i].expected))
            g_assert_cmpstr(error->message, ==, refused[i].expected);
    }
}

static void test_merges(void)
{
    static const struct {
        const char *before, *after, *now, *conflict;
    } cases[] = {
        {VM, VM "cores: 4\n", VM "memory: 64\n"},
        {VM, VM "cores: 4\n", VM "cores: 4\n"},
        {VM, DISK UNUSED, CD DISK UNUSED},
        {VM, VM "cores: 4\n", VM "cores: 3\n", "cores"},
        {VM, VM "cores: 4\n", CD DISK UNUSED, "cores"},
        {VM, "cores: 2\n" DISK UNUSED, VM "ide2: local:100/vm-100-disk-2.raw\n", "ide2"},
        {VM, VM "scsi1: local:8\n", VM "scsi1: local:100/vm-100-disk-2.raw\n", "scsi1"},
        {CT, CT "lxc.a: 1\n", CT "lxc.b: 1\n", "lxc.* lines"},
        {CT, CT "#mine\n", CT "#theirs\n", "description"},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;
        GuestKind kind = strstr(cases[i].before, "rootfs") ? GUEST_KIND_CT : GUEST_KIND_VM;
        gboolean merges = proxmox_edit_check_no_conflict(kind, cases[i].before, cases[i].after,
                                                         cases[i].now, &error);
        g_assert_cmpint(merges, ==, !cases[i].conflict);
        if (!merges)
            g_assert_nonnull(strstr(error->message, cases[i].conflict));
    }
}

static void test_text(void)
{
    g_autoptr(json_t) config = parse(
        "{'swap':0,'lxc':[['lxc.cap.drop',''],['lxc.a','b']],'digest':'00','arch':'amd64',"
        "'description':'a: 5%\\n\\n# b\\n'}");
    g_autofree char *text = proxmox_edit_format_guest_config(config);
    g_assert_cmpstr(text, ==,
                    "#a%3A 5%25\n#\n## b\narch: amd64\nswap: 0\nlxc.cap.drop:\nlxc.a: b\n");
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/edit/accepted", test_accepted);
    g_test_add_func("/edit/refused", test_refused);
    g_test_add_func("/edit/merges", test_merges);
    g_test_add_func("/edit/text", test_text);
    return g_test_run();
}
