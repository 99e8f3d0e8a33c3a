#!/usr/bin/env python3
# plain: AddressSanitizer does not run under User-mode Linux
"""test_lvm_nfs.py - volumes in a real LVM thin pool and on the kernel's NFS server, in the kernel lab."""
import os

import kernel_lab
import lib
from lib import becomes, done, holds, refused, same

MIB = 1 << 20
QEMU = "64055"  # Debian's libvirt-qemu


def storage(rpc, name):
    return next((one for one in rpc.call("storage.list")["storages"] if one["id"] == name), {})


def volumes(rpc, name):
    return [volume["name"] for volume in rpc.call("storage.show", storage=name)["volumes"]]


def write(path, byte):
    with open(path, "r+b") as disk:
        disk.seek(20 * MIB)
        disk.write(byte * 4096)
        disk.flush()
        os.fsync(disk.fileno())


def read(path):
    with open(path, "rb") as disk:
        disk.seek(20 * MIB)
        return disk.read(1)


def lvm_thin(lab, rpc):
    device, volume = "/dev/fast/vm-900-disk-0", "lvm:vm-900-disk-0"
    lab.thin_pool()
    rpc.call("storage.add", storage="lvm", kind="lvmthin", group="fast", pool="pool")
    becomes("a thin pool is available", "available", lambda: storage(rpc, "lvm").get("state"))
    done("a volume is made", rpc, "volume.create", storage="lvm", name="vm-900-disk-0", size=16 * MIB)
    done("it grows", rpc, "volume.resize", volume=volume, size=32 * MIB)
    same("and so does its device", str(32 * MIB), lab.run("blockdev", "--getsize64", device))
    write(device, b"1")
    done("a snapshot is taken", rpc, "volume.snapshot", volume=volume, snapshot="before")
    write(device, b"2")
    done("and another", rpc, "volume.snapshot", volume=volume, snapshot="after")
    done("which it goes back to", rpc, "volume.rollback", volume=volume, snapshot="after")
    done("it is rolled back", rpc, "volume.rollback", volume=volume, snapshot="before")
    same("to what it was", b"1", read(device))
    same("the snapshot is no volume", ["vm-900-disk-0"], volumes(rpc, "lvm"))
    return volume


def nfs(lab, rpc, source):
    exports = {"nas": ("755", ",no_root_squash"), "stock": ("755", ""), "open": ("777", ""),
               "oneuser": ("777", ",all_squash")}
    kernel_lab.serve_nfs(lab, exports, port=2050)

    def export(path, name=None):
        return dict(storage=name or path, kind="nfs", server="127.0.0.1", export=f"/{path}", options="vers=4.2")

    holds("a port without a server is named", "port 2051 of 127.0.0.1 does not answer",
          rpc.refusal("storage.add", **{**export("nas", "odd"), "options": "vers=4.2,port=2051"}))
    rpc.call("storage.add", **{**export("nas", "odd"), "options": "vers=4.2,port=2050"})
    becomes("a server on another port is mounted", "available", lambda: storage(rpc, "odd").get("state"))
    rpc.call("storage.remove", storage="odd", confirm="odd")
    lib.until(lambda: "/storage/odd " not in lab.run("cat", "/proc/mounts"), "it is unmounted")
    lab.run("rpc.nfsd", "0")
    kernel_lab.start_nfsd(lab)

    rpc.call("storage.add", **export("nas"))
    becomes("an export is mounted", "available", lambda: storage(rpc, "nas").get("state"))
    done("a thin volume is copied to it", rpc, "volume.copy", volume=source, storage="nas", name="vm-901-disk-0",
         format="raw")
    same("and the server has its data", b"1", read("/run/nfs/nas/images/vm-901-disk-0.raw"))
    done("a container's root is made there", rpc, "volume.create", storage="nas", name="ct-902-disk-0", size=MIB,
         format="tree")

    image = "nas:images/vm-901-disk-0.raw"
    lab.sh("touch /run/bound && mount --bind /run/gantry/storage/nas/images/vm-901-disk-0.raw /run/bound")
    refused("a volume that is bound elsewhere by hand is in use", "busy", "a file system mounted there", rpc,
            "volume.delete", volume=image, confirm=image)
    lab.run("umount", "/run/bound")

    told = rpc.refusal("storage.add", **export("stock"))
    holds("an export with a server's defaults is refused with the remedy", "no_root_squash", told)
    os.makedirs("/run/nfs/stock/template/iso")
    same("with media on it, it is taken for them", None, rpc.refusal("storage.add", **export("stock", "media")))

    rpc.call("storage.add", **export("open", "stock"))
    with open("/proc/mounts") as mounts:
        holds("the name that was refused is another export's now", ":/open /run/gantry/storage/stock ", mounts.read())
    refused("where root is squashed a VM's disk is refused", "storage", "no_root_squash", rpc, "volume.create",
            storage="stock", name="vm-903-disk-0", size=MIB)
    refused("as a copy too", "storage", "QEMU could not open", rpc, "volume.copy", volume=source, storage="stock",
            name="vm-903-disk-0")
    same("and nothing is left", [], [name for name in os.listdir("/run/nfs/open") if ".gantry-storage" not in name])

    rpc.call("storage.add", **export("oneuser"))
    done("where all users are one it is made", rpc, "volume.create", storage="oneuser", name="vm-904-disk-0", size=MIB)
    lib.succeeds("and QEMU's user opens it", lab.try_run(
        "setpriv", "--reuid", QEMU, "--regid", QEMU, "--clear-groups", "sh", "-c",
        ": >>/run/gantry/storage/oneuser/images/vm-904-disk-0.qcow2"))
    done("a container's root keeps its owners there in an image", rpc, "volume.create", storage="oneuser",
         name="ct-905-disk-0", size=MIB, format="tree")

    lab.sh("mkdir /run/by-hand && mount -t nfs -o vers=4.2,actimeo=0 127.0.0.1:/nas /run/by-hand")
    lab.run("rpc.nfsd", "0")
    becomes("the storages of a server that is gone are given up", 4,
            lambda: sum(str(one.get("reason")).endswith("check its server or disk")
                        for one in rpc.call("storage.list")["storages"] if one.get("type") == "nfs"))
    rpc.call("storage.remove", storage="media", confirm="media")
    becomes("one of them is removed, and leaves the mount table", False,
            lambda: "/storage/media " in lab.run("cat", "/proc/mounts"))


def test(lab):
    rpc = lab.start_agent()
    volume = lvm_thin(lab, rpc)
    nfs(lab, rpc, volume)
    done("the thin volume is deleted meanwhile", rpc, "volume.delete", volume=volume, confirm=volume)
    same("with its snapshot", ["pool"], lab.run("lvs", "--noheadings", "-o", "lv_name", "fast").split())


kernel_lab.run(test)
