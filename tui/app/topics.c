#include "tui/app/topics.h"

#include <stddef.h>

static const Topic table[] = {
    {"disable a storage", "enable offline unplugged rename",
     "Remove it instead: its data stays. Select it under Storage and press -. Adding it again "
     "brings its volumes and backups back.",
     "storage"},
    {"shrink a disk", "reduce smaller volume",
     "Disks cannot shrink. Add a smaller disk, and copy the data inside the guest.", "limits"},
    {"change a guest's number", "id vmid ctid renumber",
     "A number cannot change. Clone or restore the guest, with the new one in the field "
     "Number.",
     "guests"},
    {"privileged container", "unprivileged convert uid gid map idmap",
     "Back it up, and restore it as the other kind. The command is gantry backup restore, with "
     "--unprivileged or --unprivileged=no. ID maps are in its definition: press a, then E.",
     "containers"},
    {"scheduled snapshots", "snapshot schedule automatic rotate hourly",
     "Press b, open the tab Snapshots, and press + to add a job.", "snapshots"},
    {"out of memory", "oom killed killer",
     "An OOM kill in a container raises an event. For all kills, press L on the node, and "
     "search with / for oom. To raise a guest's limit, press e on it.",
     "containers"},
    {"hook script", "hookscript qemu args watchdog smbios",
     "It is set in the guest's spec, on the command line: gantry guest spec prints it.",
     "guests"},
    {"other options of a guest",
     "use tablet pointer acpi rtc local time kvm hardware virtualization sev tty count console "
     "mode",
     "Options that no form has are in its libvirt XML or LXC configuration. Press a, then E, "
     "to "
     "edit it.",
     "guests"},
    {"SPICE and audio", "sound rdp add device enhancements",
     "Gantry has neither. Use RDP, or press a and then V for VNC.", "guests"},
    {"a node's DNS servers", "host nameserver resolver resolv.conf search domain change set",
     "Press I on the node and open Network. /etc/hosts is edited in the node's shell, which S "
     "opens.",
     "networks"},
    {"disable a user", "lock suspend block expire account",
     "Take the user's role away, and revoke the tokens. Press - on those rows under Cluster, "
     "Users. Open sessions lose the role at once.",
     "users"},
    {"a user's password", "change set reset passwd login account",
     "Users log in with SSH keys; Gantry sets no password for them. To change a user's keys, "
     "press Enter on the account under Cluster, Users.",
     "users"},
    {"a group of users", "add create member membership groupadd",
     "Groups are Unix groups. Run groupadd NAME and adduser USER NAME in each node's shell "
     "(press S on the node). Then give a role to @NAME under Cluster, Users.",
     "users"},
    {"a custom role", "create privileges storage permissions",
     "The roles are viewer, operator and admin. Give one for the cluster, a pool or a guest "
     "under Cluster, Users. Storages have no permissions.",
     "users"},
    {"a storage's backup retention", "set keep prune-backups maxfiles",
     "Each backup job has its own: press b, then Enter. A job prunes only its own backups.",
     "backup"},
    {"a guest's log", "boot console output journal syslog crash init failed debug",
     "Its tab Log has an application's output, or a system's journal. In its "
     "Timeline, l opens a task's log. QEMU logs to /var/log/libvirt/qemu/NAME.log on the "
     "node.",
     "troubleshooting"},
    {"unlock a guest", "locked busy",
     "Only a running task locks a guest. Wait for it, or cancel it: press 6, and a on the "
     "task.",
     "troubleshooting"},
    {"give a disk to another guest", "reassign owner move",
     "Detach it, and attach it to the other guest as STORAGE:VOLUME.", "guests"},
    {"rename a cluster's node", "change hostname",
     "It must leave the cluster first. Change its host name, and join it again.", "clusters"},
    {"apply a network change", "pending revert discard configuration ifreload",
     "A node holds no network change pending. It applies at once, and is undone unless you "
     "confirm it.",
     "networks"},
    {"QEMU's monitor", "qemu monitor qmp", "Run virsh qemu-monitor-command on the node.",
     "guests"},
    {"migrate to another cluster", "remote convert vm container",
     "Back the guest up, and restore it there. VMs and containers cannot be converted.",
     "limits"},
    {"backups to S3 or tape", "cloud object bucket",
     "Press 4, then +, and add a storage of the kind s3. Gantry cannot write to tape.",
     "backup-s3"},
    {"a backup's configuration", "show config extract",
     "pvesm extractconfig VOLUME prints it in a node's shell.", "proxmox"},
    {"two-factor login", "2fa mfa totp tfa yubikey second factor",
     "SSH provides it on each node. Use hardware keys, or a PAM module such as pam_oath.",
     "users"},
    {"LDAP and Active Directory", "realm sssd openid oidc sso",
     "Join each node with sssd. Then give its users the group gantry and a role. There is no "
     "login by OpenID Connect.",
     "users"},
    {"TLS certificate", "acme letsencrypt ssl",
     "Only the HTTPS API has one. Replace api.pem and api.key in /var/lib/gantry-api, and "
     "restart gantry-api. Gantry has no ACME client.",
     "api"},
    {"package repositories", "license repository subscription enterprise sources",
     "Gantry uses Debian's. There is no subscription or separate repository.", "updates"},
    {"boot an older kernel", "pin grub",
     "Choose it in GRUB's menu. Hold its package with apt-mark to stay on it.", "updates"},
    {"metric server", "metrics influxdb graphite prometheus grafana zabbix monitoring",
     "Gantry pushes no metrics. Point Prometheus at /metrics of the HTTPS API.", "nodes"},
    {"OCI images", "docker registry pull application container",
     "Create a container with + and type docker://REGISTRY/NAME:TAG as its Template.",
     "applications"},
    {"scrub a ZFS pool", "spare cache zpool",
     "Use zpool in the node's shell. Press S on the node to open it.", "disks"},
    {"VLAN-aware bridges", "aware trunk",
     "Press 5, select the bridge, press e and tick VLAN aware. Do so on each node.",
     "networks"},
    {"Open vSwitch", "ovs bridge bond intport",
     "Gantry does not manage it. Use a VLAN-aware Linux bridge: press 5, then +.", "limits"},
    {"Wake-on-LAN", "wol wakeonlan",
     "Gantry cannot power a node on. Run wakeonlan or ipmitool in another node's shell: press "
     "S on it.",
     "nodes"},
    {"copy a file into a guest", "push pull transfer scp",
     "Use scp to the guest's address, or share a directory: ':add a device of the node'.",
     "guests"},
    {"expand a storage", "grow extend enlarge resize pool",
     "Grow its file system, volume group or ZFS pool in the node's shell: press S on the node.",
     "disks"},
    {"back up a node", "host backup configuration",
     "Gantry backs up guests and the cluster's settings, not a node's system. After "
     "reinstalling, use ':restore the cluster's settings' and ':restore all lost guests'.",
     "backup"},
    {"temperatures", "sensors fan",
     "Use lm-sensors in the node's shell. Press S on the node to open it.", "nodes"},
    {NULL},
};

const Topic *help_topics_get_all(void)
{
    return table;
}
