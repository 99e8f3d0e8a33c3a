#!/usr/bin/env python3
# long: copies are slowed down and stalled on purpose
"""test_migration_sizes.py - what large and busy guests meet, at a small size: a VM that outruns its link, a mirror
to its replica, a target that stalls, a first copy that is cut, and a network of their own."""
import re

import kernel_lab
import lib
from ha_site import NODES
from lib import becomes, check, holds, same
from migration import EMULATOR
from replica_site import Replicas

# A boot sector that keeps changing each page from 64 to 576 KiB.
DIRTIER = r"printf '\372\270\0\20\216\330\377\6\0\0\5\0\1\75\0\220\162\362\353\355%490s\125\252' ''"
MIB = 1 << 20


def filled(site, name, storage, mebibytes, size="64M"):
    site.vm(name, storage, size)
    path, = site.disks("node1", name).values()
    site.lab.sh(f"{DIRTIER} >/run/sector; qemu-io -c 'write 0 {mebibytes}M' -c 'write -s /run/sector 0 512' $1", path)
    return path


def begin_endless_migration(site, name, path, byte):
    """Returns its task once a write of the running VM has reached the replica."""
    task = site.call("node1", "guest.migrate", guest=name, node="node2", bandwidth=1, downtime=1)["task"]
    lib.until(lambda: site.record("node2", name).get("mirrored"), lambda: site.call("node1", "task.show", task=task))
    site.write("node1", name, byte, "1M 2M")
    lib.until(lambda: not site.lab.try_run("qemu-io", "-rUc", f"read -P {byte} 1M 2M", path, node="node2").returncode,
              "the write is mirrored")
    return task


def start_busy(site, name):
    site.lab.sh('virsh dumpxml $1 | sed "s,<emulator>[^<]*,<emulator>$2," | virsh define /dev/stdin', name, EMULATOR)
    site.run("node1", f"replica add {name} node2 --every 1h")
    site.run("node1", f"guest start {name}")
    lib.until(lambda: "0x0000" not in site.lab.virsh("qemu-monitor-command", name, "--hmp", "xp /1h 0x80000"),
              "the VM is busy")


def busy(site, storage="local"):
    name = f"on-{storage}"
    path = filled(site, name, storage, 4)
    before = site.digest("node1", path)
    start_busy(site, name)
    if storage == "local":
        ended = site.call("node1", "task.wait", task=begin_endless_migration(site, name, path, 7))
        holds("a migration that cannot converge ends, and names the option", "raise --downtime", ended["error"])
        site.await_state("node1", name, "running")
        site.sessions["node2"].await_tasks()
        site.attempt("node2", f"replica test {name} --test-timeout 1")
        same("whoever uses the replica finds it as it was before", before, site.digest("node2", path))
    task = begin_endless_migration(site, name, path, 8)
    site.write("node1", name, 9, "20M 64K")
    after = site.digest("node1", path)
    site.lab.virsh("migrate-setmaxdowntime", name, "10000")
    same(f"{name} arrives", None, site.call("node1", "task.wait", task=task)["error"])
    log = site.call("node1", "task.log", task=task)["text"]
    check("with little left for the pause", int(re.search(r"last run sent (\d+) KiB", log)[1]) < 1024, log)
    site.run("node2", f"guest stop {name}")
    same("and with all its writes", after, site.digest("node2", path))
    same("no journal is left", "", site.lab.sh("find /var/lib/libvirt/images -name '.replica-*'", node="node2"))


def busy_on_btrfs(site):
    busy(site, "fast")


def ends_during_a_pass(site):
    """The pass asks QEMU for the changes in the second GiB only after the memory has arrived."""
    path = filled(site, "midway", "local", 1, "2G")
    start_busy(site, "midway")
    task = site.call("node1", "guest.migrate", guest="midway", node="node2", bandwidth=1, downtime=1)["task"]
    lib.until(lambda: site.record("node2", "midway").get("mirrored"), "the mirror has begun")

    def has_arrived(where):
        return not site.lab.try_run("qemu-io", "-rUc", f"read -P 7 {where}", path, node="node2").returncode
    site.write("node1", "midway", 7, "1M 16M")
    lib.until(lambda: has_arrived("1M 64K"), "a pass is under way")
    site.write("node1", "midway", 7, "1500M 64K")
    site.lab.virsh("migrate-setmaxdowntime", "midway", "10000")
    same("a VM whose memory arrives during a pass migrates", None, site.call("node1", "task.wait", task=task)["error"])
    site.run("node2", "guest stop midway")
    check("with the writes of that pass, and the later ones", has_arrived("1M 16M") and has_arrived("1500M 64K"))


def outruns_mirror(site):
    filled(site, "writer", "local", 4)
    start_busy(site, "writer")
    task = site.call("node1", "guest.migrate", guest="writer", node="node2", bandwidth=4, downtime=1)["task"]
    lib.until(lambda: site.record("node2", "writer").get("mirrored"), "the mirror has begun")
    site.lab.virsh("migrate-setspeed", "writer", "1")  # so that the memory does not end it first

    def write_until_ended():
        site.write("node1", "writer", 7, "1M 18M")
        return site.call("node1", "task.show", task=task)["error"]
    holds("a VM that writes faster than its mirror stays, with the reason", "writes to its disks too fast",
          lib.until(write_until_ended, "the migration ends"))
    site.run("node1", "guest stop writer")


def network(site):
    def received():
        return int(site.lab.run("cat", "/sys/class/net/eth1/statistics/rx_bytes", node="node2"))
    lib.fails("an address is not a network", site.attempt("node1", "cluster settings move_network=10.99.0.1"), 2)
    for number, node in enumerate(NODES[:2], 1):
        site.lab.run("ip", "address", "add", f"10.99.0.{number}/24", "dev", "eth1", node=node)
    site.run("node1", "cluster settings move_network=10.99.0.0/24")
    site.alarm_comes("a node outside the network says so", "node3", "has no address in the migration network")
    lib.until(lambda: "10.99.0.2:5440" in site.lab.run("ss", "-ltn", node="node2"), "node2 listens there")
    for name, line in (("copied", "replica add copied node2 --every 1h"),
                       ("moved", "guest migrate moved node2 --with-disks --streams 3 --yes")):
        path = filled(site, name, "local", 16)
        site.run("node1", f"guest set {name} cpu=host")
        site.start("node1", name)
        before, digest = received(), site.digest("node1", path)
        site.run("node1", line)
        check(f"'{line}' uses it", received() - before > 15 * MIB, received() - before)
        same("and the disk arrives", digest, site.digest("node2", path))


def io_thread(site):
    path = filled(site, "threaded", "local", 4)
    site.run("node1", "guest set threaded iothread=true")
    site.start("node1", "threaded")
    digest = site.digest("node1", path)
    site.run("node1", "guest migrate threaded node2 --with-disks --yes")
    same("a SCSI disk with an I/O thread arrives", digest, site.digest("node2", path))
    holds("and keeps that setting", "iothread='1'",
          site.lab.run("virsh", "dumpxml", "--inactive", "threaded", node="node2"))


def begin_first_copy(site, name, path, bandwidth):
    task = site.call("node1", "replica.add", guest=name, node="node2", bandwidth=bandwidth, every=3600)["task"]
    lib.until(lambda: int(site.lab.try_run("stat", "-c%b", path, node="node2").stdout or 0) * 512 > 20 * MIB,
              "the copy is under way")
    return task


def stall(site):
    path = filled(site, "stalled", "local", 64)
    task = begin_first_copy(site, "stalled", path, 4)
    writer = site.lab.run("pidof", "qemu-nbd", node="node2")
    site.lab.run("kill", "-STOP", writer, node="node2")
    lib.poll(lambda: site.call("node1", "task.show", task=task)["state"] != "running", 40)
    site.lab.run("kill", "-CONT", writer, node="node2")
    same("a copy outlasts a target that stalls for 40 s", None, site.call("node1", "task.wait", task=task)["error"])


def silent_third_node(site):
    path = filled(site, "leaver", "local", 1)
    site.lab.fault("stop", "gantryd", "node3")
    ended = site.attempt("node1", "guest migrate leaver node2 --with-disks --yes")
    site.lab.fault("cont", "gantryd", "node3")
    lib.fails("a migration that cannot ask all nodes about its old disk is not whole", ended)
    holds("and names that disk", f"its old {path} stays on node1", ended.stdout + ended.stderr)
    same("which is still there", site.digest("node1", path), site.digest("node2", path))


def cut(site):
    path = filled(site, "cut", "local", 40)
    task = begin_first_copy(site, "cut", path, 2)
    site.lab("fault", "partition", "node2")
    holds("a node that is gone still ends a copy", "broke", site.call("node1", "task.wait", task=task)["error"])
    site.lab("fault", "heal", "node2")
    becomes("the first copy resumes by itself", {("node1", "node2"): "ready"}, lambda: site.states("cut"))
    check("with the rest", 0 < site.copies("cut")["node2"]["bytes"] < 32 * MIB, site.copies("cut"))
    same("and is complete", site.digest("node1", path), site.digest("node2", path))


def test(lab):
    site = Replicas(lab)
    for part in kernel_lab.chosen(busy, busy_on_btrfs, ends_during_a_pass, outruns_mirror, network, io_thread, stall,
                                  silent_third_node, cut):
        part(site)


lib.run(test, nodes=3, cluster=True)
