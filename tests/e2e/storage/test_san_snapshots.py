#!/usr/bin/env python3
# plain: AddressSanitizer does not run under User-mode Linux
# long: every program is slow to start in the kernel lab
"""test_san_snapshots.py - the dangers of qcow2 in a logical volume: old data, full volumes and groups, and repairs."""
import fcntl
import json
import os
import re
import struct
import uuid

import kernel_lab
import lib
from lib import becomes, check, done, holds, refused, same
from lvm_images import CLUSTER, VM, ImageSite, active, damage, differences, has_discard, qemu_io, volume_size
from volume_matrix import MIB, Guest

# A boot sector that keeps writing itself to each cluster of a disk of 8 MiB, through the BIOS:
#   xor ax,ax; mov ds,ax; again: sti; hlt; mov si,packet; mov ax,4300h; mov dl,80h; int 13h
#   add word [sector],128; and word [sector],3fffh; jmp again
BOOT_SECTOR = (bytes.fromhex("31c0 8ed8 fb f4 be407c b80043 b280 cd13 8106487c8000 8126487cff3f ebe6").ljust(64, b"\0")
               + struct.pack("<HHHHQ", 16, 1, 0x7c00, 0, 64)).ljust(510, b"\0") + b"\x55\xaa"


def formats(guest):
    return [disk["format"] for disk in guest.disks()]


def warnings(task):
    return (task.get("result") or {}).get("warnings") or []


def opt_in(site):
    lab, rpc = site.lab, site.rpc
    lab.gantry("-H", "local", "storage", "set", "lvm", "--format", "raw")
    settings = {**rpc.call("storage.settings", storage="lvm"), "storage": "lvm"}
    del settings["format"]
    rpc.call("storage.add", **settings)

    guest, device = site.create(8 * MIB)
    holds("the plan of the storage's removal names a VM that needs it", "would disconnect storage lvm",
          lab.gantry("-H", "local", "storage", "remove", "lvm", "--plan", "--accept", "stranded-guests"))
    lab.run("qemu-img", "create", "-q", "-f", "qcow2", "/run/image.qcow2", "4M")
    site.must("guest.create", **VM, name="twin", storage="lvm", image="/run/image.qcow2")
    same("without --format, a disk from an image is raw", ["raw"], formats(Guest(site, "twin")))
    Guest(site, "twin").delete()
    site.must("guest.disk_add", guest="web", storage="local", size=4 * MIB)
    refused("a move that asks for qcow2 is refused", "params", "cannot hold qcow2", rpc, "guest.disk_move", guest="web",
            disk="sdb", storage="lvm", format="qcow2")
    site.must("guest.disk_move", guest="web", disk="sdb", storage="lvm")
    same("new and moved disks are raw", ["raw"] * 2, formats(guest))
    backup = site.must("backup.run", guest="web", storage="local")["result"]["backup"]
    site.must("backup.restore", backup=backup, storage="local", name="twin", to="lvm")
    same("and so are restored ones", ["raw"] * 2, formats(Guest(site, "twin")))
    Guest(site, "twin").delete()
    refused("no qcow2 volume is made", "state", "--format qcow2", rpc, "volume.create", storage="lvm", name="spare",
            size=MIB, format="qcow2")

    lab.gantry("-H", "local", "storage", "set", "lvm", "--format", "qcow2")
    with active(lab, device):
        lab.run("qemu-img", "create", "-qu", "-f", "qcow2", "-b", "/etc/hostname", "-F", "raw", device, "1M")
    same("a raw disk into which its guest has written a qcow2 header stays raw", ("raw", 8 * MIB),
         tuple(site.listed()[os.path.basename(device)][key] for key in ("format", "size")))
    refused("and gets no snapshot", "state", "only qcow2 disks", rpc, "guest.snapshot", guest="web", name="one")
    foreign = re.sub(r"-disk-.*", "-disk-9.qcow2", os.path.basename(device))
    lab.run("lvcreate", "-qy", "-an", "-Zn", "--size", "4M", "--name", foreign, "big")
    task = done("a volume that is named like Proxmox VE's qcow2 is attached", rpc, "guest.disk_attach", guest="web",
                volume=f"lvm:{foreign}")
    holds("with a warning", "as a raw disk", warnings(task))

    site.must("guest.start", guest="web")
    done("a running VM's disk becomes qcow2", rpc, "guest.disk_move", guest="web", disk="sda", storage="lvm",
         format="qcow2")
    same("with the guest's header as its data", [], differences(lab, guest.disks()[0]["where"], "-P 81 0 1"))
    for disk in "sdb", "sdc":
        site.must("guest.disk_detach", guest="web", disk=disk)
    site.must("guest.snapshot", guest="web", name="awake", memory=True)
    site.must("guest.save", guest="web")
    site.must("guest.start", guest="web")
    check("its discard does not return from a hibernation", not has_discard(lab, "web"))
    site.must("guest.rollback", guest="web", snapshot="awake")
    check("or from a snapshot's memory", not has_discard(lab, "web"))
    site.must("guest.stop", guest="web")
    site.must("guest.delete", guest="web", confirm="web", all_disks=True, unused=True)


def old_data(site):
    lab = site.lab
    guest, device = site.create(8 * MIB)
    site.io(device, "qcow2", "write -P 1 1028k 4k")
    site.must("guest.snapshot", guest="web", name="one")
    site.must("guest.disk_resize", guest="web", disk="sda", size=16 * MIB)
    with active(lab, device), open(device, "rb") as raw:
        check("the volume has old data", b"x" * 4096 in raw.read())
    reads = "-P 0 0 1028k", "-P 1 1028k 4k", "-P 0 1032k 15352k"
    same("but its guest reads zeros, also around a write and in the part that it has gained", [],
         differences(lab, device, *reads))

    site.must("guest.disk_move", guest="web", disk="sda", storage="local")
    with open(guest.disks()[0]["where"], "rb") as file:
        check("a copy with its snapshot has none of the old data", b"x" * 16 not in file.read())

    site.must("guest.disk_set", guest="web", disk="sda", discard=True)
    site.must("guest.snapshot", guest="web", name="two")
    site.must("guest.disk_move", guest="web", disk="sda", storage="lvm")
    site.must("guest.rollback", guest="web", snapshot="two")
    same("it moves back with its snapshots", (["one", "two"], []),
         (guest.snapshots(), differences(lab, guest.disks()[0]["where"], *reads)))
    check("and a rollback does not turn its discard on again", not has_discard(lab, "web"))
    guest.delete()


def image_end(lab, device):
    return json.loads(lab.run("qemu-img", "check", "-U", "--output=json", device))["image-end-offset"]


def discards(site):
    lab = site.lab
    guest, device = site.create(32 * MIB)
    site.must("guest.start", guest="web", paused=True)
    qemu_io(lab, "web", "write -P 1 0 32M", "flush")
    before = image_end(lab, device)
    qemu_io(lab, "web", *(f"discard {at}M 64k" for at in range(16)), "discard 16M 16M", "write -z -u 8M 4M",
            "write -P 2 0 32M", "flush")
    same("trimming and rewriting does not grow the image", before, image_end(lab, device))

    small = volume_size(lab, device)
    site.must("guest.snapshot", guest="web", name="one")
    qemu_io(lab, "web", *(f"write -P 3 {at}M 4k" for at in range(16)), "flush")
    check("a snapshot reserves the whole disk", volume_size(lab, device) >= 64 * MIB)
    task = done("it is deleted", site.rpc, "guest.snapshot_delete", guest="web", snapshot="one")
    same("without warnings", [], warnings(task))
    nodes = json.loads(lab.virsh("qemu-monitor-command", "web", '{"execute": "query-blockstats"}'))["return"]
    counts = nodes[0]["parent"]["driver-specific"]
    same("and without a discard to the SAN", 0, counts["discard-nb-ok"] + counts["discard-nb-failed"])
    check("the group gets the space back", volume_size(lab, device) <= small + 4 * MIB, volume_size(lab, device))
    qemu_io(lab, "web", "write -P 4 0 32M", "flush")
    same("and the VM still writes all of its disk", ([], {}),
         (differences(lab, device, "-P 4 0 32M"), damage(lab, device)))
    site.must("guest.stop", guest="web")
    guest.delete()


def without_agent(site):
    lab = site.lab
    guest, device = site.create(32 * MIB)
    site.must("guest.start", guest="web", paused=True)
    qemu_io(lab, "web", "write -P 1 0 32M")
    site.must("guest.snapshot", guest="web", name="one")
    site.must("guest.disk_resize", guest="web", disk="sda", size=48 * MIB)
    lab.stop_agent()
    qemu_io(lab, "web", "write -P 2 0 48M", "flush")
    same("without the agent, a VM overwrites all of a disk that has a snapshot and has grown", [],
         differences(lab, device, "-P 2 0 48M"))

    site.rpc = lab.start_agent()
    lib.until(lambda: site.rpc.guest("web"), "the agent knows the VM")
    site.must("guest.rollback", guest="web", snapshot="one")
    same("a rollback restores data and size", ([], 32 * MIB),
         (differences(lab, device, "-P 1 0 32M"), site.size(guest)))
    qemu_io(lab, "web", "write -P 3 0 32M", "flush")
    same("and it can all be overwritten again", [], differences(lab, device, "-P 3 0 32M"))
    site.must("guest.stop", guest="web")
    guest.delete()


def full_group(site):
    lab, rpc = site.lab, site.rpc
    guest, device = site.create(16 * MIB)
    site.must("guest.disk_add", guest="web", size=16 * MIB)
    for disk in guest.disks():
        site.io(disk["where"], "qcow2", "write -P 1 0 16M")
    free = int(lab.run("vgs", "--noheadings", "-o", "vg_free_count", "big"))
    lab.run("lvcreate", "-qy", "-an", "-Zn", "--extents", free - 5, "--name", "filler", "big")

    def sizes():
        return lab.run("lvs", "--noheadings", "-o", "lv_name,lv_size", "big")
    before = sizes()
    refused("with room for one disk of two, a snapshot is refused", "storage", "needs", rpc, "guest.snapshot",
            guest="web", name="one")
    refused("and so is a larger disk", "storage", "needs", rpc, "guest.disk_resize", guest="web", disk="sda",
            size=64 * MIB)
    same("nothing is left of either", (before, [], 16 * MIB), (sizes(), guest.snapshots(), site.size(guest)))

    lab.run("lvremove", "-qy", "big/filler")
    site.must("guest.snapshot", guest="web", name="one")
    site.io(device, "qcow2", "write -P 2 0 16M")
    lab.run("lvcreate", "-qy", "-an", "-Zn", "--extents", "100%FREE", "--name", "filler", "big")
    done("a snapshot can be deleted in a full group", rpc, "guest.snapshot_delete", guest="web", snapshot="one")
    same("and the data stays", [], differences(lab, device, "-P 2 0 16M"))
    lab.run("lvremove", "-qy", "big/filler")
    guest.delete()


def full_volume(site):
    lab = site.lab
    guest, device = site.create(8 * MIB)
    with open("/run/boot", "wb") as file:
        file.write(BOOT_SECTOR)
    site.io(device, "qcow2", "write -s /run/boot 0 512")
    site.must("guest.start", guest="web", paused=True)
    lab.run("lvreduce", "--force", "--size", "4M", device)
    site.must("guest.resume", guest="web")
    becomes("a VM whose volume was reduced by hand is paused", "paused (I/O error)",
            lambda: lab.virsh("domstate", "--reason", "web"))
    becomes("which the agent sees", "paused", lambda: site.rpc.state("web"))
    done("it is resumed", site.rpc, "guest.resume", guest="web")
    becomes("and writes to its end", [], lambda: qemu_io(lab, "web", "flush")
            or differences(lab, device, f"-P 49 {8 * MIB - CLUSTER // 2} 1"))
    site.must("guest.stop", guest="web")
    same("the image is whole", {}, damage(lab, device))
    guest.delete()


def stale_cache(site):
    """A second mapping of the volume stands for another node."""
    lab = site.lab
    guest, device = site.create(8 * MIB)
    volume = f"lvm:{os.path.basename(device)}"
    site.must("guest.disk_detach", guest="web", disk="sda")
    with active(lab, device), open(device, "rb", buffering=0) as cached:
        cached.read(MIB)
        lab.sh('dmsetup table "$1" | dmsetup create other && dmsetup mknodes other && '
               "qemu-img snapshot -c far /dev/mapper/other && dmsetup remove other", device)
        same("this node's cache has no snapshot", bytes(4), os.pread(cached.fileno(), 4, 60))
        refused("but Gantry sees it", "state", "far", site.rpc, "volume.snapshot", volume=volume, snapshot="far")
    site.must("guest.delete", guest="web", confirm="web", unused=True)


def repair(site):
    lab = site.lab
    guest, device = site.create(8 * MIB)
    site.io(device, "qcow2", "write -P 1 0 1M")
    site.must("guest.snapshot", guest="web", name="one")
    with active(lab, device), open(device, "r+b", buffering=0) as image:
        table, = struct.unpack(">Q", os.pread(image.fileno(), 8, 48))
        block, = struct.unpack(">Q", os.pread(image.fileno(), 8, table))
        os.pwrite(image.fileno(), bytes(16), block + 2 * 8)
        os.fsync(image.fileno())
    check("an image has wrong reference counts", damage(lab, device))
    site.must("guest.start", guest="web", paused=True)
    qemu_io(lab, "web", "write -P 2 4M 1M", "flush")
    same("a start repairs them before the VM writes", ([], {}),
         (differences(lab, device, "-P 1 0 1M", "-P 2 4M 1M"), damage(lab, device)))
    site.must("guest.stop", guest="web")

    def states():
        return [one["state"] for one in site.rpc.call("guest.snapshots", guest="web")["snapshots"]]
    with open("/run/gantry-lvm.lock") as lock, open("/run/boot_id", "w") as boot:
        fcntl.flock(lock, fcntl.LOCK_EX)
        task = site.rpc.call("guest.snapshot_delete", guest="web", snapshot="one")["task"]
        lib.until(lambda: "state=\"deleting\"" in lab.virsh("dumpxml", "web").replace("'", '"'), "a deletion has begun")
        print(uuid.uuid4(), file=boot, flush=True)
        lab.run("mount", "--bind", boot.name, "/proc/sys/kernel/random/boot_id")
        assert lib.kill_task(task)
    holds("a node that has rebooted meanwhile does not finish it", "left alone", site.wait(task)["error"])
    lab.run("umount", "/proc/sys/kernel/random/boot_id")
    with active(lab, device):
        holds("and has not written to the image", "gantry-one", lab.run("qemu-img", "snapshot", "-l", device))
    becomes("the snapshot is listed as incomplete", ["deleting"], states)
    done("and can be deleted", site.rpc, "guest.snapshot_delete", guest="web", snapshot="one")
    guest.delete()


def first_start(site):
    lab, due = site.lab, "/run/gantry.sock.boot"
    guest, _ = site.create(8 * MIB)
    lab.sh('rm -rf /run/gantry-prepared-volumes; printf all >"$1"', due)
    holds("at a boot, libvirt does not start it without the repair", "the agent starts it",
          lab.try_run("virsh", "start", "--paused", "web").stderr)
    done("the agent does", site.rpc, "guest.start", guest="web", paused=True)
    lab.run("rm", due)
    site.must("guest.stop", guest="web")
    guest.delete()


def backups_and_jobs(site):
    lab, rpc = site.lab, site.rpc
    rpc.call("pool.add", pool="team", max_disk=16 * MIB)
    guest, device = site.create(8 * MIB)
    rpc.call("guest.set", guest="web", pool="team")
    site.must("guest.start", guest="web")
    first = guest.write(True)
    for _ in range(2):
        done("a job takes a snapshot", rpc, "snapshot.rotate", guest="web", job="hourly", keep_last=1)
    same("and keeps one", 1, len(guest.snapshots()))

    rpc.call("user.add", user="anna", role="admin", pool="team")
    anna = lab.rpc(user="anna")
    done("a quota counts the disk, not its volume", anna, "guest.disk_resize", guest="web", disk="sda", size=16 * MIB)
    refused("and holds", "limit", "team", anna, "guest.disk_resize", guest="web", disk="sda", size=17 * MIB)

    site.must("backup.run", guest="web", storage="local")
    second = guest.write(True)
    backup = done("a second backup of the running VM", rpc, "backup.run", guest="web", storage="local")
    site.must("guest.stop", guest="web")
    with active(lab, device):
        check("leaves no bitmap in the image", not re.search("bitmaps", lab.run("qemu-img", "info", device)))
    site.must("guest.rollback", guest="web", snapshot=guest.snapshots()[0])
    same("so a rollback works", first, guest.read(False))
    site.must("backup.restore", backup=backup["result"]["backup"], storage="local", name="twin", to="lvm")
    twin = Guest(site, "twin")
    same("the backup is restored as qcow2", (["qcow2"], second), (formats(twin), twin.read(False)))
    twin.delete()
    guest.delete()


def test(lab):
    site = ImageSite(lab, 256, format="qcow2")
    for part in kernel_lab.chosen(old_data, opt_in, discards, without_agent, full_group, full_volume, stale_cache,
                                  repair, first_start, backups_and_jobs):
        part(site)
    same("the group is empty again", [], site.leftovers("lvm"))


kernel_lab.run(test)
