/* routes/args - the request parameters that the Proxmox API handlers read, for all routes.
 *
 * A member is set only if the request's row in the route table, or its URL path, declares that
 * parameter with that type. The unit test proxmox_calls checks that some route does. */
#pragma once

#include "backend/wire/foreign.h"

/* clang-format off */
#define PROXMOX_ARGS(X)                                                                        \
    X(STRING, affinity) X(STRING, archive) X(STRING, cdrom) X(TEXT, cf) X(STRING, checksum)    \
    X(STRING, checksum_algorithm, "checksum-algorithm") X(STRING, cidr) X(TEXT, command)       \
    X(STRING, comment) X(STRING, compression) X(STRING, content) X(STRING, description)        \
    X(STRING, device) X(STRING, digest) X(TEXT, disk) X(STRING, dumpdir) X(STRING, file)       \
    X(TEXT, filename) X(STRING, format) X(TEXT, group) X(STRING, guest)                        \
    X(STRING, hostname) X(TEXT, id) X(STRING, input_data, "input-data") X(TEXT, key)           \
    X(STRING, kind) X(STRING, name) X(STRING, node) X(STRING, ostemplate) X(STRING, password)  \
    X(STRING, path) X(STRING, pool) X(STRING, poolid) X(TEXT, pos)                             \
    X(STRING, prune_backups, "prune-backups") X(STRING, rate) X(STRING, rename)                \
    X(STRING, resource) X(TEXT, roleid) X(TEXT, rule) X(STRING, schedule)                      \
    X(STRING, script) X(STRING, service) X(TEXT, sid) X(TEXT, size) X(TEXT, snapname)          \
    X(TEXT, snapshot) X(STRING, source) X(TEXT, ssh_public_keys, "ssh-public-keys")            \
    X(STRING, state) X(STRING, storage) X(TEXT, subnet) X(STRING, target)                      \
    X(STRING, target_storage, "target-storage") X(STRING, targetstorage) X(STRING, template)   \
    X(TEXT, timeframe) X(STRING, type) X(STRING, typefilter) X(TEXT, upid) X(STRING, url)      \
    X(TEXT, userfilter) X(STRING, userid) X(STRING, username) X(TEXT, vncticket)               \
    X(TEXT, vnet) X(TEXT, volume) X(STRING, volume_group, "volume-group") X(STRING, zone)      \
    X(INTEGER, at, "pos") X(INTEGER, bwlimit) X(INTEGER, count) X(INTEGER, first, "start")     \
    X(INTEGER, lastentries) X(INTEGER, limit) X(INTEGER, moveto) X(INTEGER, newid)             \
    X(INTEGER, offset) X(INTEGER, pid) X(INTEGER, port) X(INTEGER, since) X(INTEGER, stopwait) \
    X(INTEGER, timeout) X(INTEGER, until) X(INTEGER, vmid) X(BOOLEAN, add_storage)             \
    X(BOOLEAN, all) X(BOOLEAN, allow_move, "allow-move")                                       \
    X(BOOLEAN, cleanup_config, "cleanup-config") X(BOOLEAN, cleanup_disks, "cleanup-disks")    \
    X(BOOLEAN, crypted) X(BOOLEAN, current) X(BOOLEAN, decode) X(BOOLEAN, delete)              \
    X(BOOLEAN, destroy_unreferenced_disks, "destroy-unreferenced-disks") X(BOOLEAN, download)  \
    X(BOOLEAN, enabled) X(BOOLEAN, encode) X(BOOLEAN, errors) X(BOOLEAN, failback)             \
    X(BOOLEAN, force) X(BOOLEAN, force_stop, "force-stop") X(BOOLEAN, forceStop)               \
    X(BOOLEAN, full) X(BOOLEAN, healthonly) X(BOOLEAN, live_restore, "live-restore")           \
    X(BOOLEAN, include_partitions, "include-partitions") X(BOOLEAN, nofailback)                \
    X(BOOLEAN, nomatch) X(BOOLEAN, online) X(BOOLEAN, protected) X(BOOLEAN, purge)             \
    X(BOOLEAN, remove) X(BOOLEAN, restore) X(BOOLEAN, restricted) X(BOOLEAN, start)            \
    X(BOOLEAN, strict) X(BOOLEAN, todisk) X(BOOLEAN, unique)                                   \
    X(BOOLEAN, verify_certificates, "verify-certificates")                                     \
    X(BOOLEAN, isolate_ports, "isolate-ports") X(BOOLEAN, pending)                             \
    X(BOOLEAN, with_local_disks, "with-local-disks") X(STRINGS, argv, "command")               \
    X(STRINGS, contents, "content") X(STRINGS, deletions, "delete") X(STRINGS, devices)        \
    X(STRINGS, idlist) X(STRINGS, nodes) X(STRINGS, peers) X(STRINGS, resources)               \
    X(STRINGS, revert) X(STRINGS, statusfilter) X(STRINGS, vms)
FOREIGN_STRUCT(ProxmoxArgs, proxmox_args, PROXMOX_ARGS)
/* clang-format on */
