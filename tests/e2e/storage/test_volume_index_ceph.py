#!/usr/bin/env python3
# long: it needs a Ceph cluster
"""test_volume_index_ceph.py - what refers to a Ceph image, in a pool that two storages show."""
import lib
from lib import same


def prepare(lab):
    lab("ceph", "node1")
    rpc = lab.rpc()
    same("the pool's second storage gets a warning", [False, True],
         ["warnings" in rpc.call("storage.add", storage=name, kind="rbd", pool="rbd") for name in ("one", "two")])


def create(lab, name, number):
    lab.gantry("guest", "create", "vm", name, "--number", number, "--disk", "4M", "--storage", "two",
               "--bridge", "none")


def images(lab, number):
    return [name for name in lab.run("rbd", "ls").split() if name.startswith(f"vm-{number}-")]


def kept_disk(lab):
    create(lab, "kept", 100)
    same("a disk is listed once", ["sda"],
         [disk["disk"] for disk in lab.rpc().call("guest.disks", guest="kept")["disks"]])
    lab.gantry("guest", "delete", "kept", "--confirm", "kept", "--unused")
    same("it is not deleted as an unused one", ["vm-100-disk-0"], images(lab, 100))

    create(lab, "heir", 100)
    lab.gantry("guest", "delete", "heir", "--confirm", "heir", "--unused", "--all-disks")
    same("nor with the number's next guest", ["vm-100-disk-0"], images(lab, 100))


def disk_of_snapshot(lab):
    create(lab, "past", 110)
    lab.gantry("guest", "snapshot", "past", "before")
    lab.virsh("detach-disk", "past", "sda", "--config")
    same("a snapshot alone keeps an image in use", "vm past",
         lab.rpc().call("cluster.needs", paths=["/rbd/vm-110-disk-0"])["needs"][0]["users"])
    lab.gantry("guest", "delete", "past", "--confirm", "past", "--unused", "--all-disks")
    same("it goes with its guest", [], images(lab, 110))


def missing_disk(lab):
    create(lab, "torn", 120)
    lab.run("rbd", "rm", "vm-120-disk-0")
    lab.gantry("guest", "disk-add", "torn", "4M", "--storage", "one")
    same("a new disk does not get its name", ["vm-120-disk-1"], images(lab, 120))


def unopened_image(lab):
    create(lab, "hurt", 130)
    for name in ("vm-130-disk-1", "vm-130-disk-2"):
        lab.run("rbd", "create", "-s", "1", "--image-feature", "layering", name)
    lab.sh(r"rados -p rbd rm rbd_header.$(rbd info vm-130-disk-1 | sed -n 's/^\sid: //p')")

    rpc = lab.rpc()
    same("it is listed among the others, as damaged", [False, True, False],
         [row["damaged"] for row in rpc.call("volume.list", storage="two")["volumes"] if "-130-" in row["name"]])
    # The guest's list lacks that disk, so it falls short.
    for command, status in ("gantry volume ls", 0), ("pvesm list two", 0), ("gantry guest disks hurt", 1):
        ended = lab.try_run(*command.split())
        lib.check(f"{command} warns", ended.returncode == status and "vm-130-disk-1" in ended.stderr, ended)

    lab.gantry("guest", "delete", "hurt", "--confirm", "hurt", "--unused", "--all-disks")
    same("it is not deleted with its guest", ["vm-130-disk-1"], images(lab, 130))
    lab.run("rbd", "rm", "vm-130-disk-1")


lib.run_cases([kept_disk, disk_of_snapshot, missing_disk, unopened_image], prepare=prepare)
