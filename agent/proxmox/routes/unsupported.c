/* Features that Gantry lacks, or lacks so far, but that clients query anyway. An error would
 * make them fail entirely, and an empty result is accurate. When one is implemented, move its
 * row to the file for that resource. */
#include "agent/proxmox/routes/route.h"

static json_t *answer_empty_list(const ProxmoxCall *call, GError **error)
{
    return json_array();
}

static json_t *answer_no_support_subscription(const ProxmoxCall *call, GError **error)
{
    return json_pack("{s:s}", "status", "notfound");
}

static json_t *answer_empty_object(const ProxmoxCall *call, GError **error)
{
    return json_object();
}

static const ProxmoxParameter any_parameters[] = {
    {"guest", PROXMOX_STRING},    {"poolid", PROXMOX_STRING},   {"type", PROXMOX_STRING},
    {"pending", PROXMOX_BOOLEAN}, {"running", PROXMOX_BOOLEAN}, PROXMOX_END};

#define NONE(path, what)                                                                       \
    PROXMOX_ONE("GET", path, any_parameters, .answer = answer_empty_list,                      \
                .help = what ", of which there are none")

const ProxmoxRoute proxmox_rows_absent[] = {
    NONE("/access/acl", "rights by path"),
    NONE("/access/groups", "groups of users"),
    NONE("/cluster/sdn/controllers", "controllers of EVPN or BGP"),
    NONE("/cluster/sdn/dns", "external DNS servers of zones"),
    {"GET", "/cluster/options", .answer = answer_empty_object,
     .help = "options of the datacenter"},
    {"GET", "/nodes/{node}/subscription", .answer = answer_no_support_subscription,
     .help = "the node's subscription"},
    {.verb = NULL},
};

/* ---- calls that are refused, and why ---- */

const char *proxmox_unsupported_path_advice(const char *path)
{
    static const struct {
        const char *pattern, *why;
    } absences[] = {
        /* The agent gives nobody a shell on its node: the console uses the user's own SSH
         * session. A shell ticket would turn every admin token into root access. */
        {"^/?nodes/[^/]+/(termproxy|vncshell|spiceshell|vncwebsocket)/?$",
         "no role or token of Gantry gives a shell on a node; log in with SSH, or press S on "
         "the node in the console"},
        {"^/?cluster/sdn/vnets/[^/]+/firewall(/|$)",
         "a virtual network has no firewall of its own; put the rules into a security group, "
         "and assign the group to its guests"},
        {"^/?nodes/[^/]+/(qemu|lxc)/[^/]+/spiceproxy/?$",
         "consoles are served by VNC and as text; use vncproxy or termproxy"},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(absences); i++)
        if (g_regex_match_simple(absences[i].pattern, path, G_REGEX_RAW, 0))
            return absences[i].why;
    return NULL;
}
