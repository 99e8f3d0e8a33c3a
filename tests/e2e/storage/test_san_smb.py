#!/usr/bin/env python3
# plain: AddressSanitizer does not run under User-mode Linux
"""test_san_smb.py - an iSCSI target, a shared volume group on one of its LUNs, and an SMB share, in the kernel lab.
test_san_guests.py has guests on them."""
import os
import signal

import kernel_lab
from kernel_lab import SECRET, TARGET, lun
from lib import becomes, check, done, holds, refused, same

MIB = 1 << 20


def storage(rpc, name):
    return next((one for one in rpc.call("storage.list")["storages"] if one["id"] == name), {})


def volumes(rpc, name):
    return {one["name"]: one["size"] for one in rpc.call("storage.show", storage=name)["volumes"]}


def iscsi(lab, rpc):
    kernel_lab.serve_iscsi(lab, "64M", "8M")
    kernel_lab.start_iscsid(lab)
    san = dict(storage="san", kind="iscsi", portals=["127.0.0.1:3261", "127.0.0.1"], target=TARGET, user="gantry")
    holds("a wrong CHAP password is refused", "check the CHAP user and password",
          rpc.refusal("storage.add", **san, password="not the secret"))
    rpc.call("storage.add", **san, password=SECRET)
    becomes("with the right one, the portal that answers is taken", "1 of 2 portals",
            lambda: storage(rpc, "san").get("filesystem"))
    holds("a wrong one is also found while the node is logged in", "check the CHAP user and password",
          rpc.refusal("storage.add", **san, password="not the secret"))
    same("LUNs are named by their identifiers", {lun(1): 64 * MIB, lun(2): 8 * MIB}, volumes(rpc, "san"))
    refused("a LUN is not deleted", "state", "on the SAN", rpc, "volume.delete", volume=f"san:{lun(2)}",
            confirm=f"san:{lun(2)}")
    refused("and has no snapshots", "state", "a LUN has no snapshots", rpc, "volume.snapshot", volume=f"san:{lun(2)}",
            snapshot="one")


def lvm(lab, rpc):
    with open("/run/lun1", "r+b") as disk:
        disk.seek(2 * MIB)
        disk.write(b"old data" * (62 * MIB // 8))
    rpc.call("storage.add", storage="big", kind="lvm", group="big", base=f"san:{lun(1)}")
    becomes("a volume group is made on a LUN, and is shared", ("available", True),
            lambda: tuple(storage(rpc, "big").get(key) for key in ("state", "shared")))
    holds("that LUN's storage stays", "remove that storage first",
          rpc.refusal("storage.remove", storage="san", confirm="san"))
    refused("its group takes no second storage", "busy", "storage big has the volume group", rpc, "storage.add",
            storage="thin", kind="lvmthin", group="big", pool="pool")
    volume = "big:vm-900-disk-0"
    done("a volume is made", rpc, "volume.create", storage="big", name="vm-900-disk-0", size=8 * MIB)
    done("it grows", rpc, "volume.resize", volume=volume, size=16 * MIB)
    same("to that size", {"vm-900-disk-0": 16 * MIB}, volumes(rpc, "big"))
    becomes("and is not active while nobody uses it", False, lambda: os.path.exists("/dev/big/vm-900-disk-0"))
    refused("it has no snapshots", "state", "thick LVM", rpc, "volume.snapshot", volume=volume, snapshot="one")
    return volume


def removal_in_use(lab, rpc):
    rpc.call("storage.remove", storage="big", confirm="big")
    with open(f"/dev/gantry-iscsi/san/{lun(2)}", "rb"):
        rpc.call("storage.remove", storage="san", confirm="san")
        becomes("a node that cannot log out says so", True,
                lambda: "may still be connected to the storage san" in lab.run("gantry", "event", "ls"))


def cifs(lab, rpc, source):
    kernel_lab.serve_smb(lab)
    os.mkdir("/run/smb/gantry")
    nas = dict(storage="nas", kind="cifs", server="127.0.0.1", share="files", subdirectory="gantry", user="root",
               domain="LAB", smb_version="3.1.1")
    holds("a wrong SMB password is refused", "check user, password and domain",
          rpc.refusal("storage.add", **nas, password="wrong"))
    holds("and one of two lines", "must be a line", rpc.refusal("storage.add", **nas, password="one\nuser=two"))
    rpc.call("storage.add", **nas, password=SECRET)
    holds("its disks wait for the server", ",hard,", lab.sh("grep '/storage/nas cifs ' /proc/mounts"))
    holds("a share that works is not changed to a wrong one", "check user, password and domain",
          rpc.refusal("storage.add", **nas, password="wrong"))
    done("the LVM volume is copied to it", rpc, "volume.copy", volume=source, storage="nas", name="vm-901-disk-0",
         format="raw")
    with open("/run/smb/gantry/images/vm-901-disk-0.raw", "rb") as copy:
        check("and has nothing of what its LUN had before", copy.read() == bytes(16 * MIB))
    done("a qcow2 image is made there", rpc, "volume.create", storage="nas", name="vm-902-disk-0", size=MIB)
    lab.run("modprobe", "loop")
    done("and a container's root, as an image file", rpc, "volume.create", storage="nas",
         name="ct-903-disk-0", size=MIB, format="tree")
    with open("/run/samba/smbd.pid") as file:
        os.killpg(os.getpgid(int(file.read())), signal.SIGKILL)
    becomes("a server that is gone is silent", "silent", lambda: storage(rpc, "nas").get("state"))


def test(lab):
    rpc = lab.start_agent()
    iscsi(lab, rpc)
    volume = lvm(lab, rpc)
    cifs(lab, rpc, volume)
    done("the LVM volume is deleted meanwhile", rpc, "volume.delete", volume=volume, confirm=volume)
    same("and nothing is left in its group", "", lab.run("lvs", "--noheadings", "big"))
    same("no password is in the agent's files or log", "",
         lab.try_run("grep", "-rlF", SECRET, "/var/lib/gantry", "/etc/gantry", kernel_lab.LOG).stdout)
    removal_in_use(lab, rpc)


kernel_lab.run(test)
