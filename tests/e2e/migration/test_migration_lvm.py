#!/usr/bin/env python3
# long: a cluster of two nodes runs inside the kernel lab, where every program is slow to start
# plain: AddressSanitizer does not run under User-mode Linux
"""test_migration_lvm.py - guests migrate to, between and from real LVM thin pools, and to the kernel's NFS server."""
import lib
import migration_lvm
from lib import check, done, holds, same
from making import MIB
from migration import Guest
from migration_lvm import VOLUMES, add_storage

EXPORT = """
mkdir /run/nfs && mount -t tmpfs -o mode=755 export /run/nfs && mount -t nfsd nfsd /proc/fs/nfsd
rm -rf /etc/exports.d
echo '/run/nfs 127.0.0.1(rw,fsid=0,no_subtree_check,no_root_squash)' >/etc/exports
exportfs -r && rpc.mountd -N 2 -N 3 && rpc.nfsd -N 3 --grace-time 10 2
echo Y >/proc/fs/nfsd/v4_end_grace || : # it may be over already
"""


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
    vm.snapshot("first")
    vm.write(2)
    lib.succeeds("a part of it is erased", vm.io("write -z 60M 4k"))
    vm.start()
    vm.migrate("it migrates live with a snapshot", storage="two")
    check("and is thin with it", 0 < vm.allocation("two") < 8 * MIB, vm.allocation("two"))
    vm.migrate("and from there to NFS", storage="nas")
    check("where it is thin, too", 0 < vm.allocation("nas") < 24 * MIB, vm.allocation("nas"))
    vm.stop()
    lib.succeeds("its data have come along, and what was erased has not come back",
                 vm.io("read -P 2 1M 3M", "read -P 0 4M 60M"))
    vm.roll_back("first")
    vm.has("so has its snapshot", 1)


def container(lab, rpc):
    lab.sh("mkdir -p /run/root/sbin /run/root/etc && cd /run/root && cp /bin/busybox sbin/init && echo mine >etc/motd "
           "&& chown 7:8 etc/motd && tar -cf /run/root.tar .", node="node2")
    done("a container is made", rpc["node2"], "guest.create", type="ct", name="box", template="/run/root.tar",
         storage="local", unprivileged=False)
    box = Guest(lab, rpc, "box")
    box.node = "node2"
    box.migrate("it migrates to NFS", storage="nas")
    same("with its files and their owners", ["mine", "7:8"],
         lab.sh("cd /run/nfs/rootdir/*/etc && cat motd && stat -c %u:%g motd").split())


def test(lab, rpc):
    vm = Guest.vm(lab, rpc, "db", "one", 64 * MIB)
    offline(lab, vm)
    to_nfs(lab, rpc, vm)
    live(Guest.vm(lab, rpc, "web", "local", 62 * MIB))
    container(lab, rpc)

    # node1 is the server too: once it is killed, its last process would wait forever to unmount the share.
    rpc["node1"].call("storage.remove", storage="nas", confirm="nas", accept=["stranded-guests"])
    lib.becomes("the share is unmounted", "", lambda: lab.sh("grep ' nfs4 ' /proc/mounts; :"))


migration_lvm.run(test)
