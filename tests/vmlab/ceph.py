#!/usr/bin/env python3
"""ceph.py [--packages DIRECTORY] [STAGE...] - `gantry ceph` on three whole machines, with Debian's packages, their
units and `ceph-volume lvm`.

The machines and arguments are those of cluster.py. Each machine has two blank disks. Gantry installs Ceph on node1;
the others have its packages already. Stages: boot join init guest replace reboot down.
"""
import json
import sys

import cluster
from cluster import IMAGE, NET, NODES, PATIENCE, PLACE, ask, bare, everywhere, gantry, lib, output, same

PACKAGES = ("ceph-common", "ceph-mon", "ceph-mgr", "ceph-osd", "qemu-block-extra")


def publish_packages():
    """Downloads what node1 lacks into the machines' repository, by the image's package lists."""
    root, archives = IMAGE / "root", PLACE / "archives"
    (archives / "partial").mkdir(parents=True, exist_ok=True)
    (PLACE / "status").write_text(ask("node1", "cat /var/lib/dpkg/status") + "\n")
    output("apt-get", "-qy", "--download-only", "--no-install-recommends", "-o", f"Dir={root}",
           "-o", f"Dir::State::status={PLACE}/status", "-o", f"Dir::Cache::archives={archives}",
           "-o", "Dir::Cache::pkgcache=", "-o", "Dir::Cache::srcpkgcache=", "install", *PACKAGES)
    for deb in archives.glob("*.deb"):
        deb.rename(PLACE / "mirror" / deb.name.replace("%", "_"))
    bare.publish(PLACE / "mirror")


def is_healthy(what):
    # Each call takes the emulated processor from the daemons for many seconds.
    lib.becomes(what, "HEALTH_OK", lambda: ask("node1", "ceph health | grep HEALTH_OK || { sleep 60; ceph health; }"),
                PATIENCE)
    same("each node runs the units of its daemons", ["ceph-mgr ceph-mon ceph-osd"] * 3,
         everywhere("systemctl list-units --plain --no-legend --state=running 'ceph-*@*' | cut -d@ -f1 | sort | xargs"))
    same("no daemon has filed a crash report", [""] * 3, everywhere("find /var/lib/ceph/crash -name meta"))
    same("no unit of Ceph has failed", [""] * 3, everywhere("systemctl list-units --failed --no-legend 'ceph*' 2>&1"))


def init(_):
    publish_packages()
    # Ceph's tools keep an emulated machine busy for longer than corosync would wait.
    # Its token also circles thirty times after each message, which takes a sixth of such a machine.
    everywhere(r"sed -i '/seqno_/d; s/token: .*/token: 30000\nseqno_unchanged_const: 2/' /etc/corosync/corosync.conf")
    ask("node1", "corosync-cfgtool -R")
    gantry("one command installs Ceph", "-H", "node1", "ceph", "init",
           ",".join(f"{node}:vdb" for node in NODES), "--yes")
    ask("node1", "ceph config set mon mon_clock_drift_allowed 2")  # there is no time server
    is_healthy("it is healthy")
    same("the OSDs are on LVM", ["/dev/vdb"] * 3, everywhere("pvs --noheadings -o pv_name | xargs"))
    status = json.loads(gantry("the confined agent reads the status", "-H", "node2", "ceph", "status", "--json"))
    same("with the OSDs' disks", [(node, "vdb") for node in NODES],
         [(osd["node"], osd["disk"]) for osd in status["osds"]])


def guest(_):
    gantry("a VM runs on it", "-H", "node1", "vm", "create", "count", "--image", "/root/count.raw", "--storage", "ceph",
           "--memory", "32M", "--vga", "none", "--start")
    lib.until(lambda: cluster.count()[1], "the guest has started", PATIENCE)


def replace(_):
    gantry("a disk is replaced", "-H", "node1", "ceph", "replace", "osd.1", "vdc", "--yes")
    same("the old one is blank", "", ask("node2", "wipefs --noheadings /dev/vdb"))


def reboot(_):
    before, boot_id = cluster.count(), "cat /proc/sys/kernel/random/boot_id"
    first = ask("node2", boot_id)
    gantry("a node reboots", "-H", "node1", "node", "reboot", "node2", "--yes")
    lib.until(lambda: ask("node2", boot_id) not in ("", first), "it is back", PATIENCE)
    is_healthy("its units bring Ceph back, and the flag noout is gone")
    cluster.counts_on(before)


if __name__ == "__main__":
    NODES["node3"] = f"{NET}.3"
    cluster.SPARE_DISKS, cluster.MEMORY = 2, 3072
    cluster.CPU = "Nehalem"  # Ceph's daemons need SSE4
    cluster.PREINSTALLED = {"node2": PACKAGES, "node3": PACKAGES}
    sys.exit(cluster.main(__doc__, cluster.join, init, guest, replace, reboot))
