#!/usr/bin/env python3
"""A storage is added in the console: the form offers what the node has, and the new storage is listed.
Then a guest is backed up with one key."""
import lib
from lib import proves
from terminal import Terminal


def unused_disk(lab):
    lab.sh("gantry guest create vm data --disk 8M --number 300 --storage local && gantry guest disk-add data 8M")
    with Terminal("node1") as console:
        console.shows("1/1 node")
        console.go("2", "^ Guests", r"data .*stopped")
        with proves("a task's warning is shown when it ends"):
            console.go(":", "Command")
            console.go("detach a disk", "detach a disk")
            console.go("Enter", "Detach a disk", "sda")
            console.type("C-u", "sdb")
            console.go("PageDown", "disk-detach")
            console.go("Enter", "Warning: local:images/vm-300-disk-1.qcow2 is kept")
        with proves("the guest's page lists the detached disk"):
            console.go("Enter", "Definition +Backups")
            console.go("Tab", "Machine")
            # The unused disks come in an answer of their own, and make the page longer.
            lib.until(lambda: "Unused disks" in console.go("End"), console.screen)
            console.shows("unused0 +local:images/vm-300-disk-1.qcow2")
    lab.sh("gantry guest delete data --confirm data --all-disks --unused")


def backup(lab):
    lab.run("gantry", "storage", "remove", "fast", "--confirm", "fast")
    lab.run("gantry", "guest", "create", "vm", "web", "--disk", "8M")
    with Terminal("node1") as console:
        console.shows("1/1 node")
        console.go("2", "^ Guests", r"web .*stopped")
        with proves("B backs a guest up, and says as what"):
            console.go("B", "web is saved as vm/100/", "any key leaves")
        with proves("the guest's page lists the backup"):
            console.go("Space", "^ Guests")
            console.go("Enter", "Definition +Backups")
            console.go("BTab", r"web +8.* good +local")
        with proves("a guest that is deleted comes back"):
            lab.run("gantry", "guest", "delete", "web", "--confirm", "web", "--all-disks")
            console.go("2", "^ Guests", "there are none")
            console.go(":", "Command")
            console.go("restore a lost", "restore a lost guest")
            console.go("Enter", "Restore a lost guest", "vm/100/")
            console.go("PageDown", "backup restore vm/100/")
            console.go("Enter", r"web .*stopped")
        with proves("the backups are verified"):
            console.go(":", "Command")
            console.go("verify", "verify backups")
            console.go("Enter", "Verify backups")
            console.go("PageDown", "backup verify")
            console.go("Enter", "verify backups.*done")
        with proves("a job's field that is emptied is taken back"):
            lab.run("gantry", "backup", "job-add", "night", "03:00", "--guests", "web")
            console.go(":", "Command")
            console.type("backups")
            console.go("Enter", "^ Backup jobs", "night")
            console.go("Enter", "Only these guests +web")
            console.type("Tab", "C-u", "PageDown")
            console.go("PageDown", "Only these guests: web -> nothing")


def test(lab):
    lab.run("sh", "-c", "mkdir -p /srv/btrfs && truncate -s 256M /srv/local/b.img && "
            "mkfs.btrfs -q /srv/local/b.img && mount -o loop /srv/local/b.img /srv/btrfs")
    with Terminal("node1") as console:
        console.shows("1/1 node")
        console.go("4", "^ Storage")
        with proves("the form shows the parameters of the kind that is chosen"):
            console.go(":", "Command")
            console.go("add a storage", "add a storage")
            console.go("Enter", "Add a storage", "Name", "Directory")
            console.type("fast", "Tab", "Right")
            console.shows("Name +fast")
            console.shows("< btrfs >")
        with proves("and the directories that there are"):
            console.go("Tab", "Choices: default  /srv/btrfs")
            console.go("Right", "Directory +/srv/btrfs")
        with proves("its last page is the command"):
            console.go("PageDown", "storage add fast btrfs --path=/srv/btrfs")
            console.type("Enter")
            console.shows("fast +node1 +available +btrfs")
    unused_disk(lab)
    backup(lab)


lib.run(test)
