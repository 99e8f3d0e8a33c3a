#!/usr/bin/env python3
"""A storage is added in the console: the form offers what the node has, and the new storage is listed.
Then a guest is backed up with one key."""
import lib
from console_steps import fill, form, guest, search, select, submit
from lib import proves
from terminal import Terminal


def unused_disk(lab):
    lab.sh("gantry guest create vm data --disk 8M --number 300 --storage local && gantry guest disk-add data 8M")
    with Terminal("node1") as console:
        console.shows("1 guest")
        with proves("a task's warning is shown when it ends"):
            guest(console, "data", "Hardware")
            select(console, r"Disk \w+ +local:\S*disk-1")
            console.go("-", "^ y detach")
            console.go("y", r"Warning:\s+local:images/vm-300-disk-1.qcow2\s+is\s+kept")
        with proves("the guest's page lists the detached disk"):
            console.shows("Unused disk +local:images/vm-300-disk-1.qcow2")
    lab.sh("gantry guest delete data --confirm data --all-disks --unused")


def backup(lab):
    lab.run("gantry", "storage", "remove", "fast", "--confirm", "fast")
    lab.run("gantry", "guest", "create", "vm", "web", "--disk", "8M")
    with Terminal("node1") as console:
        console.shows("1 guest")
        with proves("B backs a guest up, and the guest's page lists the backup"):
            guest(console, "web", "Backups")
            form(console, "B", "Back up")
            submit(console, "web backed up", r"8.* good +local")
        with proves("a guest that is deleted comes back"):
            lab.run("gantry", "guest", "delete", "web", "--confirm", "web", "--all-disks")
            console.go("2", "no guests")
            search(console, "restore a lost", "restore a lost guest")
            form(console, "Enter", "Restore a lost guest")
            submit(console, r"web .*stopped")
        with proves("the backups are verified"):
            console.go(["b", "Tab"], r"\[Backups\]", "web +vm/100")
            form(console, "v", "Verify backups")
            submit(console, "Backups.* verified")
        with proves("a job's field that is emptied is taken back"):
            lab.run("gantry", "backup", "job-add", "night", "03:00", "--guests", "web")
            console.go("b", r"\[Jobs\]", "night +03:00 +web")
            form(console, "Enter", "Change a backup job")
            fill(console, "Only these guests")
            submit(console, "night +03:00 +all")
        with proves("the last backup of a guest is deleted only after that was said"):
            console.go("Tab", r"\[Backups\]", "web +vm/100")
            console.go("-", "It is the only backup", "Type web to delete")
            console.go(["web", "Enter"], "No backups yet")


def test(lab):
    lab.run("sh", "-c", "mkdir -p /srv/btrfs && truncate -s 256M /srv/local/b.img && "
            "mkfs.btrfs -q /srv/local/b.img && mount -o loop /srv/local/b.img /srv/btrfs")
    with Terminal("node1") as console:
        console.shows("Get started")
        console.go("4", r"\[Storages\]", "local +node1")
        with proves("the form shows the parameters of the kind that is chosen"):
            form(console, "+", "Add a storage")
            console.go(["fast", "Tab", "Right"], r"Name +\[ fast", r"Kind +\[ btrfs")
        with proves("and the directories that there are"):
            console.go("Tab", "Choices: default  /srv/btrfs")
            console.go("Right", r"Directory +\[ /srv/btrfs")
        with proves("its buttons come with the command"):
            console.go("PageDown", "storage add fast btrfs --path=/srv/btrfs")
            console.go("Enter", "fast +node1 +(. )?available +btrfs")
    unused_disk(lab)
    backup(lab)


lib.run(test)
