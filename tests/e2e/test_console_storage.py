#!/usr/bin/env python3
"""A storage is added in the console: the form offers what the node has, and the new storage is listed.
Then a guest is backed up with one key."""
import sys

from terminal import Lab, Tap, Terminal

tap = Tap()


def backup(lab):
    lab.run("node1", "gantry", "storage", "remove", "fast", "--confirm", "fast")
    lab.run("node1", "gantry", "guest", "create", "vm", "web", "--disk", "8M")
    with Terminal("node1") as console:
        console.shows("1/1 node")
        console.go("2", "^ Guests", r"web .*stopped")
        with tap.check("B backs a guest up, and says as what"):
            console.go("B", "web is saved as vm/100/", "any key leaves")
        with tap.check("the guest's page lists the backup"):
            console.go("Space", "^ Guests")
            console.go("Enter", "Definition +Backups")
            console.go("BTab", r"web +8.* good +local")


def main():
    with Lab(1) as lab:
        lab.run("node1", "sh", "-c", "mkdir -p /srv/btrfs && truncate -s 256M /srv/local/b.img && "
                "mkfs.btrfs -q /srv/local/b.img && mount -o loop /srv/local/b.img /srv/btrfs")
        with Terminal("node1") as console:
            console.shows("1/1 node")
            console.go("4", "^ Storage")
            with tap.check("the form shows the parameters of the kind that is chosen"):
                console.go(":", "Command")
                console.go("add a storage", "add a storage")
                console.go("Enter", "Add a storage", "Name", "Directory")
                console.type("fast", "Tab", "Right")
                console.shows("Name +fast")
                console.shows("< btrfs >")
            with tap.check("and the directories that there are"):
                console.go("Tab", "There: /srv/btrfs")
                console.go("Right", "Directory +/srv/btrfs")
            with tap.check("its last page is the command"):
                console.go("PageDown", "storage add fast btrfs --path=/srv/btrfs")
                console.type("Enter")
                console.shows("fast +node1 +available +btrfs")
        backup(lab)
    return tap.end()


if __name__ == "__main__":
    sys.exit(main())
