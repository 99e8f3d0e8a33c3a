#!/usr/bin/env python3
"""test_ha_quorum.py - without quorum an HA guest's definition stays as a failover would find it, and other guests are
changed with a warning. HA is frozen, so that the guests stay on node1."""
import contextlib

import lib
from ha_site import VM, Site
from lib import becomes, check, done, refused, same
from making import MIB

CREATE = "lxc-create -n $1 -t busybox && sed -i s/lxcbr0/vmbr0/ /var/lib/lxc/$1/config"


def prepare(lab):
    site, rpc = Site(lab), lab.rpc()
    lab.sh("mkdir /srv/shared/slow")
    site.run("node1", "storage add slow dir --path /srv/shared/slow --shared --limit 1M")
    for name in ("box", "plain", "doomed"):
        site.run("node1", f"guest create ct {name} {site.container}")
    site.run("node1", f"guest create vm db {VM}")
    lab.run("qemu-io", "-c", "write -P 7 0 16M", rpc.call("guest.disks", guest="db")["disks"][0]["where"])
    lab.sh("head -c 8M /dev/urandom >$1/data", rpc.call("guest.disks", guest="box")["disks"][0]["where"])
    done("the VM starts", rpc, "guest.start", guest="db")
    done("the container is backed up", rpc, "backup.run", guest="box", storage="common")

    for name in ("box", "db", "doomed"):
        rpc.call("ha.add", guest=name)
    done("with quorum it can be changed", rpc, "guest.snapshot", guest="box", name="one")
    site.run("node1", "ha freeze --minutes 30")


def store_state(rpc):
    return rpc.call("cluster.status")["store"]["state"]


@contextlib.contextmanager
def cut_off(lab, rpc):
    lab("fault", "partition", "node1")
    try:
        yield
    finally:
        lab("fault", "heal", "node1")
        lib.until(lambda: store_state(rpc) == "working", "quorum is back")


def definitions(lab):
    return lab.sh("cat /var/lib/lxc/box/config; virsh dumpxml --inactive db; virsh domblklist db")


def restore_params(rpc):
    backup = rpc.call("backup.list", storage="common", of="box")["backups"][0]["id"]
    return {"backup": backup, "storage": "common", "over": "box"}


def changes(lab):
    rpc, before = lab.rpc(), definitions(lab)
    text = rpc.call("guest.definition", guest="box")["text"]
    box, db = (rpc.guest(name)["id"][3:] for name in ("box", "db"))
    with cut_off(lab, rpc):
        refused("a change is refused from the first moment", "unavailable", "", rpc, "guest.configure", guest="box",
                memory=48 * MIB)
        lib.until(lambda: store_state(rpc) == "no-majority", "the node has noticed")

        for method, params in (("guest.disk_add", {"size": 16 * MIB, "path": "/more"}),
                               ("guest.disk_resize", {"disk": "/", "size": 64 * MIB}),
                               ("guest.disk_move", {"disk": "/", "storage": "local"}),
                               ("guest.nic_add", {"bridge": "vmbr0"}),
                               ("guest.define", {"text": text + "# edited\n"}),
                               ("guest.snapshot", {"name": "two"}),
                               ("guest.rollback", {"snapshot": "one"}),
                               ("guest.update", {"if_possible": True})):
            refused(f"so is {method}", "unavailable", "", rpc, method, guest="box", **params)
        refused("and a restore over it", "unavailable", "", rpc, "backup.restore", **restore_params(rpc))
        for line in (f"pct set {box} --memory 80", f"pvesh set /nodes/node1/qemu/{db}/config --memory 80"):
            lib.fails(line, lab.try_run(*line.split()), 2)
        config = f"/etc/pve/lxc/{box}.conf"
        lib.fails("a write to /etc/pve", lab.try_run("tee", "-a", config, input="memory: 80\n"))
        same("the definitions are unchanged", before, definitions(lab))

        plain, number = lab.run("cat", "/var/lib/lxc/plain/config"), rpc.guest("plain")["id"][3:]
        for line in ("gantry guest set plain memory=40M tags=a", f"pct set {number} --memory 40 --tags a",
                     "gantry guest template plain", "gantry guest autostart plain on --order 3"):
            check(f"{line} is refused", lab.try_run(*line.split()).returncode)
        same("and nothing of it is applied", plain, lab.run("cat", "/var/lib/lxc/plain/config"))

        ended = lab.try_gantry("guest", "set", "plain", "memory=48M")
        lib.succeeds("another guest is changed", ended)
        lib.holds("with a warning", "quorum", ended.stderr)

    for name in ("box", "plain"):
        task = done(f"with quorum {name} is changed", rpc, "guest.configure", guest=name, memory=56 * MIB)
        same("without a warning", None, task["result"].get("warnings"))


def signal_task(lab, task, signal):
    lab.sh("read pid rest </var/lib/gantry/tasks/$1/lock && kill -$2 $pid", task, signal)


def lost_while_copying(lab):
    rpc = lab.rpc()
    done("the snapshot is deleted", rpc, "guest.snapshot_delete", guest="box", snapshot="one")
    before = definitions(lab)
    disk = rpc.call("guest.disks", guest="db")["disks"][0]["disk"]
    tasks = {}
    for method, params, sign in (
            ("guest.disk_move", {"guest": "db", "disk": disk, "storage": "slow"}, "virsh dumpxml db | grep '<mirror'"),
            ("backup.restore", {**restore_params(rpc), "bandwidth": 1}, "test -e /var/lib/gantry/tasks/$1/note.json")):
        task = tasks[method] = rpc.call(method, **params)["task"]
        lib.until(lambda: lab.try_run("sh", "-c", sign, "sh", task).returncode == 0, f"{method} copies")
        signal_task(lab, task, "STOP")

    with cut_off(lab, rpc):
        for task in tasks.values():
            signal_task(lab, task, "CONT")
        for method, task in tasks.items():
            same(f"{method} fails", "unavailable", rpc.call("task.wait", task=task)["code"])
        same("before it has switched", before, definitions(lab))
        same("the VM runs on", "running", lab.domstate("db"))
    done("the snapshot is taken again", rpc, "guest.snapshot", guest="box", name="one")


def namesake(lab):
    rpc = lab.rpc()
    old = rpc.guest("doomed")["id"]
    with cut_off(lab, rpc):
        lib.until(lambda: store_state(rpc) == "no-majority", "the node has noticed")
        lab.run("lxc-destroy", "-n", "doomed")
        lib.until(lambda: not rpc.guest("doomed"), "the container is gone")
        lab.sh(CREATE, "doomed")
        check("a destroyed container's namesake gets another number",
              lib.eventually(lambda: (rpc.guest("doomed") or {}).get("id", old) != old))

    other = lab.rpc("node2")
    becomes("it is not under HA", {"box", "db"}, lambda: {row["name"] for row in other.call("ha.list")["guests"]})
    becomes("the cluster knows only the new one", [rpc.guest("doomed")["id"]],
            lambda: [row["id"] for row in other.call("cluster.guests")["guests"] if row["name"] == "doomed"])
    new = rpc.guest("doomed")["id"]
    lab.sh(CREATE, "doomed", node="node2")
    lib.until(lambda: other.guest("doomed"), "node2 has one of that name too")
    lab.run("lxc-destroy", "-n", "doomed", node="node2")
    lib.until(lambda: not other.guest("doomed"), "that is destroyed")
    done("it migrates there", rpc, "guest.migrate", guest=new, node="node2")
    same("and stays the same guest, though it has no UUID", (new, []),
         (other.guest("doomed")["id"], [row for row in other.call("alarm.list")["alarms"] if row["object"] == new]))


lib.run_cases([lost_while_copying, changes, namesake], nodes=3, cluster=True, prepare=prepare)
