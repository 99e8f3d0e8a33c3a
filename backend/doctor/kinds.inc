/* The kinds of problems: KIND(NAME, code, key, cause, remedy, ...) makes PROBLEM_NAME and its
 * ProblemKind (kinds.h). A key belongs to the first row that matches it. A new row gets a new
 * code, which docs/problems.md or gantry(1) lists. kinds.c defines the shared words. */

/* The machine. */
KIND(SPACE, "space", "space/*", "nearly full", "free some space", .about = ABOUT_NODE_OBJECT,
     .command = "du -xh -d 2 {object} | sort -h | tail", .run_on = HERE)
KIND(MEMORY, "memory", "node/memory", "short of memory", "migrate or stop a guest",
     .about = ABOUT_NODE, BALANCE)
KIND(MEMORY_PRESSURE, "memory", "node/pressure", "short of memory", "migrate or stop a guest",
     .about = ABOUT_NODE, BALANCE)
KIND(CPU_WAITS, "cpu", "node/cpu", "its guests wait for CPU", "migrate or limit a guest",
     .about = ABOUT_NODE, .command = "gantry cluster balance --by cpu --plan",
     .call = CALL("cluster.balance", "by", "cpu", "plan", "yes"))
KIND(CARRIER, "carrier", "link/*", "no carrier", "check cable and switch",
     .about = ABOUT_NODE_OBJECT)
KIND(DISK, "disk", "disk/*", "a disk needs attention", "check its health",
     .about = ABOUT_NODE_OBJECT)
KIND(DISKS_SILENT, "disk", "disks", "disks cannot be checked", "check the disks",
     .about = ABOUT_NODE_OBJECT)
KIND(DISK_POOL, "pool", "disk-pool/*", "a pool of disks is faulty", "check its disks",
     .about = ABOUT_NODE_OBJECT)
KIND(CONFIGURATION, "configuration", "configuration", "gantryd.yaml not applied",
     .about = ABOUT_NODE, .advice = "correct /etc/gantry/gantryd.yaml, and reload the agent",
     .command = "gantry node service gantryd reload --node {node}",
     .call = CALL("node.service", "service", "gantryd", "action", "reload", "node", "{node}"))
/* The console attributes these three to any full file system on the node (space@NODE). */
KIND(STORE_DATABASE, "database", "store", "its database fails", "check the system disk",
     .about = ABOUT_NODE, .causes = "space@{node}")
KIND(LOCAL_DATABASE, "database", "local", "its database fails", "check the system disk",
     .about = ABOUT_NODE, .causes = "space@{node}")
KIND(TASKS_DATABASE, "database", "tasks", "its database fails", "check the system disk",
     .about = ABOUT_NODE, .causes = "space@{node}")
KIND(ACCOUNTS, "accounts", "users", "accounts are not in step", "read the details",
     .was_alarm = TRUE)
KIND(LIBVIRT, "libvirt", "driver/kvm", "does not answer", .about = ABOUT_NODE, .settle = 20,
     .advice = "restart libvirt; VMs keep running",
     .command = "gantry node restart libvirtd --node {node}",
     .call = CALL("node.restart", "service", "libvirtd", "node", "{node}"))
KIND(DRIVER, "driver", "driver/*", "does not answer", .about = ABOUT_NODE_OBJECT, .settle = 20,
     .advice = "see what the agent has logged",
     .command = "gantry node log {node} --unit gantryd --priority warning")
KIND(FIREWALL, "firewall", "firewall", "firewall not as configured", .about = ABOUT_NODE,
     .advice = "fix the problems that the status shows", .command = "gantry firewall status",
     .call = CALL("firewall.status"), .causes = "package:nftables@{node}")

/* Networks and storages. */
KIND(LINK_PATH, "path", "path/link/*", "a link drops packets", "check switches and MTU",
     .about = ABOUT_NODE_OBJECT, .scope = PROBLEM_OF_CLUSTER)
KIND(TUNNEL_PATH, "path", "path/vxlan/*", "a tunnel drops packets", "check UDP 4789 and MTU",
     .about = ABOUT_NODE_OBJECT, .scope = PROBLEM_OF_CLUSTER,
     .follows = "path:link/{object}@{node}")
KIND(VLAN_PATH, "path", "path/vlan/*", "a VLAN drops packets", "check switches and MTU",
     .about = ABOUT_NODE_OBJECT, .scope = PROBLEM_OF_CLUSTER)
KIND(UNPROBED, "unprobed", "unprobed/*", "networks are not tested", "see the agent's log",
     .was_alarm = TRUE)
KIND(VNET, "vnet", "vnet/network/*", "a virtual network fails", .scope = PROBLEM_OF_CLUSTER,
     OF_VNET)
KIND(VNET_GUEST, "vnet", "vnet/guest/*", "its virtual network fails", OF_VNET)
KIND(FORMER_NETWORK, "former-network", "former-network/*", "in another pool's network",
     .about = ABOUT_OBJECT, .advice = "move the NIC to another network, or disconnect it",
     .command = "gantry guest show {object}")
KIND(VNET_JOIN, "vnet", "vnet/*", "virtual networks collide", OF_VNET)
KIND(MOVE_NETWORK, "migration-network", "move-network", "not in the migration network",
     "give it an address there", .was_alarm = TRUE)
KIND(STORAGE_FULL, "storage-full", "full/*", "storage nearly full", "free some space",
     .about = ABOUT_NODE_OBJECT, .scope = PROBLEM_OF_STORAGE,
     .command = "gantry volume ls --unused", .call = CALL("volume.list", "unused", "yes"))
KIND(STORAGE_INODES, "storage-inodes", "storage-inodes/*", "storage has few inodes left",
     "delete files, or enlarge it", .about = ABOUT_NODE_OBJECT, .scope = PROBLEM_OF_STORAGE)
KIND(METADATA_FULL, "metadata-full", "metadata/*", "LVM metadata nearly full",
     "delete snapshots", .scope = PROBLEM_OF_STORAGE, .was_alarm = TRUE)
KIND(STORAGE_FAILED, "storage-offline", "storage/*", "storage unavailable",
     "check disk or server", .about = ABOUT_NODE_OBJECT, .scope = PROBLEM_OF_STORAGE,
     .advice = RECONNECT_STORAGE)
KIND(STORAGE_SILENT, "storage-offline", "silent/*", "storage does not answer",
     "check disk or server", .about = ABOUT_NODE_OBJECT, .scope = PROBLEM_OF_STORAGE,
     .advice = RECONNECT_STORAGE)
KIND(STORAGE_UNVERIFIED, "storage-unverified", "unverified/*", "storage not verified",
     "check its mount", .was_alarm = TRUE)
KIND(SAN_PATHS, "san-paths", "san/*", "paths to the SAN are at risk",
     "check cables and multipath", .was_alarm = TRUE)
KIND(LIBVIRT_POOLS, "libvirt-pools", "pools", "libvirt's storage fails", "restart libvirt",
     .about = ABOUT_NODE, .causes = "libvirt@{node}")
KIND(LIBVIRT_SECRETS, "libvirt-pools", "libvirt-secrets", "libvirt's storage fails",
     "restart libvirt", .about = ABOUT_NODE, .causes = "libvirt@{node}")
KIND(CEPH_POOL, "ceph-pool", "ceph/pool/*", "Ceph is not healthy", "see Ceph's status",
     .scope = PROBLEM_OF_CLUSTER, .call = CALL("ceph.status"), .was_alarm = TRUE)
KIND(CEPH, "ceph", "ceph/*", "Ceph is not healthy", "see Ceph's status",
     .scope = PROBLEM_OF_CLUSTER, .call = CALL("ceph.status"), .was_alarm = TRUE)

/* The cluster. A node that leaves or returns passes through the states that settle. */
KIND(COROSYNC, "corosync", "cluster/corosync", "corosync is down", "restart corosync",
     .about = ABOUT_NODE, .command = "gantry cluster restart --node {node}",
     .call = CALL("cluster.restart", "node", "{node}"),
     .causes = "package:corosync@{node} corosync-conf@{node}")
KIND(STANDING, "standing", "cluster/standing", "out of the cluster", "join it again",
     .about = ABOUT_NODE)
KIND(NODE_DOWN, "node-down", "cluster/node/*", "lost", "recover its guests",
     .about = ABOUT_OBJECT, .scope = PROBLEM_OF_CLUSTER,
     .command = "gantry guest recover {object} --plan",
     .call = CALL("guest.recover", "node", "{object}", "plan", "yes"),
     .causes = "corosync@{object} standing@{object} corosync@{node}", .follows = "quorum")
KIND(AGENT_DOWN, "agent-down", "cluster/agent/*", "agent does not answer", "restart its agent",
     .about = ABOUT_OBJECT, .command = "systemctl restart gantryd", .run_on = "{object}",
     .causes = "node-down:{object}")
KIND(STORE_PEER, "store-peer", "cluster/peer/*", "takes no part in the store",
     "check its agent", .follows = NO_PEER, .was_alarm = TRUE)
KIND(QUORUM, "quorum", "cluster/quorum", "no quorum", "start the other nodes",
     .about = ABOUT_CLUSTER, .causes = NO_COROSYNC)
KIND(LINK_DOWN, "link-down", "cluster/link/*", "cluster link is down", "check cable and switch",
     .about = ABOUT_CLUSTER, .scope = PROBLEM_OF_PAIR, .command = "gantry cluster status",
     .call = CALL("cluster.status"), .follows = "quorum")
KIND(CLOCKS_APART, "clocks-apart", "cluster/clock/*", "clock differs", .about = ABOUT_CLUSTER,
     .scope = PROBLEM_OF_PAIR, .advice = "give all nodes the same time servers")
KIND(QUORUM_DEVICE, "quorum-device", "cluster/device", "quorum device gives no vote",
     "check the device", .about = ABOUT_NODE, .scope = PROBLEM_OF_CLUSTER,
     .causes = NO_COROSYNC)
KIND(CONF_UNUSABLE, "corosync-conf", "cluster/conf", "corosync.conf is unusable",
     "correct the file", .about = ABOUT_NODE)
KIND(CONF_NOT_LOADED, "corosync-conf", "cluster/loaded", "corosync.conf not loaded",
     "reload corosync", .about = ABOUT_NODE, .settle = 60)
KIND(NAME_NOT_LOADED, "corosync-conf", "cluster/name", "corosync.conf not loaded",
     "reload corosync", .about = ABOUT_NODE, .settle = 60)
KIND(CONF_TEXT, "corosync-differs", "cluster/text/*", "corosync.conf differs",
     "copy the right file", .about = ABOUT_CLUSTER, .scope = PROBLEM_OF_PAIR, .settle = 60)
KIND(CONF_VERSION, "corosync-differs", "cluster/version/*", "corosync.conf differs",
     "copy the right file", .about = ABOUT_CLUSTER, .scope = PROBLEM_OF_PAIR, .settle = 60)
KIND(UNENCRYPTED, "unencrypted", "cluster/encryption", "corosync is not encrypted",
     "set a cipher", .about = ABOUT_CLUSTER, .scope = PROBLEM_OF_CLUSTER)
KIND(EXPOSED_KEY, "exposed-key", "cluster/key", "a removed node has the key", "make a new key",
     .about = ABOUT_CLUSTER, .scope = PROBLEM_OF_CLUSTER, .settle = 60,
     .command = "gantry cluster rekey", .call = CALL("cluster.rekey"))
KIND(SPLIT_BRAIN, "split-brain", "cluster/two-node", "risk of split brain",
     "add a quorum device", .about = ABOUT_CLUSTER, .scope = PROBLEM_OF_CLUSTER)
KIND(HOST_UUID, "host-uuid", "cluster/host/*", "host UUID is not unique", "set host_uuid",
     .about = ABOUT_OBJECT, .scope = PROBLEM_OF_CLUSTER)
KIND(PROTOCOL, "protocol", "cluster/protocol/*", "store protocol differs",
     "upgrade the older node", .about = ABOUT_CLUSTER, .scope = PROBLEM_OF_PAIR)
KIND(OLD_RELEASE, "old-release", "cluster/release/*", "release is too old", "upgrade it",
     .about = ABOUT_OBJECT, .scope = PROBLEM_OF_CLUSTER)
KIND(STORE, "store", "cluster/store", "cluster store is impaired", "see the cluster's status",
     .about = ABOUT_NODE, .settle = 60, .causes = "database@{node} " NO_COROSYNC,
     .follows = "quorum")
KIND(ORPHANS, "orphans", "cluster/guests/*", "removed, but has guests", "take or delete them",
     .about = ABOUT_OBJECT, .scope = PROBLEM_OF_CLUSTER)

/* High availability. */
KIND(MAINTENANCE, "maintenance", "ha/maintenance", "in maintenance", "end the maintenance",
     .about = ABOUT_NODE, .advice = "end maintenance when the work is done",
     .command = "gantry node undrain {node}", .call = CALL("node.undrain", "node", "{node}"))
KIND(HA_FROZEN, "ha-frozen", "ha/freeze", "HA is frozen", "thaw it", .about = ABOUT_CLUSTER,
     .scope = PROBLEM_OF_CLUSTER, .command = "gantry ha thaw", .call = CALL("ha.thaw"))
KIND(HA_LEASE, "ha-node", "ha/lease", "HA lease does not fit", "change the lease",
     .about = ABOUT_NODE, .causes = NO_KEEPER)
KIND(HA_NODE, "ha-node", "ha", "HA does not work", "check keeper and watchdog",
     .about = ABOUT_NODE, .causes = NO_KEEPER)
KIND(HA_RULE, "ha-rule", "ha/rule/*", "a placement rule is broken", "migrate its guests",
     .about = ABOUT_CLUSTER, .scope = PROBLEM_OF_CLUSTER, .command = "gantry rule mend --plan",
     .call = CALL("rule.mend", "plan", "yes"))
KIND(HA_GUEST, "ha-guest", "ha/guest/*", "HA cannot keep it running", "see its HA state",
     .about = ABOUT_OBJECT, .command = "gantry ha show {object}", .call = CALL("ha.list"))
KIND(HA_STRAY, "guest", "ha/stray/*", "not the guest that HA keeps", "read the details",
     .about = ABOUT_OBJECT)

/* Guests. */
KIND(GUEST_COPY, "guest", "guest/copy/*", "exists twice", "keep one of the two",
     .about = ABOUT_OBJECT)
KIND(GUEST_IDENTITY, "guest", "guest/identity/*", "may have been replaced", "identify it",
     .about = ABOUT_OBJECT)
KIND(GUESTS_MISSING, "guest", "guest/missing", "guests are missing", "restore or delete them",
     .about = ABOUT_OBJECT)
KIND(DISK_ERROR, "guest", "guest/*/disk", "paused by a disk error", "free space, and resume it",
     .about = ABOUT_OBJECT)
KIND(LIVE_RESTORE, "guest", "guest/*/restore", "live restore is unfinished",
     "wait, or resume it", .about = ABOUT_OBJECT)
KIND(AUTOSTART, "autostart", "boot/*", "did not start at boot", "start it",
     .about = ABOUT_OBJECT)
KIND(CRASHED, "ended", "crashed/*", "crashed", .about = ABOUT_OBJECT, START_AGAIN)
KIND(ENDED, "ended", "ended/*", "stopped unexpectedly", .about = ABOUT_OBJECT, START_AGAIN)
KIND(RESTARTING, "restarting", "restarting/*", "application keeps failing",
     .about = ABOUT_OBJECT, .advice = "read its output",
     .command = "gantry guest logs {object}",
     .call = CALL("guest.logs", "guest", "{object}", "node", "{node}"),
     .follows = "oom:{object}@{node}")
KIND(UNRESPONSIVE, "unresponsive", "unresponsive/*", "guest agent is silent",
     "look at its console", .command = "gantry guest console {object}",
     .follows = "libvirt@{node} halted:{object}@{node}", .was_alarm = TRUE)
KIND(FAILING, "failing", "failing/*", "its check fails", "repair or reboot it",
     .command = "gantry guest reboot {object}",
     .follows = "oom:{object}@{node} restarting:{object} unresponsive:{object}@{node} "
                "thrashing:{object}@{node} fs-frozen:{object}@{node} "
                "oom-inner:{object}@{node} oom-node:{object}@{node} "
                "halted:{object}@{node} process-limit:{object}@{node} "
                "bad-update:{object}@{node}", .was_alarm = TRUE)
KIND(BAD_UPDATE, "bad-update", "bad-update/*", "unhealthy since its update",
     "undo the update", .command = "gantry guest update {object} --undo",
     .call = CALL("undo.run", "of", "{object}", "method", "guest.update", "node", "{node}"),
     .follows = "oom:{object}@{node} restarting:{object}")
KIND(UNPATCHED, "unpatched", "unpatched", "guests lack security updates", "update them",
     .about = ABOUT_CLUSTER, .scope = PROBLEM_OF_CLUSTER, .command = "gantry guest updates",
     .call = CALL("guest.updates"))
KIND(OOM, "oom", "oom/*", "out of memory", "give it more memory", .was_alarm = TRUE)
KIND(OOM_INNER, "oom-inner", "oom-inner/*", "a service is out of memory",
     "raise its limit inside")
KIND(OOM_NODE, "oom-node", "oom-node/*", "hit by a full node",
     "migrate or stop a guest", .follows = "memory@{node}")
KIND(THRASHING, "thrashing", "thrashing/*", "short of memory", "give it more memory",
     .was_alarm = TRUE)
KIND(FROZEN, "frozen", "frozen/*", "paused outside Gantry", "resume it",
     .command = "gantry guest resume {object}", .was_alarm = TRUE)
KIND(FS_FROZEN, "fs-frozen", "fs-frozen/*", "file systems are frozen", "thaw them",
     .command = "gantry backup thaw {object}", .was_alarm = TRUE)
KIND(LEFT_OFF, "left-off", "left-off", "still off after an outage", "start what is needed",
     .was_alarm = TRUE)
KIND(UNSAVED, "unsaved", "unsaved/*", "a change was not stored", "review the change",
     .was_alarm = TRUE)
KIND(VOLUME_FULL, "volume-full", "volume/*", "disk nearly full", "enlarge the disk",
     .call = CALL("guest.disk_resize", "guest", "{object}", "node", "{node}"),
     .was_alarm = TRUE)

/* What guests need. The key's second part is the code of an obstacle. */
KIND(NEEDS_NETWORK, "bridge-missing", "needs/network/*", "bridge is missing",
     "choose another bridge", .follows = "bridge-port:{object}@{node}", .was_alarm = TRUE)
KIND(NEEDS_PORT, "port-lost", "needs/port/*", "lost the network", "reconnect it",
     .was_alarm = TRUE)
KIND(NEEDS_BRIDGE_UP, "bridge-down", "needs/down/*", "lost the network", "reconnect it",
     .follows = "bridge-port:{object}@{node}", .was_alarm = TRUE)
KIND(NEEDS_DISK, "disk-missing", "needs/disk/*", "lost a disk", "restore it", .was_alarm = TRUE)
KIND(NEEDS_WRITING, "read-only", "needs/read-only/*", "cannot write",
     "make the storage writable", .scope = PROBLEM_OF_STORAGE, .follows = NO_STORAGE,
     .was_alarm = TRUE)
KIND(NEEDS_INODES, "inodes", "needs/inodes/*", "few inodes left", "delete files, or enlarge it",
     .scope = PROBLEM_OF_STORAGE, .follows = "storage-inodes:{object}@{node}", .was_alarm = TRUE)
KIND(NEEDS_UNKNOWN, "guest-unchecked", "needs/unknown/*", "cannot be checked",
     "check its storage", .follows = "libvirt@{node}", .was_alarm = TRUE)
KIND(NEEDS_REMOUNT, "stale-mount", "needs/stale/*", "lost a directory", "reboot it",
     .was_alarm = TRUE)
KIND(NEEDS_RESTART, "unsafe-discard", "needs/discard/*", "may damage its snapshots",
     "restart it", .was_alarm = TRUE)
KIND(NEEDS_STORAGE, "bind-offline", "needs/storage/*", "would fail to start",
     "provide what it lacks", .follows = NO_STORAGE, .was_alarm = TRUE)
KIND(NEEDS_ONLINE, "disk-offline", "needs/offline/*", "its storage is unavailable",
     "mount or repair it", .scope = PROBLEM_OF_STORAGE, .follows = NO_STORAGE)
KIND(NEEDS_BASE, "template-changed", "needs/base/*", "its template has changed",
     "put the old one back")
KIND(NEEDS_CONTINUING, "halted", "needs/halted/*", "its process is stopped",
     "continue it with kill -CONT")
KIND(NEEDS_PROCESSES, "process-limit", "needs/processes/*", "cannot start processes",
     "end some, or raise its limit")
KIND(NEEDS_OTHER, "cannot-start", "needs/*", "would fail to start", "provide what it lacks",
     .was_alarm = TRUE)

/* Copies, jobs and messages. */
KIND(REPLICA, "replica", "replica/*", "replication fails", "check the replica",
     .about = ABOUT_OBJECT, .command = "gantry replica ls", .call = CALL("replica.list"))
KIND(REPLICA_VOLUMES, "replica-volumes", "replica-volumes/*", "replicated disk is missing",
     "check the replica", .was_alarm = TRUE)
KIND(REPLICA_PLAIN, "replica-plain", "replica-plain/*", "replica is not encrypted",
     "encrypt its storage", .call = CALL("replica.list"))
KIND(BACKUP_UNENCRYPTED, "backup-unencrypted", "backup-unencrypted/*",
     "backups are not encrypted", "give it a key", .about = ABOUT_OBJECT,
     .scope = PROBLEM_OF_CLUSTER, .command = "gantry storage set {object} --encrypt")
KIND(PLAIN_HTTP, "plain-http", "plain-http/*", "reached without TLS", "use an https URL",
     .about = ABOUT_OBJECT, .scope = PROBLEM_OF_CLUSTER)
KIND(BACKUP_DAMAGED, "backup-damaged", "backup-damaged/*", "backups are damaged",
     "back up again", .scope = PROBLEM_OF_STORAGE,
     .command = "gantry backup ls --storage {object}", .call = CALL("backup.list"),
     .was_alarm = TRUE)
KIND(BACKUP_TAMPERED, "backup-tampered", "backup-tampered/*", "backups altered or hidden",
     "check who has the keys", .scope = PROBLEM_OF_STORAGE,
     .call = CALL("backup.clean", "storage", "{object}"), .was_alarm = TRUE)
KIND(BACKUP_EXPIRING, "backup-expiring", "backup-expiring/*", "bucket rule expires backups",
     "remove the rule", .scope = PROBLEM_OF_STORAGE,
     .call = CALL("backup.verify", "storage", "{object}", "quick", "yes"), .was_alarm = TRUE)
KIND(BACKUP_CHUNKS, "backup-chunks", "backup-chunks/*", "a server cannot read backups",
     "replace those backups", .scope = PROBLEM_OF_STORAGE,
     .command = "gantry backup ls --storage {object}", .call = CALL("backup.list"))
KIND(BACKUP_UNAUDITED, "backup-unaudited", "backup-unaudited/*", "audit keeps failing",
     "run it by hand", .scope = PROBLEM_OF_STORAGE,
     .command = "gantry backup verify --quick --storage {object} --node {node}",
     .call = CALL("backup.verify", "storage", "{object}", "quick", "yes", "node", "{node}"),
     .follows = "backup-unread:{object}@{node} " NO_STORAGE, .was_alarm = TRUE)
KIND(BACKUP_STALE, "backup-stale", "backup-stale/*", "backups are missing or old",
     "run the job", .scope = PROBLEM_OF_CLUSTER, .command = "gantry schedule run {object}",
     .call = CALL("schedule.run", "name", "{object}"), .follows = "schedule:{object}@{node}",
     .was_alarm = TRUE)
KIND(BACKUP_UNREAD, "backup-unread", "backup-unread/*", "backups cannot be read",
     "check the storage", .scope = PROBLEM_OF_STORAGE, .follows = NO_STORAGE, .was_alarm = TRUE)
KIND(BACKUP_WRITERS, "backup-writers", "backup-writers/*", "another cluster writes here",
     "use a namespace", .about = ABOUT_NODE_OBJECT,
     .command = "gantry backup ls --storage {object}", .call = CALL("backup.list"))
KIND(SITE_RECORDS, "site-records", "site/records/*", "records are not exchanged",
     "check the shared storage", .scope = PROBLEM_OF_CLUSTER, .was_alarm = TRUE)
KIND(SITE_WAIT, "site-wait", "site/wait/*", "guests wait for its record",
     "check the shared storage", .scope = PROBLEM_OF_CLUSTER, .was_alarm = TRUE)
KIND(SITE_LATE, "site-late", "site/late/*", "its backups are overdue", "check that site",
     .scope = PROBLEM_OF_CLUSTER, .was_alarm = TRUE)
KIND(SITE_BLOCKED, "site-blocked", "site/blocked/*", "its guests cannot start here",
     "provide what they lack", .scope = PROBLEM_OF_CLUSTER, .was_alarm = TRUE)
KIND(SITE_DUE, "site-due", "site/due/*", "guests have not arrived", "recover them",
     .scope = PROBLEM_OF_CLUSTER, .was_alarm = TRUE)
KIND(SITE_CONFLICT, "site-conflict", "site/conflict/*", "both sites have a guest",
     "keep one of the two", .scope = PROBLEM_OF_CLUSTER, .was_alarm = TRUE)
KIND(SITE_ORIGINALS, "site-originals", "site/originals/*", "has taken guests over",
     "hand them back, or delete", .scope = PROBLEM_OF_CLUSTER, .was_alarm = TRUE)
KIND(SITE_JOBS, "site-jobs", "site/jobs/*", "other jobs use its namespace",
     "give them another", .scope = PROBLEM_OF_CLUSTER, .was_alarm = TRUE)
KIND(SITE_UNPROTECTED, "site-unprotected", "site/unprotected/*", "guests are not protected",
     "see its settings", .scope = PROBLEM_OF_CLUSTER, .was_alarm = TRUE)
KIND(SCHEDULE_STUCK, "schedule", "schedule/*/stuck", "job is stuck", OF_SCHEDULE)
KIND(SCHEDULE_MISSED, "schedule", "schedule/*/missed", "job is overdue", OF_SCHEDULE)
KIND(SCHEDULE_FAILED, "schedule", "schedule/*", "job failed", "mend the cause, and run it",
     OF_SCHEDULE)
KIND(SCHEDULE_TIME, "schedule-time", "schedule-time/*", "its time may be misread",
     "set it again", .scope = PROBLEM_OF_CLUSTER, .was_alarm = TRUE)
KIND(SCHEDULE_AUTHOR, "schedule-author", "schedule-author/*", "its author lacks the rights",
     "take it over", .scope = PROBLEM_OF_CLUSTER, .was_alarm = TRUE)
KIND(NOTIFY, "notify", "notify/*", "cannot be notified", .about = ABOUT_NODE_OBJECT,
     .scope = PROBLEM_OF_CLUSTER, .advice = "correct the recipient or its server",
     .command = "gantry notify show {object}", .call = CALL("notify.list"))
KIND(HEARTBEAT, "heartbeat", "heartbeat/*", "heartbeat is not delivered", "check the URL",
     .was_alarm = TRUE)
KIND(UNASKED, "unasked", "unasked/*", "a client went into a danger", "read the details")
KIND(TASK, "task", "task/*", "a task failed", .about = ABOUT_NODE_OBJECT,
     .advice = "read its log", .command = "gantry task log {object}")

/* What only the doctor's checks find (check.h). */
KIND(UNCHECKED, "unchecked", NULL, "could not be checked", .about = ABOUT_NODE_OBJECT,
     .advice = "fix that error, and run the doctor again")
KIND(NO_KVM, "no-kvm", NULL, "no KVM", .about = ABOUT_NODE)
KIND(CLOCK, "clock", NULL, "clock not synchronised", .about = ABOUT_NODE,
     .advice = "run a time service", .command = "apt install chrony", .run_on = HERE)
KIND(HOST_SETTING, "host-setting", NULL, "setting is not in effect", .about = ABOUT_NODE_OBJECT,
     .advice = "prepare the host again",
     .command = "gantryd prepare-host", .run_on = HERE)
KIND(KEY_QUOTA, "key-quota", NULL, "few kernel keys left", .about = ABOUT_NODE_OBJECT,
     .advice = "raise {object} in a file in /etc/sysctl.d, and load that with 'sysctl -p FILE'",
     .command = "cat /proc/key-users", .run_on = HERE)
KIND(PACKAGE, "package", NULL, "not installed", .about = ABOUT_NODE_OBJECT,
     .advice = "install the package", .command = "apt install {object}", .run_on = HERE)
KIND(SECURITY_UPDATES, "security-updates", NULL, "security updates pending",
     .about = ABOUT_NODE, .advice = "install them", .command = "gantry node upgrade {node}",
     .call = CALL("node.upgrade", "node", "{node}"))
KIND(REBOOT, "reboot", NULL, "needs a reboot", .about = ABOUT_NODE,
     .advice = "reboot it; the command first shows its plan for the guests",
     .command = "gantry node reboot {node}", .call = CALL("node.reboot", "node", "{node}"))
KIND(UNIT, "unit", NULL, "unit has failed", .about = ABOUT_NODE_OBJECT,
     .advice = "see why with 'gantry node log {node} --unit {object}', and start it again",
     .command = "gantry node restart {object} --node {node}",
     .call = CALL("node.restart", "service", "{object}", "node", "{node}"))
KIND(HUNG_MOUNT, "hung-mount", NULL, "mount does not answer", .about = ABOUT_NODE_OBJECT,
     .advice = "bring its server back, or unmount it", .command = "umount -fl {object}",
     .run_on = HERE)
KIND(CERTIFICATE, "certificate", NULL, "API certificate expires", .about = ABOUT_NODE,
     .advice = "replace it and api.key and restart gantry-api, or let gantry-api create a "
               "self-signed one", .run_on = HERE)
KIND(LOOPBACK_NAME, "loopback-name", NULL, "name is a loopback address", .about = ABOUT_NODE,
     .advice = "map the name to the node's own address in /etc/hosts", .run_on = HERE)
KIND(BRIDGE_PORT, "bridge-port", NULL, "bridge or port missing", .about = ABOUT_NODE_OBJECT,
     .advice = "set it up as /etc/network/interfaces describes", .run_on = HERE)
KIND(PACKET_FILTER, "packet-filter", NULL, "blocked by other rules", .about = ABOUT_NODE_OBJECT,
     .advice = "allow the traffic in that filter", .run_on = HERE)
KIND(NETWORK_UNCONFIRMED, "network-unconfirmed", NULL, "change is not confirmed",
     .about = ABOUT_NODE, .advice = "confirm the change if the network works",
     .command = "gantry network confirm --node {node}")
KIND(VERSIONS, "versions", NULL, "Gantry's versions differ", .about = ABOUT_CLUSTER,
     .advice = "bring all nodes to one version", .causes = "protocol")
KIND(TWO_NODES, "two-nodes", NULL, "no quorum device", .about = ABOUT_CLUSTER,
     .advice = "add a third node, or a vote from any other machine with 'gantry cluster "
               "device add HOST'", .call = CALL("cluster.device_add"), .causes = "split-brain")
KIND(ONE_LINK, "one-link", NULL, "only one cluster link", .about = ABOUT_CLUSTER,
     .advice = "add a link on another network with 'gantry cluster link add NODE=ADDRESS ...'",
     .call = CALL("cluster.link_add"))
KIND(WATCHDOG, "watchdog", NULL, "no working watchdog", .about = ABOUT_NODE,
     .advice = "load the kernel's software watchdog, and see that no other program holds the "
               "devices of 'gantry ha watchdogs'", .command = "modprobe softdog",
     .run_on = HERE)
KIND(HA_CAPACITY, "ha-capacity", NULL, "no room for a failover", .about = ABOUT_NODE,
     .advice = "free up capacity on the other nodes, or protect fewer guests",
     .command = "gantry ha preview {node}", .call = CALL("ha.preview", "node", "{node}"),
     .causes = "two-nodes quorum")
KIND(FIREWALL_UNCONFIRMED, "firewall-unconfirmed", NULL, "change is not confirmed",
     .about = ABOUT_CLUSTER, .advice = "confirm the change if all nodes are still reachable",
     .command = "gantry firewall confirm", .call = CALL("firewall.confirm"))
KIND(NO_RECIPIENT, "no-recipient", NULL, "nobody is notified", .about = ABOUT_CLUSTER,
     .advice = "add a mail address or a webhook with 'gantry notify add NAME ADDRESS'",
     .call = CALL("notify.add"))
KIND(SAME_ADDRESS, "same-address", NULL, "address is used twice", "change one address",
     .about = ABOUT_OBJECT, .advice = "give one of them another address, or shut it down",
     .call = CALL("guest.nic_set", "guest", "{object}", "node", "{node}"))
KIND(NO_BACKUP, "no-backup", NULL, "in no backup job", .about = ABOUT_OBJECT,
     .advice = "add it to a job, or add a job",
     .call = CALL("backup.job_add", "name", "nightly", "when", "02:30", "keep_daily", "7"))
KIND(OLD_BACKUP, "old-backup", NULL, "no recent backup", .about = ABOUT_OBJECT,
     .advice = "back it up now; 'gantry backup jobs' shows its job's last result",
     .call = CALL("backup.run", "guest", "{object}", "node", "{node}"))
KIND(FOUND_CRASHED, "crashed", NULL, "crashed", .about = ABOUT_OBJECT,
     .advice = "start it again",
     .call = CALL("guest.start", "guest", "{object}", "node", "{node}"))
KIND(PRIVILEGED_NESTING, "privileged-nesting", NULL, "privileged, with nesting",
     .about = ABOUT_OBJECT,
     .advice = "turn nesting off, then shut the container down and start it again",
     .call = CALL("guest.configure", "guest", "{object}", "nesting", "no", "node", "{node}"))
KIND(OVERCOMMITTED, "overcommitted", NULL, "memory is overcommitted", .about = ABOUT_NODE,
     .advice = "migrate a VM, or reduce its memory with 'gantry guest set GUEST memory=SIZE'")
