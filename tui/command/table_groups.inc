/* The verbs of each noun by task, in the order of `gantry help NOUN`. A noun with more than a
 * handful of verbs names each of them here once. An alias of spelling.c may stand among them. */
#define BASICS "Basics"

/* clang-format off */
static const CommandGroup verb_groups[] = {
    {"node", "Look", "ls show history metrics devices report"},
    {"node", "Logs and services", "log syslog services restart service"},
    {"node", "Maintenance", "drain undrain updates upgrade reboot shutdown"},
    {"node", "Settings", "setup time set rename keyboard zfs-cache"},
    {"node", "Root's login", "password ssh-password keys key-add key-remove"},
    {"node", "Membership", "add rm"},
    {"node", "After a failover", "unsaved dismiss"},
    {"node", COMMAND_PLUMBING, "zones keyboards"},

    {"guest", BASICS, "ls show create set rm"},
    {"guest", "Slow or down", "why top"},
    {"guest", "Power", "start shutdown stop reboot reset pause resume save discard autostart"},
    {"guest", "Consoles and programs", "console shell exec logs processes view display screenshot sendkey"},
    {"guest", "Settings", "fields pending revert history rename notes edit tune"},
    {"guest", "Updates", "updates update update-all"},
    {"guest", "Snapshots and copies",
     "snapshots snapshot rollback snapshot-set snapshot-delete clone template"},
    {"guest", "Disks",
     "disks disk-add disk-import disk-set disk-resize disk-move disk-attach disk-detach "
     "disk-backup disk-replicate"},
    {"guest", "CD drives", "drive-add insert eject"},
    {"guest", "Network interfaces", "nic-add nic-set nic-remove"},
    {"guest", "Devices and directories of the node", "devices device-add device-set device-remove"},
    {"guest", "Between nodes and sites", "migrate recover take handover"},
    {"guest", "Repairs", "reconnect identify enroll-keys unschedule nmi"},
    {"guest", COMMAND_PLUMBING, "spec change definition media removal"},

    {"image", "Images that can be downloaded", "ls show get add"},
    {"image", "Images on the storages", "stored put rm"},
    {"image", COMMAND_PLUMBING, "probe"},

    {"storage", BASICS, "ls show add set drain rm grow"},
    {"storage", "Before adding one", "kinds scan"},

    {"disk", "Look", "ls show pools"},
    {"disk", "Storages on disks", "create-storage remove-storage"},
    {"disk", "Erase and replace", "wipe replace"},

    {"volume", BASICS, "ls show create set rm resize copy publish"},
    {"volume", "Snapshots", "snapshot rollback snapshot-delete"},

    {"backup", "Back up", "run add all"},
    {"backup", "Look", "ls show"},
    {"backup", "Single files", "find versions diff restore-file files get"},
    {"backup", "Restore",
     "restore restore-all restore-settings restore-resume restore-abandon export"},
    {"backup", "Jobs", "jobs job-show job-add job-set job-run job-rm uncovered"},
    {"backup", "Check", "verify test"},
    {"backup", "Keep and delete", "set rm prune clean adopt"},
    {"backup", "Copies on another storage", "copy copies copy-add copy-set"},
    {"backup", "Encryption", "keys key-create key-export key-import key-remove encrypt"},
    {"backup", COMMAND_PLUMBING, "thaw"},

    {"snapshot", BASICS, "ls add rollback set protect rm"},
    {"snapshot", "Jobs", "jobs job-show job-add job-set job-run job-remove drop"},

    {"notify", "Recipients", "ls show add set rm test"},
    {"notify", COMMAND_PLUMBING, "send ping"},

    {"network", BASICS, "ls show add bridge set rm"},
    {"network", "The management network", "setup ports ports-up test restore"},
    {"network", COMMAND_PLUMBING, "confirm"},

    {"vnet", BASICS, "ls show add set rm addresses"},
    {"vnet", "Port forwarding", "forwards forward unforward"},
    {"vnet", "Repairs", "apply"},

    {"zone", BASICS, "ls show add set rm"},
    {"zone", "Traffic between zones", "allow deny"},

    {"firewall", "Switch on and off", "status enable disable option"},
    {"firewall", "Rules", "ls show add set rm macros"},
    {"firewall", "Names for addresses and rules",
     "alias-add alias-remove ipset-add ipset-remove group-add group-remove"},
    {"firewall", "Find out why", "check drops"},
    {"firewall", "Files", "edit import export"},
    {"firewall", "After a change with --trial", "confirm revert"},

    {"cluster", "Look", "status nodes ls guests test"},
    {"cluster", "Members", "create join add invite enter leave rm"},
    {"cluster", "Settings", "settings set console-settings rename rekey"},
    {"cluster", "Links and quorum", "link address device"},
    {"cluster", "All guests", "balance shutdown"},
    {"cluster", "A second site",
     "sites site-show site-add site-set site-sync site-test site-recover site-rm"},
    {"cluster", "Repairs", "expected recover resync restart"},
    {"cluster", COMMAND_PLUMBING, "needs"},

    {"ha", BASICS, "ls show add set rm"},
    {"ha", "Check the protection", "preview watchdogs"},
    {"ha", "Network maintenance", "freeze thaw"},
    {"ha", COMMAND_PLUMBING, "leave"},

    {"rule", BASICS, "ls show add set rm"},
    {"rule", "Migrate guests", "mend move"},

    {"replica", BASICS, "ls show add set rm"},
    {"replica", "Run, check and repair", "run test drop"},
    {NULL}};
/* clang-format on */
