/* The obstacles that a user can accept (consent.h): X(constant, name, help, permitted).
 *
 * permitted: Proxmox VE permits it, so a caller that cannot be asked goes on. Each of those
 * needs a kind of problem that lasts as long as the danger, or else agent/task/unasked.h.
 * docs/dangers.md lists the names. */
/* clang-format off */
#define WIRE_OBSTACLES(X) \
    X(DUPLICATE_ADDRESS, "duplicate-address", "another running guest on that network has the address", TRUE) \
    X(SHARED_BIND, "shared-bind", "a copy would write to its original's bound directory", FALSE) \
    X(FORMER_NETWORK, "former-network", "a NIC stays in the network of the guest's former pool", TRUE) \
    X(STRANDED_GUESTS, "stranded-guests", "guests would lose the storage of their disks", TRUE) \
    X(PLAIN_STORAGE, "plain-storage", "an encrypted disk would be copied to a plain storage", TRUE) \
    X(UNENCRYPTED, "unencrypted", "a bucket or backup server would get backups without a key", TRUE) \
    X(OLDER_BACKUP, "older-backup", "a backup that cannot be used now may be newer than the restored one", FALSE) \
    X(FOREIGN_JOBS, "foreign-jobs", "another cluster's jobs would run here, and report to its monitors", FALSE) \
    X(MISSING_DATA, "missing-data", "an imported guest would lack a disk or other data", TRUE) \
    X(UNPAUSED_COPIES, "unpaused-copies", "the other site may still run the guests that are taken back", FALSE) \
    X(FAILING_DISK, "failing-disk", "a new storage would be on a disk that is failing", TRUE) \
    X(KEPT_KEYS, "kept-keys", "a VM would keep SSH keys that its settings lose", TRUE) \
    X(PLAIN_HTTP, "plain-http", "the bucket is reached without TLS", FALSE) \
    X(DOWNTIME, "downtime", "the guest must be shut down for the work, and is started again", FALSE) \
    X(NO_SNAPSHOT, "no-snapshot", "a system would be updated without a way back", FALSE) \
    X(UNHEALTHY, "unhealthy", "a system would be updated although it is out of order already", FALSE) \
    X(REMOVED_PACKAGES, "removed-packages", "an update would remove packages of a system", FALSE)
/* clang-format on */
