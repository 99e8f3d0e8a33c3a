#include "backend/doctor/kinds.h"

#include "backend/doctor/problem.h"

#include <string.h>

static const ProblemKind kinds[] = {
    /* The machine. */
    {"space/ check/space", "nearly full", "free some space"},
    {"node/memory node/pressure", "short of memory", "migrate or stop a guest"},
    {"link/", "no carrier", "check cable and switch"},
    {"disk/", "a disk needs attention", "check its health"},
    {"disks", "disks cannot be checked", "check the disks"},
    {"disk-pool/", "a pool of disks is faulty", "check its disks"},
    {"configuration", "gantryd.yaml not applied"},
    {"store local tasks", "its database fails", "check the system disk"},
    {"users", "accounts are not in step", "read the details"},
    {"driver/", "does not answer", .settle = 20},
    {"firewall", "firewall not as configured"},
    {"check/clock", "clock not synchronised"},
    {"check/key-quota", "few kernel keys left"},
    {"check/package", "not installed"},
    {"check/unit", "unit has failed"},
    {"check/hung-mount", "mount does not answer"},
    {"check/certificate", "API certificate expires"},
    {"check/loopback-name", "name is a loopback address"},
    {"check/bridge-port", "bridge or port missing"},
    {"check/packet-filter", "blocked by other rules"},
    {"check/watchdog", "no working watchdog"},
    {"check/unchecked", "could not be checked"},

    /* Networks and storages. */
    {"path/link/", "a link drops packets", "check switches and MTU",
     .scope = PROBLEM_OF_CLUSTER},
    {"path/vxlan/", "a tunnel drops packets", "check UDP 4789 and MTU",
     .scope = PROBLEM_OF_CLUSTER},
    {"path/vlan/", "a VLAN drops packets", "check switches and MTU",
     .scope = PROBLEM_OF_CLUSTER},
    {"unprobed/", "networks are not tested", "see the agent's log"},
    {"vnet/network/", "a virtual network fails", .scope = PROBLEM_OF_CLUSTER},
    {"vnet/guest/", "its virtual network fails"},
    {"vnet/", "virtual networks collide"},
    {"move-network", "not in the migration network", "give it an address there"},
    {"full/", "storage nearly full", "free some space", .scope = PROBLEM_OF_STORAGE},
    {"metadata/", "LVM metadata nearly full", "delete snapshots", .scope = PROBLEM_OF_STORAGE},
    {"storage/", "storage unavailable", "check disk or server", .scope = PROBLEM_OF_STORAGE},
    {"silent/", "storage does not answer", "check disk or server", .scope = PROBLEM_OF_STORAGE},
    {"unverified/", "storage not verified", "check its mount"},
    {"san/", "paths to the SAN are at risk", "check cables and multipath"},
    {"pools libvirt-secrets", "libvirt's storage fails", "restart libvirt"},
    {"ceph/", "Ceph is not healthy", "see Ceph's status", .scope = PROBLEM_OF_CLUSTER},

    /* The cluster. A node that leaves or returns passes through the states that settle. */
    {"cluster/corosync", "corosync is down", "restart corosync"},
    {"cluster/standing", "out of the cluster", "join it again"},
    {"cluster/node/", "lost", "recover its guests", .scope = PROBLEM_OF_CLUSTER},
    {"cluster/agent/", "agent does not answer", "restart its agent"},
    {"cluster/peer/", "takes no part in the store", "check its agent"},
    {"cluster/quorum", "no quorum", "start the other nodes"},
    {"cluster/link/", "cluster link is down", "check cable and switch",
     .scope = PROBLEM_OF_PAIR},
    {"cluster/clock/", "clock differs", .scope = PROBLEM_OF_PAIR},
    {"cluster/device", "quorum device gives no vote", "check the device",
     .scope = PROBLEM_OF_CLUSTER},
    {"cluster/conf", "corosync.conf is unusable", "correct the file"},
    {"cluster/loaded cluster/name", "corosync.conf not loaded", "reload corosync",
     .settle = 60},
    {"cluster/text/ cluster/version/", "corosync.conf differs", "copy the right file",
     .scope = PROBLEM_OF_PAIR, .settle = 60},
    {"cluster/encryption", "corosync is not encrypted", "set a cipher",
     .scope = PROBLEM_OF_CLUSTER},
    {"cluster/two-node", "risk of split brain", "add a quorum device",
     .scope = PROBLEM_OF_CLUSTER},
    {"cluster/host/", "host UUID is not unique", "set host_uuid", .scope = PROBLEM_OF_CLUSTER},
    {"cluster/protocol/", "store protocol differs", "upgrade the older node",
     .scope = PROBLEM_OF_PAIR},
    {"cluster/store", "cluster store is impaired", "see the cluster's status", .settle = 60},
    {"cluster/guests/", "removed, but has guests", "take or delete them",
     .scope = PROBLEM_OF_CLUSTER},

    /* High availability. */
    {"ha/maintenance check/maintenance", "in maintenance", "end the maintenance"},
    {"ha/freeze", "HA is frozen", "thaw it", .scope = PROBLEM_OF_CLUSTER},
    {"ha/lease", "HA lease does not fit", "change the lease"},
    {"ha", "HA does not work", "check keeper and watchdog"},
    {"ha/rule/", "a placement rule is broken", "migrate its guests",
     .scope = PROBLEM_OF_CLUSTER},
    {"ha/guest/", "HA cannot keep it running", "see its HA state"},
    {"ha/stray/", "not the guest that HA keeps", "read the details"},

    /* Guests. */
    {"guest/copy/", "exists twice", "keep one of the two"},
    {"guest/identity/", "may have been replaced", "identify it"},
    {"guest/missing", "guests are missing", "restore or delete them"},
    {"guest/*/disk", "paused by a disk error", "free space, and resume it"},
    {"guest/*/restore", "live restore is unfinished", "wait, or resume it"},
    {"boot/", "did not start at boot", "start it"},
    {"crashed/ check/crashed", "crashed"},
    {"ended/", "stopped unexpectedly"},
    {"restarting/", "application keeps failing"},
    {"unresponsive/", "guest agent is silent", "look at its console"},
    {"failing/", "its check fails", "repair or reboot it"},
    {"oom/", "out of memory", "give it more memory"},
    {"thrashing/", "short of memory", "give it more memory"},
    {"frozen/", "paused outside Gantry", "resume it"},
    {"fs-frozen/", "file systems are frozen", "thaw them"},
    {"left-off", "still off after an outage", "start what is needed"},
    {"unsaved/", "a change was not stored", "review the change"},
    {"volume/", "disk nearly full", "enlarge the disk"},
    {"needs/network/", "bridge is missing", "choose another bridge"},
    {"needs/port/ needs/down/", "lost the network", "reconnect it"},
    {"needs/disk/", "lost a disk", "restore it"},
    {"needs/read-only/", "cannot write", "make the storage writable",
     .scope = PROBLEM_OF_STORAGE},
    {"needs/inodes/", "few inodes left", "delete files, or enlarge it",
     .scope = PROBLEM_OF_STORAGE},
    {"needs/unknown/", "cannot be checked", "check its storage"},
    {"needs/stale/", "lost a directory", "reboot it"},
    {"needs/discard/", "may damage its snapshots", "restart it"},
    {"needs/", "would fail to start", "provide what it lacks"},
    {"check/same-address", "address is used twice", "change one address"},

    /* Copies, jobs and messages. */
    {"replica/", "replication fails", "check the replica"},
    {"replica-volumes/", "replicated disk is missing", "check the replica"},
    {"backup-damaged/", "backups are damaged", "back up again", .scope = PROBLEM_OF_STORAGE},
    {"backup-tampered/", "backups altered or hidden", "check who has the keys",
     .scope = PROBLEM_OF_STORAGE},
    {"backup-expiring/", "bucket rule expires backups", "remove the rule",
     .scope = PROBLEM_OF_STORAGE},
    {"backup-unaudited/", "audit keeps failing", "run it by hand", .scope = PROBLEM_OF_STORAGE},
    {"backup-stale/", "backups are missing or old", "run the job", .scope = PROBLEM_OF_CLUSTER},
    {"backup-unread/", "backups cannot be read", "check the storage",
     .scope = PROBLEM_OF_STORAGE},
    {"backup-writers/", "another cluster writes here", "use a namespace"},
    {"site/records/", "records are not exchanged", "check the shared storage",
     .scope = PROBLEM_OF_CLUSTER},
    {"site/wait/", "guests wait for its record", "check the shared storage",
     .scope = PROBLEM_OF_CLUSTER},
    {"site/late/", "its backups are overdue", "check that site", .scope = PROBLEM_OF_CLUSTER},
    {"site/blocked/", "its guests could not start here", "provide what they lack",
     .scope = PROBLEM_OF_CLUSTER},
    {"site/due/", "guests have not arrived", "recover them", .scope = PROBLEM_OF_CLUSTER},
    {"site/conflict/", "both sites have a guest", "keep one of the two",
     .scope = PROBLEM_OF_CLUSTER},
    {"site/originals/", "has taken guests over", "hand them back, or delete",
     .scope = PROBLEM_OF_CLUSTER},
    {"site/jobs/", "other jobs write into its namespace", "give them another",
     .scope = PROBLEM_OF_CLUSTER},
    {"site/unprotected/", "guests are not protected", "see its settings",
     .scope = PROBLEM_OF_CLUSTER},
    {"schedule/*/stuck", "job is stuck", .scope = PROBLEM_OF_CLUSTER},
    {"schedule/*/missed", "job is overdue", .scope = PROBLEM_OF_CLUSTER},
    {"schedule-time/", "its time may be misread", "set it again", .scope = PROBLEM_OF_CLUSTER},
    {"schedule-author/", "its author lacks the rights", "take it over",
     .scope = PROBLEM_OF_CLUSTER},
    {"schedule/", "job failed", "mend the cause, and run it", .scope = PROBLEM_OF_CLUSTER},
    {"notify notify/", "cannot be notified", .scope = PROBLEM_OF_CLUSTER},
    {"heartbeat/", "heartbeat is not delivered", "check the URL"},

    /* Advice. */
    {"check/no-kvm", "no KVM"},
    {"check/host-setting", "setting is not in effect"},
    {"check/security-updates", "security updates pending"},
    {"check/reboot", "needs a reboot"},
    {"check/network-unconfirmed check/firewall-unconfirmed", "change is not confirmed"},
    {"check/versions", "Gantry's versions differ"},
    {"check/two-nodes", "no quorum device"},
    {"check/one-link", "only one cluster link"},
    {"check/ha-capacity", "no room for a failover"},
    {"check/no-recipient", "nobody is notified"},
    {"check/no-backup", "in no backup job"},
    {"check/old-backup", "no recent backup"},
    {"check/privileged-nesting", "privileged, with nesting"},
    {"check/overcommitted", "memory is overcommitted"},
    {NULL}};

static gboolean has_key(const ProblemKind *kind, const char *key)
{
    if (strchr(kind->keys, '*'))
        return g_pattern_match_simple(kind->keys, key);
    return problem_key_matches(key, kind->keys);
}

const ProblemKind *problem_kind_find(const char *key)
{
    g_autofree char *plain = g_strdup(key);
    if (g_str_has_prefix(key, "check/"))
        plain[strcspn(plain, ":@")] = '\0';

    const ProblemKind *kind = kinds;
    while (kind->keys && !has_key(kind, plain))
        kind++;
    return kind;
}
