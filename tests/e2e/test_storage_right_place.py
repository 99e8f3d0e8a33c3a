#!/usr/bin/env python3
"""test_storage_right_place.py - nothing is written to a storage whose disk is not mounted, and the console prunes the
storage that it shows."""
import json

import lib
from console_steps import fill, search
from lib import becomes, done, holds, proves, refused, same
from making import IMAGES, MIB, media
from terminal import Terminal

MOUNT = "mount --bind /srv/local/disk /mnt/usb"


def state(rpc, storage):
    return next((one["state"] for one in rpc.call("storage.list")["storages"] if one["id"] == storage), None)


def unmounted(lab, rpc):
    lab.sh(f"mkdir -p -m 755 /srv/local/disk /mnt/usb/below && {MOUNT}")
    rpc.call("storage.add", storage="usb", kind="dir", path="/mnt/usb", content=["backup"])
    rpc.call("storage.add", storage="below", kind="dir", path="/mnt/usb/below")
    done("a backup goes to the mounted disk", rpc, "backup.run", guest="web", storage="usb")
    lab.run("umount", "-l", "/mnt/usb")
    missing = "nothing is mounted on /mnt/usb"
    refused("without the disk, a backup is refused", "unavailable", missing, rpc, "backup.run", guest="web",
            storage="usb")
    refused("and so is a volume in a directory below the mount point", "unavailable", missing, rpc, "volume.create",
            storage="below", name="lost", size=MIB)
    same("nothing was written under the mount point", "/mnt/usb/below", lab.run("find", "/mnt/usb", "-mindepth", "1"))
    rpc = lab.agent_restart()
    becomes("the storage is not available, also after a restart", "failed", lambda: state(rpc, "usb"))
    holds("another setting does not turn the check off", missing,
          lab.try_run("gantry", "storage", "set", "below", "--content=images").stderr)
    lab.run("gantry", "storage", "set", "below", "--mountpoint=no")
    done("the remedy in the message does", rpc, "volume.create", storage="below", name="moved", size=MIB)
    lab.sh(MOUNT)
    done("with the disk back, backups work again", rpc, "backup.run", guest="web", storage="usb")
    return rpc


def pruning(rpc):
    def ids(storage):
        return sorted(one["id"] for one in rpc.call("backup.list", storage=storage)["backups"])
    # `usb` is the default storage for backups; the screen shows `local`.
    for _ in range(2):
        done("a backup goes to another storage", rpc, "backup.run", guest="web", storage="local")
    hidden, (old, new) = ids("usb"), ids("local")
    with Terminal("node1") as console, proves("the console lists what it will prune, on the selected row's storage"):
        console.shows(r"\[1 Home\]")
        console.go(["b", "Tab"], r"\[Backups\]", "web +vm/")
        console.go(["/", "local", "Enter"], "filter: local")
        search(console, "prune backups", "prune backups")
        console.go("Enter", "F10/Ctrl-S")
        fill(console, "Last", "1")
        console.go("F10", "deletes 1 of 2 backups on storage local", old, "Type local to prune")
        console.go(["local", "Enter"], "What the rules keep")
    same("only that backup is gone", (hidden, [new]), (ids("usb"), ids("local")))


def image_size(lab):
    listed = json.loads(lab.run("pvesh", "get", "/nodes/node1/storage/local/content", "--content", "import",
                                "--output-format", "json"))
    same("Proxmox's API lists an image to import with the length of its file",
         [int(lab.run("stat", "-c%s", f"{IMAGES}/import/tiny.qcow2"))], [one["size"] for one in listed])


def test(lab):
    media(lab)
    rpc = lab.rpc()
    done("there is a VM", rpc, "guest.create", type="vm", name="web", disk=8 * MIB, memory=64 * MIB, bridge="none")
    pruning(unmounted(lab, rpc))
    image_size(lab)


lib.run(test)
