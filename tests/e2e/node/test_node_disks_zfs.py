#!/usr/bin/env python3
# long: it needs the package zfs-fuse, and skips without it
"""test_node_disks_zfs.py - ZFS pools made of loop devices, with zfs-fuse. tests/vmlab/zfs.sh has OpenZFS."""
import lib
from access import guarded_route
from lib import becomes, done, holds, refused, same
from spare_disks import alarms, signatures, spare, stand_in, stays, storage, wipe

FAILS = '$real "$@" || exit; [ "$1" != create ] || { echo out of luck >&2; exit 1; }'


def start_zfs(lab, node):
    lab.sh("zfs-fuse --no-kstat-mount </dev/null >/dev/null 2>&1", node=node)
    lib.until(lambda: lab.try_run("zpool", "status", node=node).returncode == 0, "zfs-fuse answers")


def release(lab, act, pool, node="node1"):
    """zfs-fuse finds a pool busy for a moment after it has unmounted it."""
    lib.until(lambda: lab.try_run("zpool", act, pool, node=node).returncode == 0, f"zpool {act} succeeds")


def joining(lab):
    """The label that a destroyed pool leaves on node2 has the name of node1's storage."""
    start_zfs(lab, "node2")
    rpc, disk = lab.rpc("node2"), spare(lab, "128M")
    lib.until(lambda: rpc.refusal("storage.settings", storage="tank") is None, "node2 knows the storage")
    create = dict(storage="tank", kind="zfs", disks=[disk])
    stand_in(lab, "zpool", FAILS, node="node2")
    refused("a node that fails to join it has its disk back", "failed", "the disks are unused", rpc,
            "disk.create_storage", **create)
    stand_in(lab, "zpool", None, node="node2")
    done("and then joins", rpc, "disk.create_storage", **create)
    release(lab, "export", "tank", "node2")


def test(lab):
    if lab.try_run("sh", "-c", "command -v zfs-fuse").returncode:
        lib.skip("ZFS pools are made", "zfs-fuse is not installed")
        return
    start_zfs(lab, "node1")
    rpc = lab.rpc()
    one, two, three = (spare(lab, "128M") for _ in range(3))
    create = dict(storage="tank", kind="zfs", disks=[one, two])
    stand_in(lab, "zpool", FAILS)
    refused("a pool that fails at its end is undone", "failed", "the disks are unused", rpc, "disk.create_storage",
            **create)
    same("and nothing remains", ([], [], "no pools available"),
         (signatures(lab, one), signatures(lab, two), lab.run("zpool", "status")))
    stand_in(lab, "zpool", None)
    done("a pool is made of two disks", rpc, "disk.create_storage", **create)
    holds("as a mirror", "mirror", lab.run("zpool", "status", "tank"))
    becomes("its storage is available", "available", lambda: storage(rpc, "tank").get("state"))
    stays("its disk is not wiped", "which is storage tank", lab, rpc, one)
    joining(lab)
    lab.run("zpool", "offline", "tank", f"/dev/{two}")
    becomes("a degraded pool is an alarm", True, lambda: f"tank on node1 is degraded: {two} is OFFLINE" in alarms(rpc))
    lab.run("zpool", "online", "tank", f"/dev/{two}")
    becomes("which clears", "", lambda: alarms(rpc))
    lab.sh("dd if=/dev/urandom of=/tank/data bs=1M count=8 conv=fsync")
    release(lab, "export", "tank")
    lab.sh('dd if=/dev/zero of="$1" bs=1M seek=4 count=100 conv=fsync && mkdir /root/disks && '
           'cp -a "$1" "$2" /root/disks && zpool import -d /root/disks tank && zpool scrub tank',
           f"/dev/{two}", f"/dev/{one}")
    becomes("so are errors that ZFS has mended", True, lambda: "it has counted errors on" in alarms(rpc))
    release(lab, "export", "tank")
    stays("an exported pool that is a storage is not wiped", "which is storage tank", lab, rpc, one)
    rpc.call("storage.remove", storage="tank", confirm="tank")
    for disk in one, two:
        done("without the storage it is", rpc, "disk.wipe", **wipe(rpc, disk))
    done("a pool is made of three disks", rpc, "disk.create_storage", storage="wide", kind="zfs",
         disks=[one, two, three])
    holds("as raidz", "raidz1", lab.run("zpool", "status", "wide"))
    remove = dict(name="wide", kind="zfs", wipe=True)
    lab.run("touch", "/wide/mine")
    refused("a pool with a file stays", "state", "/wide/mine", rpc, "disk.remove_storage", **remove)
    lab.sh("rm /wide/mine && zfs create -o mountpoint=none wide/child")
    refused("and one with a dataset", "state", "wide/child", rpc, "disk.remove_storage", **remove)
    lab.run("zfs", "destroy", "wide/child")
    foreign = spare(lab)
    lab.run("mkfs.ext4", "-q", f"/dev/{foreign}")
    lost = f"/^errors/i \\\\t    {foreign}  FAULTED  0  0  0"
    stand_in(lab, "zpool", f'[ "$1" = status ] || exec $real "$@"; $real "$@" | sed \'{lost}\'')
    holds("a lost disk's name may be another's by now", f"{foreign} is FAULTED", alarms(rpc))
    ended = lab.try_run("pvesh", "delete", "/nodes/node1/disks/zfs/wide", "--cleanup-config", 1, "--cleanup-disks", 1)
    lib.fails("Proxmox's call destroys an empty one, and falls short", ended, 2)
    holds("of the lost disk", f"disk {foreign} is not wiped", ended.stderr)
    same("with its labels and its storage", ([[], [], []], "no pools available", True),
         ([signatures(lab, disk) for disk in (one, two, three)], lab.run("zpool", "status"),
          rpc.refusal("storage.settings", storage="wide") is not None))
    same("but not the disk with that name", ["ext4"], signatures(lab, foreign))
    stand_in(lab, "zpool", None)
    guarded_route(lab, "create", "/nodes/node1/disks/zfs", "--name", "last", "--devices", f"/dev/{one}",
                  "--raidlevel", "single")
    guarded_route(lab, "delete", "/nodes/node1/disks/zfs/last")


lib.run(test, nodes=2, cluster=True)
