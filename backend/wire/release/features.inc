/* What each release can do, as far as other nodes and clients must know it.
 *
 * FEATURE(name, first release, what it is, what happens while a node lacks it). The two texts
 * are a row in docs/upgrading.md, which tests/compat/features.py writes. INTERNAL() has no row:
 * users notice nothing, or that page covers it elsewhere. */

FEATURE(RECOVERY_MARKS, "0.5.0", "Autostart without quorum",
        "A guest with a shared backup waits, since an older node would recover it without [a "
        "mark](nodes.md#the-mark-of-a-recovery). Add no such node while a member is down.")
FEATURE(SITES, "0.5.0", "`cluster site-add`", "It is refused.")
FEATURE(RESTORE_HOLDS, "0.5.0", "An unfinished restore",
        "An older node can still remove its backup, key or storage.")
FEATURE(CONTAINERS_IN_DOUBT, "0.5.0", "A container in doubt",
        "An older node still applies the roles on it, and prunes its earlier backups.")
FEATURE(QUOTES, "0.5.0", "A guest's output",
        "An older node shows its own guests' output to viewers, and cuts nothing at a change "
        "of pool.")
FEATURE(SHARED_DATA, "0.5.0", "A copy with a bind on a `VOLUME`",
        "An older node starts it beside its original.")
FEATURE(SEALED_TREES, "0.5.0", "A read-only tree in a container",
        "On an older node, the mounts below it are writable. Keep such a container off it.")
FEATURE(ADMIN_PROTECTION, "0.5.0", "`snapshot protect --admin-only`",
        "On an older node, an operator can lift it.")
FEATURE(PROBES, "0.5.0", "Probes of links and networks",
        "The paths to an older node are not tested.")
INTERNAL(BOOT_KEY, "0.5.0")
FEATURE(SCHEDULES_ON_ANY_NODE, "0.5.0", "A schedule on `any` node",
        "`--node any` is refused. A new schedule stays on the node that you connect to.")
FEATURE(TEST_GUESTS, "0.5.0", "`cluster test`", "It skips an older node.")
FEATURE(ANSWERS_IN_EFFECT, "0.5.0", "The end of a task",
        "An older node reports it before the definition is stored, and sets no definition "
        "aside. `replica rm` and `ha remove` do not wait for it.")
FEATURE(READ_BARRIER, "0.5.0", "A request after a change elsewhere",
        "An older node may answer from an outdated copy for a moment. Its changes are not "
        "checked against simultaneous ones.")
FEATURE(BACKUP_AUDIT, "0.5.0", "The audit of backups",
        "An older node runs none, refuses `--quick`, and lists archived backups in a bucket as "
        "`damaged`.")
FEATURE(LASTING_LOAD, "0.5.0", "`cluster balance --above`", "It is refused.")
FEATURE(AUTO_BALLOON, "0.5.0", "A VM's `balloon_min`", "A new one is refused.")
FEATURE(GUEST_CHECKS, "0.5.0", "A guest's `check`", "A new one is refused.")
FEATURE(HTTP_PROXY, "0.5.0", "The setting `http_proxy`", "It is refused.")
FEATURE(TASKS_AS_PROBLEMS, "0.5.0", "Problems",
        "An older node sends each failed run, and its guests' addresses are not compared. Home "
        "does not list the guests that an outage left off there. `x` hides its failed tasks "
        "only for you.")
FEATURE(SNAPSHOTS_TO_REPLICA, "0.5.0", "A VM's snapshots, in a migration to its replica",
        "Outside btrfs and ZFS, they prevent a migration from or to an older node.")
FEATURE(LIVE_RESTORE_HOLDS_FAILOVER, "0.5.0", "A live restore over a replicated or HA guest",
        "It is refused.")
FEATURE(LVM_QCOW2, "0.5.0", "`--format qcow2` on an `lvm` storage",
        "It is refused. Add no older node to such a storage: it takes the images for raw disks.")
FEATURE(STORAGE_GROW, "0.5.0", "`storage set --grow`", "It fails, as an older node cannot confirm the size.")
INTERNAL(EFFECTS, "0.5.0")
INTERNAL(GUESTS_BY_NAME, "0.5.0")
INTERNAL(KEEP_JOBS, "0.5.0")

FEATURE(S3, "0.4.0", "An S3 storage", "Name only upgraded nodes in `--nodes`.")
FEATURE(SNAPSHOT_JOBS, "0.4.0", "A snapshot job", "Limit it to an upgraded node with `--node`.")
FEATURE(PROTECTED_SNAPSHOTS, "0.4.0", "A protected snapshot",
        "An older node ignores the protection. It shows job and protection as the "
        "description's last line: leave that in place.")
FEATURE(APPLICATIONS, "0.4.0", "An application container",
        "Migration, failover and `guest take` refuse an older node. `guest recover` uses one "
        "only as a last resort.")
FEATURE(HELD_ORIGINALS, "0.4.0", "`guest recover --restore --replace`",
        "It needs 0.4.0 on all nodes. An older node does not hold the original of a recovered "
        "guest.")
FEATURE(PROBLEM_LIST, "0.4.0", "Notifications",
        "An older node reports for itself, so one cause can be sent twice.")
FEATURE(GUEST_HISTORY, "0.4.0", "`guest history`",
        "It warns of an older node, which keeps none.")
FEATURE(PRIVATE_UPLOADS, "0.4.0", "A tenant's upload", "It is refused.")
INTERNAL(AGENT_WATCH, "0.4.0")
INTERNAL(LAST_COPIES, "0.4.0")
INTERNAL(NETWORK_SETUP, "0.4.0")
INTERNAL(PLACEMENT_BY_VLAN, "0.4.0")
INTERNAL(PURGE_IN_DELETION, "0.4.0")

FEATURE(SNAPSHOTS_FAIL_OVER, "0.3.0", "A container's failover", "Its snapshots do not follow.")
FEATURE(TENANTS, "0.3.0", "Users, private pools, quotas, roles on a guest", "They are refused.")
FEATURE(CLUSTER_SHUTDOWN, "0.3.0", "`cluster shutdown`", "It is refused.")
INTERNAL(HIDDEN_DRY_RUNS, "0.3.0")
INTERNAL(MAILTO, "0.3.0")
INTERNAL(PRUNE_FILTER, "0.3.0")
INTERNAL(REBOOT_APPLIES, "0.3.0")
INTERNAL(VNET_ROUTING, "0.3.0")

INTERNAL(DISK_RESIZE, "0.2.0")
INTERNAL(ENCRYPTION, "0.2.0")
INTERNAL(FIREWALL, "0.2.0")
INTERNAL(HA_FREEZE, "0.2.0")
INTERNAL(LINK_REVERT, "0.2.0")
INTERNAL(PLACEMENT, "0.2.0")
INTERNAL(REPLICAS, "0.2.0")
INTERNAL(ROLLING_UPGRADE, "0.2.0")
INTERNAL(VNETS, "0.2.0")

INTERNAL(SCHEDULES, "0.1.0")
