"""files.py - packs the files of a lab's nodes as a loss of power would leave them, and gives them to another lab.

Agents drop old tasks, events and history, and make up for missed schedules. So stored times are moved to today, and
schedules to an hour that the test does not reach.
"""
import pathlib
import re
import shutil
import tarfile
import tempfile
import time

from answers import EMPTY_BUSYBOX, REFILL_BUSYBOX

KEPT = ["etc/corosync/authkey", "etc/corosync/corosync.conf", "etc/gantry/gantryd.yaml", "etc/gantry/secret.key",
        "etc/libvirt/qemu", "etc/libvirt/libvirtd.conf", "etc/subuid", "etc/subgid", "var/lib/corosync",
        "var/lib/gantry", "var/lib/libvirt/images", "var/lib/libvirt/qemu/snapshot", "var/lib/lxc"]
COROSYNC = "/etc/corosync/corosync.conf"
FAR_HOUR = f"{(time.localtime().tm_hour + 12) % 24:02}:"
MOVE_TIMES = """
import json, re, sqlite3, sys
with sqlite3.connect("/var/lib/gantry/store.db") as db:
    for path, content in db.execute("SELECT path, content FROM document WHERE path LIKE 'schedule/%'").fetchall():
        schedule = json.loads(content)
        if "since" not in schedule:  # a node's last run
            continue
        schedule.update(since=schedule["since"] + int(sys.argv[1]), when=re.sub("..:", sys.argv[2], schedule["when"]))
        db.execute("UPDATE document SET content = ? WHERE path = ?", [json.dumps(schedule).encode(), path])
with sqlite3.connect("/var/lib/gantry/local.db") as db:
    for table, column in [("event", "time"), ("audit", "time"), ("task", "created"), ("task", "started"),
                          ("task", "ended")]:
        db.execute(f"UPDATE {table} SET {column} = {column} + ? WHERE {column} > 0", [int(sys.argv[1])])
"""


def network(lab):
    """Each lab has a pair of networks of its own."""
    return int(lab("addr", "node1").split(".")[2])


def renumbered(text, old, new):
    return re.sub(rf"10\.77\.({old}|{old + 1})\.", lambda found: f"10.77.{int(found[1]) - old + new}.", text)


def pack(lab, nodes, target, off=()):
    """Writes TARGET.tar.xz, without the copies of busybox. Returns what install() needs to know."""
    running = [node for node in nodes if node not in off]
    with tempfile.TemporaryDirectory() as directory:
        for node in running:
            lab.fault("stop", "gantryd", node)
        lab.sh(EMPTY_BUSYBOX)
        for node, paths in [(node, KEPT) for node in nodes] + [("node1", ["srv/shared"])]:
            ended = lab.try_run("tar", "-C", "/", "-c", "--sparse", "--numeric-owner", "--xattrs",
                                "--ignore-failed-read", *paths, node=node, text=False)
            pathlib.Path(directory, f"{node if paths is KEPT else 'shared'}.tar").write_bytes(ended.stdout)
        for node in running:
            lab.fault("cont", "gantryd", node)
        lab.sh(REFILL_BUSYBOX)
        shutil.make_archive(str(target), "xztar", directory)
    return {"time": int(time.time()), "network": network(lab)}


def install(lab, nodes, archive, recorded):
    """The nodes lose power, get the files, and stay off. Returns the seconds by which the times have moved."""
    age = int(time.time()) - recorded["time"]
    for node in nodes:
        lab("fault", "off", node)
    with tarfile.open(archive) as data:
        def unpack(name, node):
            lab.run("tar", "-C", "/", "-x", "--numeric-owner", "--xattrs", "--xattrs-include=*",
                    input=data.extractfile(f"./{name}.tar").read(), text=False, node=node)
        unpack("shared", "node1")
        for node in nodes:
            lab.sh("find /var/lib/gantry -mindepth 1 -delete", node=node)
            unpack(node, node)
            lab.sh(REFILL_BUSYBOX, node=node)
            lab.run("/usr/bin/python3", "-c", MOVE_TIMES, age, FAR_HOUR, node=node)
            if conf := lab.try_run("cat", COROSYNC, node=node).stdout:
                lab.run("tee", COROSYNC, input=renumbered(conf, recorded["network"], network(lab)), node=node)
    return age
