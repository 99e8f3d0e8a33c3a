/* What Proxmox's API reads from outside: configuration files, property strings, identifiers
 * of tasks, and whole requests, "VERB PATH JSON". The first byte says which. */
#include "agent/proxmox/routes/api.h"
#include "agent/proxmox/routes/upid.h"
#include "backend/base/error.h"
#include "backend/formats/pveconf/config.h"
#include "backend/guest/spec/list_syntax.h"
#include "backend/wire/message.h"

#include <stdint.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Whatever is taken from a file can be written again. */
static void try_file(GuestKind kind, const char *text)
{
    g_autoptr(GPtrArray) skipped = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GuestSpec) spec = proxmox_config_parse(kind, text, skipped);
    g_free(proxmox_config_print(spec));
}

static void try_vm(const char *text)
{
    try_file(GUEST_KIND_VM, text);
}

static void try_ct(const char *text)
{
    try_file(GUEST_KIND_CT, text);
}

/* What was read is written so that it is read as the same. */
static void try_property(const char *text)
{
    g_autoptr(json_t) parts = proxmox_property_parse(text, "file", NULL);
    if (!parts)
        return;

    g_autofree char *written = proxmox_property_print(parts, "file");
    g_autoptr(json_t) again = proxmox_property_parse(written, "file", NULL);
    if (!json_equal(parts, again))
        __builtin_trap();
}

/* A file gives none of these keys, and a call does. */
static void try_raw(const char *text)
{
    g_auto(GStrv) words = guest_args_split(text);
    g_autofree char *joined = words ? guest_args_join(words) : NULL;
    g_auto(GStrv) again = joined ? guest_args_split(joined) : NULL;
    if (words &&
        !(again && g_strv_equal((const char *const *)words, (const char *const *)again)))
        __builtin_trap();

    g_autoptr(GuestSpec) spec = guest_spec_new(GUEST_KIND_CT);
    g_autoptr(json_t) keys = json_pack("{s:s}", "lxc", text);
    if (proxmox_config_apply_to_spec(spec, keys, NULL, NULL))
        g_free(proxmox_config_print(spec));
}

static void try_upid(const char *text)
{
    g_auto(ProxmoxTask) task = {0};
    if (proxmox_upid_parse(text, &task, NULL))
        g_free(proxmox_upid_make(task.task, "guest.start", task.id, task.user));
}

static void ask(ProxmoxAgentCall *questions, guint count, gpointer user)
{
    for (guint i = 0; i < count; i++)
        wire_error_set(&questions[i].error, WIRE_ERROR_FAILED, "no");
}

static json_t *greeting(gpointer user, GError **error)
{
    return json_pack("{s:s,s:s,s:s}", "node", "n1", "user", "root", "role", "admin");
}

static void try_request(const char *text)
{
    static const ProxmoxAgents agents = {ask, greeting, NULL};
    g_auto(GStrv) words = g_strsplit(text, " ", 3);
    g_auto(ProxmoxApiResponse) answer = {0};
    if (g_strv_length(words) < 3)
        return;

    g_autoptr(json_t) params = json_loads(words[2], 0, NULL);
    proxmox_api_handle_request(&(ProxmoxRequest){words[0], words[1], params, FALSE}, &agents,
                               &answer);
    if ((answer.status != 200) != (answer.message != NULL))
        __builtin_trap();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static void (*const tries[])(const char *text) = {try_vm,   try_ct,      try_property,
                                                      try_upid, try_request, try_raw};
    if (size < 1)
        return 0;

    g_autofree char *text = g_strndup((const char *)data + 1, size - 1);
    if (g_utf8_validate(text, -1, NULL))
        tries[data[0] % G_N_ELEMENTS(tries)](text);
    return 0;
}
