/* The fields of a VM's disk: rows of WireParameter. See guest_fields.inc. */
    {"cache", WIRE_TYPE_STRING, false,
     .choices = "none|writethrough|writeback|directsync|unsafe", .page = "Disks",
     .label = "Cache", .when = "type=vm", .initial = "none",
     .help = "how the node caches what the guest writes"},
    {"discard", WIRE_TYPE_BOOLEAN, false, .label = "Discard", .when = "type=vm",
     .initial = "true", .help = "return space that the guest frees to the storage"},
    {"ssd", WIRE_TYPE_BOOLEAN, false, .label = "SSD emulation", .when = "type=vm",
     .help = "present the disk to the guest as an SSD; scsi and sata only"},
