#include "tui/app/action/action.h"

#include "tui/app/action/answers.h"
#include "tui/app/action/pending_action.h"
#include "tui/app/action/site.h"
#include "tui/app/form/cluster_forms.h"
#include "tui/app/form/network_form.h"

#include "backend/wire/message.h"
#include "backend/wire/method.h"
#include "backend/wire/params/guest.h"
#include "tui/app/form/firewall_form.h"
#include "tui/app/form/mount_form.h"
#include "tui/model/issues.h"
#include "tui/model/parameter.h"

#include <string.h>

#define ANY_ROW(id, words, key, place, does, call, text, ...)                                  \
    {                                                                                          \
        .name = id, .label = words, .menu = key, .where = place, .command = DO_##does,         \
        .method = call, .help = text, __VA_ARGS__                                              \
    }
/* Defines an action that does not depend on a guest's state. */
#define ROW(id, words, key, place, does, call, text, ...)                                      \
    ANY_ROW(id, words, key, place, does, call, text, .act = -1, __VA_ARGS__)
#define DO(id, words, its_keys, place, does, text, ...)                                        \
    ROW(id, words, NULL, place, does, NULL, text, .keys = its_keys, __VA_ARGS__)
#define VIEW(view, its_keys, text, ...)                                                        \
    DO("view." view, view, its_keys, IN_ANY, VIEW, text, .params = (view), __VA_ARGS__)
#define RUN(id, words, key, place, needed, call, steps, text, ...)                             \
    ROW(id, words, key, place, RUN, call, text, .needs = needed, .params = steps, __VA_ARGS__)
/* Defines an action that is available if the guest's state allows GUEST_ACTION_<its_act>. */
#define GUEST(id, words, key, its_act, does, call, text, ...)                                  \
    ANY_ROW(id, words, key, ON_GUEST, does, call, text, .act = GUEST_ACTION_##its_act,         \
            __VA_ARGS__)
#define ACT(id, words, key, its_act, asks, call, text, ...)                                    \
    GUEST(id, words, key, its_act, NONE, call, text, .danger = DANGER_##asks, __VA_ARGS__)
#define FORM(id, words, key, its_act, call, text, ...)                                         \
    GUEST(id, words, key, its_act, FORM, call, text, __VA_ARGS__)
#define DISK(call, words, key, text, needed, ...)                                              \
    FORM(call, words, key, DISK, call, text, .needs = needed, __VA_ARGS__)
/* Defines an action that opens a form for a guest, whatever the guest's state. */
#define OF_GUEST(id, words, key, call, text, needed, ...)                                      \
    ROW(id, words, key, ON_GUEST, FORM, call, text, .needs = AT_GUEST | (needed), __VA_ARGS__)
#define NODE_FORM(id, words, call, needed, text, ...)                                          \
    ROW(id, words, NULL, ON_NODE, FORM, call, text, .needs = AT_NODE | (needed), __VA_ARGS__)
/* Defines an action that opens a form, and needs no selected object. */
#define ANYWHERE(id, words, call, text, ...)                                                   \
    ROW(id, words, NULL, IN_ANY, FORM, call, text, .needs = AT_NODE, __VA_ARGS__)
/* Defines an action on the selected list row, which supplies some or all of its parameters. */
#define OF_ROW(id, words, does, call, text, ...)                                               \
    ROW(id, words, NULL, 0, does, call, text, __VA_ARGS__)
/* Needs a selected row in a guest's tab (view/guest/guest_pages.c). */
#define OF_TAB(id, words, does, call, text, ...)                                               \
    OF_ROW(id, words, does, call, text, .retired = true, __VA_ARGS__)
/* Defines an action, found by search, that opens a tab of the selected guest or node. */
#define TAB(id, words, place, tab, text, also)                                                 \
    ROW(id, words, NULL, place, OPEN, NULL, text, .params = (tab), .synonyms = (also))

#define OBJECTS (ON_NODE | ON_GUEST | ON_STORAGE | ON_LINK | ON_TASK | ON_EVENT | ON_ALARM)

#define AT_NODE  (RUN_ON_NODE | RUN_AT_NODE)
#define AT_GUEST (AT_NODE | RUN_ON_GUEST)
#define AT_LINK  (AT_NODE | RUN_ON_LINK)
#define QUORATE  (RUN_BY_MEMBER | RUN_QUORATE)

/* Form fields that are shown up front rather than under "More". */
#define USUAL_OF_NICS "bridge vlan address gateway"
#define USUAL_OF_GUESTS                                                                        \
    "start onboot number ostype image iso press_key template storage disk discard cores "      \
    "cpu memory swap volume "                                                                  \
    "bios secureboot tpm nesting user password sshkeys boot revert " USUAL_OF_NICS
#define HA_FORM                                                                                \
    .form = cluster_form_ha, .then = cluster_form_build_affinity_call,                         \
    .usual = "prefer priority"
#define RESTORE_FIELDS                                                                         \
    "name number over to live disks unique old_settings drop_snapshots salvage trust "         \
    "bandwidth"

/* Drops the start order and delay, which the form prefills, if autostart is turned off. */
static void drop_start_order_unless_autostart(json_t *params)
{
    if (!json_is_false(json_object_get(params, "enable")))
        return;
    json_object_del(params, "order");
    json_object_del(params, "delay");
}

static const char *follow_up_with_guest_start(const json_t *params, const char *name,
                                              json_t **next)
{
    *next = json_pack("{s:s}", "guest", guest_stop_params(params).guest);
    return "guest.start";
}

static const Action table[] = {
    DO("open", "open", "Enter", OBJECTS, OPEN, "open the selected row"),
    DO("back", "back", "Esc Backspace", IN_ANY, BACK,
       "clear the filter and marks, or go back to the previous view"),
    DO("menu", "actions", "a", OBJECTS | IN_CLUSTER, MENU,
       "list the actions for the marked rows, or for this one"),
    DO("palette", "search", ": Ctrl-P", IN_ANY, PALETTE,
       "search for an object, an action or a view"),
    DO("switch", "tree or tabs", "i F6", IN_GUESTS | IN_OBJECT, SWITCH,
       "move between the tree and the selected row's tabs"),
    DO("span", "hour/day", "z", IN_CHARTS, SPAN,
       "switch the charts between hour, day and month"),
    DO("filter", "filter", "/", IN_TABLE, FILTER,
       "text and fields: web state:running cpu>50 tag:prod !node:node1 name:~^db"),
    DO("mark", "mark", "Space", IN_TABLE, MARK, "mark the row, or unmark it"),
    DO("range", "range", "v", IN_TABLE, RANGE, "start or end a range of marked rows"),
    DO("mark.all", "mark all", "*", IN_TABLE, MARK_ALL, "mark all rows that are shown"),
    DO("unmark", "unmark all", "U", IN_TABLE, UNMARK, "remove all marks"),
    DO("sort", "sort", "s", IN_TABLE, SORT, "choose the column to sort by"),
    DO("reverse", "reverse", "r", IN_TABLE, REVERSE, "reverse the sort order"),
    DO("columns", "columns", "o", IN_TABLE, COLUMNS, "choose and order the columns"),
    DO("columns.next", "column set", "w", IN_GUESTS, COLUMN_SET,
       "step through the columns for load, protection and network",
       .synonyms = "load traffic iops last backup"),
    DO("fold", "fold", "f", IN_GUESTS, FOLD, "hide or show the rows of a node, pool or tag",
       .synonyms = "unfold collapse expand"),

    DO("console", "console", "c", ON_GUEST, CONSOLE, "open the guest's serial or text console",
       .synonyms = "terminal xterm.js tty"),
    DO("shell", "shell", "S", ON_GUEST | ON_NODE, SHELL,
       "open a root shell in the container or node",
       .synonyms = "terminal ssh ping traceroute connectivity"),
    ROW("node.agent", "restart the agent", NULL, ON_NODE, SHELL, NULL,
        "types the command in the node's shell; guests keep running",
        .params = ISSUE_RESTART_AGENT,
        .synonyms = "gantryd silent hung unknown question mark pveproxy pvedaemon pvestatd"),
    DO("definition", "definition", "x", ON_GUEST, DEFINITION,
       "show the guest's libvirt XML or LXC configuration", .synonyms = "xml configuration"),
    DO("syslog", "log", "L", ON_NODE, SYSLOG, "show the end of the node's system log",
       .synonyms = "logs syslog journal dmesg system"),
    ROW("node.unsaved", "unsaved definitions", NULL, ON_NODE, UNSAVED, "node.unsaved",
        "show the guests' definitions that the node set aside", .synonyms = "aside"),
    TAB("tab.now", "why it is slow or down", ON_GUEST, "Now",
        "show what it waits for, its processes and its last changes", "processes waiting"),
    TAB("tab.hardware", "hardware", ON_GUEST, "Settings",
        "show and change the guest's devices and options",
        "cloud-init cloudinit boot order cdrom cpu memory ram resources options dns network "
        "devices details summary"),
    TAB("tab.snapshots", "snapshots", ON_GUEST, "Snapshots", "list the guest's snapshots",
        "listsnapshot"),
    TAB("tab.firewall", "its firewall", ON_GUEST | ON_NODE, "Firewall",
        "list its firewall rules",
        "ports options alias ipset security group locked out lockout"),
    TAB("tab.backups", "its backups", ON_GUEST, "Backups", "list the guest's backups", NULL),
    TAB("tab.history", "its timeline", ON_GUEST | ON_NODE, "Timeline",
        "list what was done to it and by whom, and undo it",
        "task history changed errors failed who when"),
    TAB("tab.summary", "its charts", ON_GUEST | ON_NODE, "Charts", "show its load over time",
        "summary slow performance graphs usage uptime status statistics load io delay"),
    TAB("tab.machine", "machine and versions", ON_NODE, "Machine",
        "show the node's CPUs, memory, file systems and versions",
        "kernel package pveversion hardware"),
    TAB("tab.network", "its network", ON_NODE, "Network", "list the node's interfaces",
        "bridges bonds vlans ip address gateway"),
    TAB("tab.devices", "PCI and USB devices", ON_NODE, "Devices",
        "list the node's devices and IOMMU groups", "iommu lspci lsusb gpu"),
    TAB("tab.updates", "updates", ON_NODE, "Updates", "list the node's pending updates",
        "apt packages changelog"),
    TAB("tab.disks", "physical disks", ON_NODE, "Disks",
        "list the node's disks and their health",
        "smart degraded wearout replace initialize gpt"),
    TAB("tab.services", "services", ON_NODE, "Services", "list the node's services",
        "systemd units libvirtd"),
    DO("copy", "copy", "Ctrl-Y", IN_ANY, COPY,
       "copy the command, error or address to the clipboard", .synonyms = "clipboard yank"),
    DO("retry", "connect now", "Ctrl-R", IN_ANY, RETRY, "reconnect to lost nodes now"),
    ANYWHERE("guest.create", "create a guest", "guest.create",
             "create a VM or container on the selected node, or the best one", .keys = "+",
             .synonyms = "new", .places = true, .usual = USUAL_OF_GUESTS),

    ROW("storage.add", "add a storage", "A", ON_STORAGE | IN_ANY, FORM, "storage.add",
        "add storage for disks, images and backups", .needs = AT_NODE,
        .rare = "mountpoint options config limit nodes unchecked replace",
        .shows = console_show_backup_key_dialog,
        .synonyms = "nfs cifs smb iscsi lvm zfs mount share nas pbs proxmox backup server "
                    "directory lvm-thin btrfs rbd cephfs s3 bucket cloud"),

    ANYWHERE("pool.add", "add a pool", "pool.add", "create a named group of guests",
             .synonyms = "resource"),

    ANYWHERE("backup.job.add", "add a backup job", "backup.job_add",
             "back up guests on a schedule", .synonyms = "schedule automatic"),
    ANYWHERE("backup.restore", "restore a lost guest", "backup.restore",
             "restore any backup available on the node", .only = RESTORE_FIELDS,
             .confirms = "over"),
    ANYWHERE("backup.verify", "verify backups", "backup.verify",
             "read every backup and list the damaged ones", .reports = true,
             .synonyms = "check corrupt integrity"),
    /* The next three actions belong to the backup job list, which supplies the job's name. */
    OF_ROW("backup.job.set", "change a backup job", FORM, "backup.job_set",
           "change the job's schedule, guests and retention", .needs = AT_NODE,
           .synonyms = "retention keep disable enable pause exclude time mode email"),
    OF_ROW("backup.job.run", "run a backup job", NONE, "schedule.run",
           "run the job now, on all its nodes", .needs = AT_NODE,
           .synonyms = "start retry repeat"),
    OF_ROW("backup.job.remove", "remove a backup job", NONE, "schedule.remove",
           "remove the job and keep its backups", .danger = DANGER_ASK,
           .needs = AT_NODE | RUN_TAKES),

#include "tui/app/action/page_actions.inc"

    ACT("guest.start", "start", "s", START, NONE, "guest.start", "start the guest"),
    ACT("guest.start.paused", "start paused", "P", START, NONE, "guest.start",
        "start the guest, and pause it at once", .params = "{\"paused\":true}",
        .synonyms = "freeze cpu at startup"),
    ACT("guest.shutdown", "shut down", "d", SHUTDOWN, ASK, "guest.shutdown",
        "ask the guest to shut down; give up after 180 s",
        .synonyms = "shutdown poweroff power off halt"),
    ACT("guest.shutdown.stop", "shut down, then stop", "D", SHUTDOWN, ASK, "guest.shutdown",
        "ask the guest to shut down; stop it after 180 s", .params = "{\"then\":\"stop\"}"),
    ACT("guest.reboot", "reboot", "b", REBOOT, ASK, "guest.reboot", "ask the guest to reboot",
        .synonyms = "restart"),
    ACT("guest.apply", "apply pending changes", NULL, REBOOT, ASK, "guest.reboot",
        "shut the guest down and start it", .params = "{\"apply\":true}",
        .synonyms = "activate settings next start"),
    ACT("guest.pause", "pause", "p", PAUSE, ASK, "guest.pause", "freeze the guest in memory",
        .synonyms = "suspend"),
    ACT("guest.resume", "resume", "u", RESUME, NONE, "guest.resume",
        "let the paused guest run again", .synonyms = "unpause unfreeze continue"),
    ACT("guest.save", "save", "w", SAVE, ASK, "guest.save",
        "save the VM's memory to disk and stop the VM", .synonyms = "hibernate suspend"),
    ACT("guest.discard", "discard the saved state", NULL, DISCARD, ASK, "guest.discard",
        "delete the saved memory; the next start is a cold boot", .synonyms = "hibernation"),
    ACT("guest.stop", "stop", "t", STOP, ASK, "guest.stop",
        "like a power cut: unwritten data is lost", .synonyms = "kill destroy force power off"),
    ACT("guest.cycle", "force a stop and start", NULL, STOP, ASK, "guest.stop",
        "like a power cut: unwritten data is lost; applies pending changes", .params = "{}",
        .then = follow_up_with_guest_start, .tells_then = true,
        .synonyms = "power cycle cold hard hung frozen"),
    ACT("guest.reset", "reset", NULL, RESET, ASK, "guest.reset",
        "like the reset button: unwritten data is lost", .synonyms = "hard"),
    ACT("guest.autostart", "start with the node", "o", AUTOSTART, NONE, "guest.autostart",
        "start the guest when its node boots", .params = "{\"enable\":true}",
        .synonyms = "onboot autostart at boot"),
    ACT("guest.autostart.off", "do not start with the node", "O", AUTOSTART, NONE,
        "guest.autostart", "leave the guest off when its node boots",
        .params = "{\"enable\":false}", .synonyms = "disable onboot autostart at boot"),
    ACT("guest.cad", "send Ctrl-Alt-Del", NULL, SENDKEY, ASK, "guest.sendkey",
        "reboots many guest operating systems",
        .params = "{\"keys\":[\"KEY_LEFTCTRL\",\"KEY_LEFTALT\",\"KEY_DELETE\"]}"),
    FORM("guest.sendkey", "send keys", NULL, SENDKEY, "guest.sendkey",
         "press keys on the VM's keyboard", .button = "Send", .synonyms = "sendkey sysrq"),
    ACT("guest.nmi", "send an NMI", NULL, NMI, ASK, "guest.nmi",
        "triggers a crash dump in many systems"),
    GUEST("guest.migrate", "migrate", "m", MIGRATE, MOVE, "guest.migrate",
          "migrate to another node; shows a plan first", .keys = "m", .synonyms = "move"),
    RUN("guest.take", "take it over", NULL, ON_GUEST,
        RUN_ON_NODE | RUN_ON_GUEST | RUN_MISSING | QUORATE, "guest.take", NULL,
        "take the guest over on another node; its old node must be off: running the guest "
        "twice destroys its disks",
        .confirms = "node", .button = "Take over"),
    FORM("guest.turn", "set the start order", "r", AUTOSTART, "guest.autostart",
         "set the guest's start order and delay at boot",
         .compose = drop_start_order_unless_autostart, .button = "Save",
         .synonyms = "startup shutdown onboot autostart delay"),
    ACT("guest.rename", "rename", "n", RENAME, NONE, "guest.rename",
        "give the guest another name", .field = "name", .synonyms = "change hostname name"),
    ACT("guest.delete", "delete, keep its disks", NULL, DELETE, NAME, "guest.delete",
        "its disks are kept, as volumes that no guest uses", .synonyms = "remove destroy"),
    ACT("guest.delete.disks", "delete with its disks", NULL, DELETE, NAME, "guest.delete",
        "all data on its disks is lost", .params = "{\"all_disks\":true}",
        .synonyms = "remove destroy"),
    FORM(
        "guest.configure", "change its settings", "e", CONFIGURE, "guest.configure",
        "edit CPU, memory, disks, network and logins", .keys = "e",
        .synonyms =
            "reset root password ssh keys memory cpu type ram cores boot order options "
            "guest agent docker nesting features ballooning uefi bios dns "
            "add efi disk serial port display "
            "nested virtualization tpm state swap hugepages machine type cloud-init regenerate "
            "image drive processors sockets numa affinity limit units scsi controller qemu "
            "os virtio rng graphic card vga domain server ip config upgrade packages "
            "public key secure ovmf cloudinit",
        .usual = USUAL_OF_GUESTS),
    FORM("guest.clone", "clone", "C", CLONE, "guest.clone",
         "copy the guest, with a new name, addresses and keys", .needs = RUN_ON_ONE,
         .synonyms = "copy duplicate full linked"),
    RUN("guest.edit", "edit its definition", "E", ON_GUEST, AT_GUEST, "guest.define",
        "-H {at} guest edit {guest}", "edit the XML or LXC configuration in your editor"),
    ACT("guest.template", "make it a template", NULL, TEMPLATE, ASK, "guest.template",
        "a template can be cloned, but not started", .synonyms = "convert to"),
    ACT("guest.template.off", "make it a guest again", NULL, TEMPLATE, ASK, "guest.template",
        "the template must have no linked clones", .params = "{\"off\":true}"),
    OF_GUEST("guest.identify", "settle its identity", NULL, "guest.identify",
             "say whether it is still the same container", RUN_ON_ONE, .button = "Decide"),
    DISK("guest.disk_add", "add a disk", "A", "add a new disk, even while the guest runs", 0,
         .synonyms = "mount point second volume hard drive"),
    DISK("guest.disk_attach", "attach a disk", NULL, "attach an unused volume", RUN_ON_ONE,
         .usual = "path", .synonyms = "reattach existing"),
    DISK("guest.disk_detach", "detach a disk", NULL, "its data is kept, as an unused disk",
         RUN_TAKES, .synonyms = "remove delete mount point cd drive"),
    ROW("tab.unused", "delete an unused disk", NULL, ON_GUEST, OPEN, NULL,
        "opens Settings: select the disk and press -", .params = "Settings", .needs = RUN_TAKES,
        .synonyms = "detached"),
    DISK("guest.disk_resize", "enlarge a disk", "z", "grow a disk, even while the guest runs",
         0, .synonyms = "resize grow extend expand increase size root rootfs hard mount point"),
    DISK("guest.disk_move", "move a disk", "M",
         "move a disk to another storage, even while a VM runs", 0,
         .synonyms = "storage migration convert format qcow2 raw root rootfs hard"),
    DISK("guest.disk_set", "change a disk", NULL,
         "set a disk's bus, cache, discard and SSD emulation", RUN_ON_VM,
         .usual = "bus cache discard ssd",
         .synonyms = "trim discard ssd cache io limit iops bandwidth thread async read-only "
                     "hard bus sata scsi virtio"),
    OF_TAB("guest.disk_backup", "include in backups, or not", FORM, "guest.disk_backup",
           "include this disk in backups, or exclude it", .button = "Save"),
    OF_TAB("guest.disk_replicate", "include in replicas, or not", FORM, "guest.disk_replicate",
           "include this disk in replicas, or exclude it", .button = "Save"),
    DISK("guest.disk_import", "import a disk", NULL, "add a copy of an image as a new disk",
         RUN_ON_VM, .usual = "storage", .synonyms = "importdisk qcow2 vmdk raw"),
    DISK("guest.nic_add", "add a network interface", NULL,
         "connect the guest to another network", 0, .usual = USUAL_OF_NICS,
         .synonyms = "nic card device"),
    DISK("guest.nic_set", "change a network interface", NULL,
         "set its bridge, VLAN and address", 0, .usual = USUAL_OF_NICS,
         .synonyms =
             "nic card static ip ipv6 dhcp gateway mac address mtu vlan tag rate limit "
             "disconnect bridge device model e1000 virtio multiqueue link down firewall"),
    DISK("guest.nic_remove", "remove a network interface", NULL,
         "disconnects the guest from that network", RUN_TAKES, .synonyms = "nic card device"),
    DISK("guest.reconnect", "reattach to its bridges", NULL,
         "after a bridge has lost the guest's port", 0, .synonyms = "ifdown ifup"),
    DISK("guest.drive_add", "add a CD drive", NULL, "add a drive, e.g. for Windows drivers",
         RUN_ON_VM, .synonyms = "windows virtio drivers cdrom dvd"),
    DISK("guest.insert", "insert a CD", "i", "put an ISO into the VM's drive", RUN_ON_VM,
         .synonyms = "cdrom dvd mount attach iso change media image"),
    DISK("guest.eject", "eject a CD", "I", "empty the VM's drive", RUN_ON_VM,
         .synonyms = "cdrom dvd iso unmount remove media"),
    DISK("guest.device_add", "add a device of the node", NULL,
         "bind-mount a directory, or pass a PCI or USB device or a disk through", 0,
         .synonyms = "pci usb passthrough gpu directory bind mount point virtiofs tun share"),
    TAB("tab.device", "change a device", ON_GUEST, "Settings",
        "opens Settings: press Enter on the device or mount",
        "bind mount point source path read-only"),
    OF_TAB("guest.device_set", "change a device", FORM, "guest.device_set",
           "set a device's source and target"),
    OF_TAB("guest.mount_set", "change a device", FORM, "guest.change",
           "set the source and target of a directory or disk", .form = mount_form,
           .compose = mount_form_apply_fields_to_spec),
    DISK("guest.device_remove", "remove a device", NULL,
         "the node keeps it, and no data is deleted", RUN_TAKES,
         .synonyms = "pci usb passthrough gpu bind mount point"),
    TAB("tab.disk_backup", "exclude a disk from backups", ON_GUEST, "Settings",
        "or from replication; opens Settings: press Enter on the disk or mount point",
        "include skip"),
    FORM("guest.revert", "undo pending changes", NULL, CONFIGURE, "guest.revert",
         "discard changes pending a restart", .synonyms = "revert"),
    RUN("guest.tune", "tune for speed", NULL, ON_GUEST, AT_GUEST | RUN_ON_VM, "guest.tune",
        "-H {at} guest tune {guest}", "shows what would make the VM faster, and asks",
        .synonyms = "optimize io_uring"),
    RUN("guest.tune_application", "tune the application", NULL, ON_GUEST, AT_GUEST | RUN_ON_CT,
        "guest.tune", "-H {at} guest tune {guest}",
        "shows what an older application lacks of Docker's surroundings, and asks",
        .synonyms = "cgroup ulimit"),
    FORM("guest.enroll_keys", "enroll Secure Boot certificates", NULL, CONFIGURE,
         "guest.enroll_keys", "add Microsoft's of 2023; suspend BitLocker first",
         .needs = RUN_ON_VM, .synonyms = "uefi efi keys"),
    DO("guest.logs", "its log", "L", ON_GUEST, OPEN,
       "show an application's output, or a system's journal", .params = "Log",
       .synonyms = "application output logs stdout tail journal syslog"),
    DISK("guest.update", "update its image", "U",
         "restart an application from a new OCI image, with the same volumes",
         RUN_ON_CT | RUN_ON_ONE, .usual = "template require_check", .button = "Update",
         .synonyms = "replace docker pull"),
    RUN("guest.update_plan", "check its image", NULL, ON_GUEST, AT_GUEST | RUN_ON_CT,
        "guest.update_plan", "-H {at} guest update {guest} --plan",
        "shows whether its OCI image has changed, and data outside the volumes",
        .synonyms = "digest"),
    RUN("guest.view", "screen in a pane", "W", ON_GUEST, AT_GUEST | RUN_ON_VM | RUN_IN_PANE,
        "guest.display", "-H {at} guest view {guest}",
        "use the VM's screen and keyboard in this terminal"),
    RUN("guest.display", "show its screen", "V", ON_GUEST, AT_GUEST | RUN_ON_VM,
        "guest.display", "-H {at} guest display {guest}",
        "open the VM's screen in your VNC viewer", .outcome = "The VNC viewer has disconnected",
        .synonyms = "vnc novnc display graphical console"),
    FORM("guest.snapshot", "take a snapshot", "v", SNAPSHOT, "guest.snapshot",
         "save the disks' state, and optionally the memory",
         .synonyms = "create add new include ram vmstate"),
    FORM("guest.rollback", "roll back", "R", ROLLBACK, "guest.rollback",
         "return to a snapshot; later writes are lost", .only = "start old_settings",
         .button = "Roll back", .synonyms = "rollback revert restore snapshot"),
    FORM("guest.snapshot.delete", "delete a snapshot", NULL, SNAPSHOT_DELETE,
         "guest.snapshot_delete", "the guest and its other snapshots stay as they are",
         .confirms = "snapshot"),
    FORM("snapshot.drop", "drop automatic snapshots", NULL, SNAPSHOT_DELETE, "snapshot.drop",
         "delete those that jobs took, except protected ones", .button = "Delete"),
    FORM("guest.snapshot.set", "describe a snapshot", NULL, SNAPSHOT_SET, "guest.snapshot_set",
         "change the note about a snapshot", .synonyms = "edit description"),
    ROW("guest.pool", "put into a pool", NULL, ON_GUEST, NONE, "guest.set",
        "assign the guest to an existing pool; leave it empty for none", .field = "pool",
        .button = "Save", .synonyms = "add move remove from member resource"),
    ROW("guest.tags", "tag", "T", ON_GUEST, NONE, "guest.set",
        "add tags, or remove them: web -test", .keys = "T", .field = "tags",
        .synonyms = "add remove tags labels"),
    ROW("guest.protect", "protect from deletion", "K", ON_GUEST, NONE, "guest.set",
        "the guest and its disks can then not be deleted", .params = "{\"protection\":true}",
        .synonyms = "protection prevent protected"),
    ROW("guest.protect.off", "allow deletion", NULL, ON_GUEST, NONE, "guest.set",
        "end the guest's protection", .params = "{\"protection\":false}",
        .synonyms = "protection off unprotect disable remove"),
    RUN("guest.notes", "edit the notes", "N", ON_GUEST, AT_GUEST, "guest.set",
        "-H {at} guest notes {guest}", "edit the guest's notes in your editor",
        .outcome = "Notes saved", .synonyms = "description comment"),
    OF_GUEST("guest.backup", "back up", "B", "backup.run",
             "back up the guest, even while it runs", 0, .synonyms = "backup now vzdump mode",
             .keys = "B", .button = "Back up"),
    OF_GUEST("guest.restore", "restore from a backup", "F", "backup.restore",
             "restore as a new guest, or over this one", RUN_ON_ONE, .only = RESTORE_FIELDS,
             .confirms = "over", .synonyms = "qmrestore overwrite"),
    OF_GUEST("guest.backup.set", "protect or note a backup", NULL, "backup.set",
             "a protected backup is never deleted", RUN_ON_ONE, .only = "protected notes",
             .button = "Save", .synonyms = "change protection edit notes"),
    OF_GUEST("guest.backup.delete", "delete a backup", NULL, "backup.delete",
             "the next clean-up reclaims the backup's space", RUN_ON_ONE, .only = ""),
    OF_TAB("guest.restore.new", "restore as a new guest", FORM, "backup.restore",
           "leaves this guest unchanged",
           .only = "name number to live disks unique salvage trust"),
    OF_TAB("guest.restore.over", "restore over this guest", FORM, "backup.restore",
           "replace the guest's disks from backup", .only = "to live disks salvage trust",
           .confirms = "over"),
    OF_TAB("guest.unused.delete", "delete the unused disk", NONE, "volume.delete",
           "its data is lost"),
    OF_TAB("guest.revert.row", "undo the pending change", NONE, "guest.revert",
           "keep the guest's current setting"),
    OF_TAB("undo.restore", "restore this backup", NONE, "backup.restore",
           "replace the guest's disks", .confirms = "over"),
    OF_GUEST("ha.add", "make highly available", "H", "ha.add",
             "enable failover; needs 3 nodes and shared disks", 0, .keys = "H", HA_FORM,
             .button = "Enable", .synonyms = "ha high availability manage resource"),
    OF_GUEST("guest.prefer", "set a preferred node", NULL, "rule.add",
             "keep the guest on that node while it is up", RUN_ON_ONE,
             .params = "{\"kind\":\"prefer\"}", .button = "Save",
             .synonyms = "prefer affinity ha group pin home failback"),
    ROW("ha.remove", "end high availability", NULL, ON_GUEST, NONE, "ha.remove",
        "the guest keeps running, but no longer fails over", .danger = DANGER_ASK,
        .synonyms = "remove disable ha"),
    ROW("node.guests.start", "start its guests", "s", ON_NODE, GUESTS, NULL,
        "start all stopped guests of the node", .params = "guest.start",
        .synonyms = "bulk all startall vms containers"),
    ROW("node.guests.shutdown", "shut down its guests", "t", ON_NODE, GUESTS, NULL,
        "shut down all running guests of the node", .params = "guest.shutdown",
        .danger = DANGER_ASK, .synonyms = "bulk all shutdown stop stopall"),
    ROW("node.drain", "drain", "d", ON_NODE, MOVE, "node.drain",
        "migrate all guests away; shows a plan first", .needs = AT_NODE | RUN_CLUSTERED,
        .synonyms = "evacuate maintenance mode move bulk migrate all guests migrateall empty"),
    ROW("node.undrain", "undrain", "u", ON_NODE, MOVE, "node.undrain",
        "bring drained guests back; shows a plan first", .needs = AT_NODE | RUN_CLUSTERED,
        .synonyms = "end exit disable maintenance mode"),
#include "tui/app/action/update_actions.inc"
    RUN("guest.recover", "recover its guests", "g", ON_NODE | IN_CLUSTER,
        RUN_ON_NODE | RUN_MISSING | QUORATE, "guest.recover", NULL,
        "start a lost node's guests on other nodes; shows a plan first", .recovery = true,
        .synonyms = "take lost dead failover node down"),
    RUN("guest.recover.planned", "recover its guests", NULL, 0,
        RUN_ON_NODE | RUN_MISSING | QUORATE, "guest.recover", NULL,
        "the node must be off: a guest that runs twice destroys its disks", .retired = true),
    RUN("cluster.create", "make a cluster", "c", ON_NODE | IN_CLUSTER, AT_NODE | RUN_ALONE,
        "cluster.create", NULL, "create a cluster on this node, which others can join",
        .form = cluster_form_create, .button = "Create"),
    RUN("cluster.join", "join nodes", "n", IN_CLUSTER, QUORATE, "cluster.add",
        "-H {member} cluster join {nodes} --link0={link0} --link1={link1}",
        "add nodes to this cluster; shows a plan, then asks", .form = cluster_form_join,
        .synonyms = "add new node", .rare = "link0 link1"),
    RUN("cluster.enter", "join another cluster", "o", ON_NODE | IN_CLUSTER, AT_NODE | RUN_ALONE,
        "cluster.accept", "-H {host} cluster join {at}",
        "join this node to another cluster; shows a plan, then asks",
        .form = cluster_form_enter),
    RUN("cluster.leave", "leave the cluster", NULL, ON_NODE | IN_CLUSTER,
        RUN_TAKES | AT_NODE | RUN_CLUSTERED, "cluster.leave", NULL,
        "the node keeps its guests, and they keep running", .synonyms = "remove node"),
    RUN("cluster.remove", "remove a dead node", NULL, ON_NODE | IN_CLUSTER,
        RUN_TAKES | RUN_ON_NODE | RUN_MISSING | QUORATE, "cluster.remove",
        "-H {member} cluster remove {node} --confirm={confirm}",
        "remove a node that is off for good", .synonyms = "delete delnode lost forget"),
    RUN("cluster.expected", "expect fewer votes", "e", IN_CLUSTER, RUN_TAKES | RUN_BY_MEMBER,
        "cluster.expected", NULL, "regain quorum while some nodes are off",
        .form = cluster_form_expected, .button = "Go on", .synonyms = "pvecm expected quorum"),
    RUN("cluster.address", "change an address", "a", ON_NODE | IN_CLUSTER,
        RUN_ON_NODE | RUN_CLUSTERED | QUORATE, "cluster.address",
        "-H {member} cluster address {node} {link} {address}",
        "change a node's address on a cluster link", .form = cluster_form_address),
    RUN("cluster.link.add", "add a link", "l", IN_CLUSTER, QUORATE, "cluster.link_add",
        "-H {member} cluster link add {addresses}", "add another link between all nodes",
        .form = cluster_form_link_add),
    RUN("cluster.link.remove", "remove a link", "L", IN_CLUSTER, RUN_TAKES | QUORATE,
        "cluster.link_remove", "-H {member} cluster link remove {link}",
        "the cluster uses the remaining links", .form = cluster_form_link_remove),
    RUN("cluster.device.add", "add a quorum device", "d", IN_CLUSTER, QUORATE,
        "cluster.device_add",
        "-H {member} cluster device add {host} --address={address} --algorithm={algorithm}",
        "add an external vote, for an even number of nodes", .form = cluster_form_device,
        .synonyms = "qdevice qnetd witness"),
    /* The word "present" is a dummy host argument: the command looks up the cluster's quorum
     * device itself, and names it when it shows what it will do. */
    RUN("cluster.device.remove", "remove the quorum device", "D", IN_CLUSTER,
        RUN_TAKES | QUORATE, "cluster.device_remove",
        "-H {member} cluster device remove present",
        "quorum then counts only the nodes' votes"),
    RUN("cluster.rename", "rename the cluster", "r", IN_CLUSTER, QUORATE, "cluster.rename",
        "-H {member} cluster rename {name}", "restarts corosync on one node at a time",
        .form = cluster_form_rename),
    RUN("cluster.rekey", "make a new key", "k", IN_CLUSTER, QUORATE, "cluster.rekey",
        "-H {member} cluster rekey",
        "replace the cluster's key, which locks out removed nodes"),
    RUN("network.set", "change the network", "e", ON_LINK, AT_LINK, "network.set",
        "-H {at} network set", "the node reverts the change unless you confirm it",
        .synonyms = "node bridge vlan aware ip address gateway mtu ports interface bond",
        .form = network_form_set, .rare = "mtu post-up"),
    RUN("network.add", "add a network", "n", ON_LINK | IN_ANY, AT_NODE, "network.add",
        "-H {at} network add", "add a bridge, VLAN, bond or VXLAN; you must confirm it",
        .synonyms = "create bridge vlan bond lacp linux interface", .form = network_form_add,
        .rare = "mtu post-up"),
    RUN("network.bridge", "make a bridge for guests", "b", ON_LINK, AT_LINK, "network.bridge",
        "-H {at} network bridge {network}",
        "a new bridge takes over this NIC's addresses; you must confirm it"),
    RUN("network.remove", "remove the network", NULL, ON_LINK, RUN_TAKES | AT_LINK,
        "network.remove", "-H {at} network remove {network}",
        "remove an unused network; you must confirm it"),
    NODE_FORM("node.rename", "change the host name", "node.rename", RUN_ALONE,
              "rename the node", .synonyms = "rename node hostname"),
    NODE_FORM("node.time", "set the time", "node.time", 0, "set the time zone and time servers",
              .synonyms = "ntp timezone clock zone"),
    NODE_FORM("node.key.add", "add an SSH key", "node.key_add", 0,
              "let a public key log in as root"),
    NODE_FORM("node.key.remove", "remove an SSH key", "node.key_remove", RUN_TAKES,
              "revoke a key's root login"),
    ROW("task.cancel", "cancel the task", "c", ON_TASK, NONE, "task.cancel",
        "stop the task; its work is undone or completed", .danger = DANGER_ASK,
        .synonyms = "abort kill stop"),

    DO("up", "up", "k Up", IN_TABLE, UP, "go up a row"),
    DO("down", "down", "j Down", IN_TABLE, DOWN, "go down a row"),
    DO("left", "columns left", "h Left", IN_TABLE, LEFT, "scroll the columns"),
    DO("right", "columns right", "l Right", IN_TABLE, RIGHT, "scroll the columns"),
    DO("page.up", "page up", "PgUp Ctrl-B Ctrl-U", IN_TABLE, PAGE_UP, "go up a page"),
    DO("page.down", "page down", "PgDn Ctrl-F Ctrl-D", IN_TABLE, PAGE_DOWN, "go down a page"),
    VIEW("guests", "2", "list all guests",
         .synonyms = "vms cts virtual machines containers busiest"),
    VIEW("nodes", "3", "show the tree, folded to its nodes",
         .synonyms = "hosts servers hypervisors"),
    VIEW("tasks", "6", "list running and finished tasks",
         .synonyms = "running abort kill stop backup migration unlock locked busy task log "
                     "failed cancel retry"),
    DO("first", "first row", "g Home", IN_TABLE, FIRST, "go to the first row"),
    DO("last", "last row", "G End", IN_TABLE, LAST, "go to the last row"),
    VIEW("dashboard", "1", "open the dashboard",
         .synonyms = "home overview summary status top"),
    VIEW("storage", "4", "list all storages",
         .synonyms = "disks volumes pools datastores local-lvm full free space usage"),
    VIEW("links", "5", "list the network interfaces",
         .synonyms = "networks bridges interfaces"),
    VIEW("timeline", "7 A", "list what has happened and who did it, and undo it",
         .synonyms = "events audit cluster logs history who"),
    VIEW("problems", "8", "list the problems, and the doctor's advice",
         .synonyms = "alarms doctor warnings errors why crashed emergency troubleshoot health "
                     "checks diagnose findings remedies system report"),
    VIEW("consoles", "9", "show the open consoles and shells",
         .synonyms = "shells terminals tabs"),
    VIEW("cluster", "C", "show the cluster's votes, nodes, links and problems",
         .synonyms = "no quorum corosync votes"),
    VIEW("backups", "b", "list backup jobs, and guests that no job covers",
         .synonyms = "backup job jobs schedules vzdump failed detail"),
    VIEW("ha", "V", "list the guests under high availability",
         .synonyms = "high availability fencing watchdog status resources manager"),
    VIEW("rules", NULL, "list the rules for where guests run",
         .synonyms = "affinity failback placement ha groups prefer preferred node"),
    VIEW("preview", NULL, "show the effect of each node's failure"),
    VIEW("balance", NULL, "show the migrations that would even out the load",
         .synonyms = "rebalance drs crs"),
    DO("columns.protection", "coverage", NULL, IN_ANY, COLUMN_SET,
       "list which guests have snapshots, backups and replicas", .params = "protection"),
    VIEW("messages", "M", "show earlier status messages, and their logs"),
    VIEW("setup", "I", "set up a node: name, network, time, keys, storage"),
    VIEW("settings", ",", "open the console's settings",
         .synonyms = "options preferences configuration"),
    VIEW("clusters", "0", "show all clusters, find a guest in any, and go there"),
    DO("pane", "last console", "Ctrl-]", IN_ANY, PANE,
       "go back to the last console, with its menu"),
    DO("help", "keys", "? F1", IN_ANY, HELP, "explain the keys that work here",
       .synonyms = "help manual"),
    DO("repaint", "repaint", "Ctrl-L", IN_ANY, REPAINT, "redraw the whole screen"),
    DO("mouse", "mouse", NULL, IN_ANY, MOUSE, "turn the mouse on or off"),
    DO("charts", "chart style", NULL, IN_ANY, CHARTS,
       "draw charts in braille, blocks or ASCII"),
    DO("skin", "skin", NULL, IN_ANY, SKIN, "switch to the next set of colours",
       .synonyms = "themes colours colors dark light"),
    DO("own", "keys and commands", NULL, IN_ANY, OWN_SETTINGS,
       "edit your own keys and commands"),
    DO("quit", "quit", "q Ctrl-C", IN_ANY, QUIT, "leave the console; guests keep running",
       .synonyms = "exit logout"),
    /* Last, so that a user's own binding of its key comes first. */
    RUN("redo", "redo a change", NULL, IN_ANY, RUN_BY_MEMBER, "undo.last", "-H {member} redo",
        "take back your last undo; shows a plan, then asks", .keys = "Y"),
    {.name = NULL},
};

void actions_register(void)
{
    action_table_init(table, G_N_ELEMENTS(table) - 1);
}
