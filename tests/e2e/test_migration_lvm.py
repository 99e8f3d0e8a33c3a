#!/usr/bin/env python3
# long: a cluster of two nodes runs inside the kernel lab, where every program is slow to start
# plain: AddressSanitizer does not run under User-mode Linux
"""test_migration_lvm.py - a VM migrates to, between and from real LVM thin pools, and to the kernel's NFS server.

Both nodes share one device mapper, so each has a volume group of its own name, and sees only its own disk.
It needs a processor to itself: a node must answer another within ten seconds."""
import os
import subprocess
import sys

import kernel_lab
import lib
from lib import becomes, check, holds, same
from making import MIB
from migration import NODES, Guest

FOR_THE_LAB = """
modprobe -a veth bridge loop tun dm-thin-pool nfsd nfsv4
mount -t cgroup2 none /sys/fs/cgroup
mkdir -p /var/tmp/gantry-lab && mount -t tmpfs labs /var/tmp/gantry-lab
"""
POOL = """
truncate -s 300M /run/pool.img
disk=$(losetup --find --show /run/pool.img)
echo "activation { udev_sync = 0 udev_rules = 0 monitoring = 0 }
devices { obtain_device_list_from_udev = 0 global_filter = [ \\"a|^$disk$|\\", \\"r|.*|\\" ] }" >/etc/lvm/lvmlocal.conf
vgcreate -q "$1" "$disk"
lvcreate -q --size 256M --thinpool pool "$1"
"""
EXPORT = """
mkdir /run/nfs && mount -t tmpfs -o mode=755 export /run/nfs && mount -t nfsd nfsd /proc/fs/nfsd
rm -rf /etc/exports.d
echo '/run/nfs 127.0.0.1(rw,fsid=0,no_subtree_check,no_root_squash)' >/etc/exports
exportfs -r && rpc.mountd -N 2 -N 3 && rpc.nfsd -N 3 --grace-time 10 2
echo Y >/proc/fs/nfsd/v4_end_grace || : # it may be over already
"""
VOLUMES = "lvs --noheadings -o lv_name"


def add_storage(rpc, node, name, **params):
    rpc[node].call("storage.add", storage=name, nodes=[node], **params)
    becomes(f"{name} is there", "available", lambda: next(
        (one.get("state") for one in rpc[node].call("storage.list")["storages"] if one["id"] == name), None))


def offline(lab, vm):
    vm.write(1)
    vm.snapshot("first")
    vm.write(2)
    task = vm.migrate("it migrates from one thin pool to another, with a snapshot", storage="two")
    check("by sending its data and what has changed", task["result"]["bytes"] < 8 * MIB, task)
    same("the pool that it left is empty", "pool", lab.sh(VOLUMES).strip())
    check("it takes what its data take", 0 < vm.allocation("two") < 8 * MIB, vm.allocation("two"))
    vm.has("it has its newest data", 2)


def to_nfs(lab, rpc, vm):
    lab.sh(EXPORT)
    add_storage(rpc, "node1", "nas", kind="nfs", server="127.0.0.1", export="/", options="vers=4.2")
    vm.migrate("it migrates from the thin pool to NFS", storage="nas")
    same("where it is a qcow2 image, which can hold its snapshot", "vm-100-disk-0.qcow2",
         lab.sh("ls -A /run/nfs/images"))
    vm.has("with its newest data", 2)
    vm.roll_back("first")
    vm.has("and those of its snapshot", 1)
    vm.delete()


def live(vm):
    vm.write(1)
    vm.start()
    task = vm.migrate("it migrates live from a directory to a thin pool", storage="two")
    holds("and says that its disk has grown", "has grown to 64", task["result"].get("warnings"))
    vm.migrate("it migrates live from one thin pool to another", storage="one")
    check("and is thin still", 0 < vm.allocation("one") < 8 * MIB, vm.allocation("one"))
    vm.stop()
    vm.has("its data have come along", 1)


def test(lab):
    rpc = {node: lab.rpc(node) for node in NODES}
    for node, name in zip(NODES, ("one", "two")):
        lab.sh(POOL, name, node=node)
        add_storage(rpc, node, name, kind="lvmthin", group=name, pool="pool")
    Guest.retries = 4
    vm = Guest.vm(lab, rpc, "db", "one", 64 * MIB)
    offline(lab, vm)
    to_nfs(lab, rpc, vm)
    live(Guest.vm(lab, rpc, "web", "local", 62 * MIB))


if "KERNEL_LAB" not in os.environ:
    os.environ.setdefault("KERNEL_LAB_MEMORY", "3G")
    os.execv(kernel_lab.BOOT, [kernel_lab.BOOT, sys.executable, os.path.realpath(sys.argv[0])])
subprocess.run(["sh", "-ec", FOR_THE_LAB], check=True)
lib.run(test, nodes=2, cluster=True)
