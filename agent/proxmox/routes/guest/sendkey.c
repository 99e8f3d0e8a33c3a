/* Sends keys to a VM's keyboard, translating QEMU's key names to Linux's. */
#include "agent/proxmox/routes/route.h"

#include <string.h>

/* Keys whose Linux name is not just KEY_ plus the QEMU name, as it is for letters, digits and F
 * keys. */
static const char *const names[][2] = {{"ret", "ENTER"},
                                       {"spc", "SPACE"},
                                       {"ctrl", "LEFTCTRL"},
                                       {"alt", "LEFTALT"},
                                       {"shift", "LEFTSHIFT"},
                                       {"meta_l", "LEFTMETA"},
                                       {"ctrl_r", "RIGHTCTRL"},
                                       {"alt_r", "RIGHTALT"},
                                       {"shift_r", "RIGHTSHIFT"},
                                       {"meta_r", "RIGHTMETA"},
                                       {"pgup", "PAGEUP"},
                                       {"pgdn", "PAGEDOWN"},
                                       {"bracket_left", "LEFTBRACE"},
                                       {"bracket_right", "RIGHTBRACE"},
                                       {"caps_lock", "CAPSLOCK"},
                                       {"grave_accent", "GRAVE"},
                                       {"print", "SYSRQ"},
                                       {"less", "102ND"},
                                       {"kp_enter", "KPENTER"},
                                       {"menu", "COMPOSE"},
                                       {"asterisk", "KPASTERISK"},
                                       {"kp_multiply", "KPASTERISK"},
                                       {"kp_add", "KPPLUS"},
                                       {"kp_subtract", "KPMINUS"},
                                       {"kp_divide", "KPSLASH"},
                                       {"kp_decimal", "KPDOT"},
                                       {"kp_equals", "KPEQUAL"},
                                       {"num_lock", "NUMLOCK"},
                                       {"scroll_lock", "SCROLLLOCK"}};

static json_t *linux_keycode_name(const char *key)
{
    for (size_t i = 0; i < G_N_ELEMENTS(names); i++)
        if (strcmp(names[i][0], key) == 0)
            return json_sprintf("KEY_%s", names[i][1]);
    if (g_str_has_prefix(key, "kp_") && g_ascii_isdigit(key[3]) && !key[4])
        return json_sprintf("KEY_KP%c", key[3]);

    g_autofree char *upper = g_ascii_strup(key, -1);
    return json_sprintf("KEY_%s", upper);
}

/* Sends a combination like "ctrl-alt-delete"; clients send the next when this call returns. */
static json_t *sendkey(const ProxmoxCall *call, GError **error)
{
    json_t *pressed = json_array();
    SPLIT_EACH (key, call->args.key, "-")
        json_array_append_new(pressed, linux_keycode_name(key));
    json_decref(proxmox_rpc_and_wait(
        call, "guest.sendkey", json_pack("{s:s,s:o}", "guest", call->guest, "keys", pressed),
        error));
    return NULL;
}

static const ProxmoxParameter parameters[] = {
    {"key", PROXMOX_STRING, TRUE, .min = 1, .max = 128},
    {"skiplock", PROXMOX_BOOLEAN, .ignored = TRUE},
    PROXMOX_END};

const ProxmoxRoute proxmox_rows_sendkey[] = {
    {"PUT", VM_PATH "/sendkey", parameters, .answer = sendkey,
     .help = "presses keys on a VM's keyboard, as ctrl-alt-delete", .needs = PROXMOX_RUNNING},
    {.verb = NULL},
};
