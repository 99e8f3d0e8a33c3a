#!/usr/bin/env python3
"""test_ha_unsaved.py - an HA guest uses no disk that the stored definition lacks, and a definition that was never
stored is set aside after a failover."""
# long: it waits for a failover, and for a task to give up on the store
import contextlib

import lib
from access import refuse_lesser
from ha_site import VM, Site
from lib import becomes, check, done, holds, refused, same
from making import MIB
from terminal import Terminal

GUESTS = ("edited", "untouched", "outdated", "db")
STOP_AT_PAUSE = """read pid rest </var/lib/gantry/tasks/$1/lock
(sleep 2; kill -CONT $pid) &
virsh event db --event lifecycle --timeout 60 | { read line; kill -STOP $pid || true; }"""


def prepare(lab):
    site = Site(lab)
    lab.sh("mkdir /srv/shared/slow")
    site.run("node1", "storage add slow dir --path /srv/shared/slow --shared --limit 1M")
    for name in GUESTS[:3]:
        site.run("node1", f"guest create ct {name} {site.container} --node node1")
    site.run("node1", f"guest create vm db {VM} --node node1")
    lab.run("qemu-io", "-c", "write -P 7 0 16M", disks(lab.rpc())[0]["where"])
    site.run("node1", "guest start db")
    for name in GUESTS:
        site.run("node1", f"ha add {name}")


def disks(rpc):
    return rpc.call("guest.disks", guest="db")["disks"]


def stored(rpc):
    return rpc.call("guest.definition", guest="db")["text"]


@contextlib.contextmanager
def cut_off(lab, rpc):
    lab("fault", "partition", "node1")
    try:
        lib.until(lambda: rpc.call("cluster.status")["store"]["state"] == "no-majority", "node1 has no quorum")
        yield
    finally:
        lab("fault", "heal", "node1")
        lib.until(lambda: rpc.call("cluster.status")["store"]["state"] == "working", "quorum is back")


def lost_at_the_switch(lab):
    rpc, other = lab.rpc(), lab.rpc("node2")
    rpc.call("ha.freeze", minutes=30)
    old = disks(rpc)[0]
    task = rpc.call("guest.disk_move", guest="db", disk=old["disk"], storage="slow")["task"]
    signal = "read pid rest </var/lib/gantry/tasks/$1/lock; kill -$2 $pid || true"
    lib.until(lambda: "<mirror" in lab.virsh("dumpxml", "db"), "the disk is being copied")
    lab.sh(signal, task, "STOP")
    lab.sh(STOP_AT_PAUSE, task)

    with cut_off(lab, rpc):
        lab.sh(signal, task, "CONT")
        lib.until(lambda: "/slow/" in lab.virsh("domblklist", "db", "--inactive"), "the VM has switched")
        if "/slow/" in stored(other):
            lib.note("the definition was stored before the task was stopped")
        else:
            same("the VM does not write to a disk that is not stored", "paused", lab.domstate("db"))
            lib.succeeds("and the old one is kept", lab.try_run("test", "-e", old["where"]))
        lib.kill_task(task)

    rpc.call("task.wait", task=task)
    same("with quorum, the recovery resumes it", "running", lab.domstate("db"))
    becomes("on the stored disk", True, lambda: disks(rpc)[0]["where"] in stored(other))
    rpc.call("ha.thaw")
    done("an undisturbed move", rpc, "guest.disk_move", guest="db", disk=old["disk"], storage="common")
    same("leaves it running", "running", lab.domstate("db"))


def cannot_be_stored(lab):
    rpc = lab.rpc()
    before = lab.virsh("dumpxml", "--inactive", "db")
    large = before.replace("</uuid>", f"</uuid><description>{'x' * MIB}</description>")
    lab.run("virsh", "define", "/dev/stdin", input=large)
    try:
        same("a change that the store refuses is not done", "limit",
             rpc.task("guest.autostart", guest="db", enable=False)["code"])
        done("the VM is paused", rpc, "guest.pause", guest="db")
        done("and resumes, as its disks are stored", rpc, "guest.resume", guest="db")

        live = lab.virsh("domblklist", "db")
        refused("a new disk", "state", "", rpc, "guest.disk_add", guest="db", size=8 * MIB, storage="common")
        same("is not plugged in", live, lab.virsh("domblklist", "db"))
        done("it is stopped", rpc, "guest.stop", guest="db")
        refused("with another disk it does not start", "unavailable", "", rpc, "guest.start", guest="db")
        same("libvirt agrees", "shut off", lab.domstate("db"))
    finally:
        lab.run("virsh", "define", "/dev/stdin", input=before)
    rpc.call("ha.set", guest="db", state="started")
    becomes("with the stored definition it does", "running", lambda: lab.domstate("db"))
    rpc.await_tasks()


def migrated_with_storage(lab):
    one, two, three = (lab.rpc(f"node{n}") for n in (1, 2, 3))
    done("a local disk is plugged in", one, "guest.disk_add", guest="db", size=8 * MIB, storage="local")
    done("the VM migrates with it", one, "guest.migrate", guest="db", node="node2", with_disks=True, storage="common")
    paths = [word for word in lab.run("virsh", "domblklist", "db", node="node2").split() if word.startswith("/")]
    becomes("its new disks are stored", [True, True], lambda: [path in stored(three) for path in paths])
    lib.until(lambda: not any(row.get("to") for row in two.call("ha.list")["guests"]), "HA has seen it arrive")
    done("it migrates back", two, "guest.migrate", guest="db", node="node1")


def problems(rpc):
    return [row["id"] for row in rpc.call("alarm.list")["alarms"] if row["id"].startswith("unsaved/")]


def returning_node(lab):
    rpc, other = lab.rpc(), lab.rpc("node2")
    edited = rpc.guest("edited")["id"]

    def nodes():
        return {row["name"]: row["node"] for row in other.call("cluster.guests")["guests"]}

    with cut_off(lab, rpc):
        lab.sh("echo '# never stored' >>/var/lib/lxc/edited/config")
        text = lab.run("cat", "/var/lib/lxc/edited/config")
        lib.until(lambda: "node1" not in nodes().values(), "the guests have failed over")
        for name in ("outdated", "db"):
            owner = lab.rpc(nodes()[name])
            lib.until(lambda: owner.guest(name), "the guest is defined")
            owner.await_tasks()
            done(f"{name} is changed on its new node", owner, "guest.configure", guest=name, memory=80 * MIB)

    becomes("node1 removes its definitions", "", lambda: lab.sh("lxc-ls; virsh list --all --name").strip())
    names = rpc.call("node.unsaved")["definitions"]
    same("only the newer one is set aside", [edited], ["/".join(name.split("-")[:2]) for name in names])
    becomes("it is a problem", [f"unsaved/{names[0]}"], lambda: problems(rpc))
    same("the command prints it", text.strip(),
         lab.gantry("node", "unsaved", "node1", "--definition", names[0]).strip())
    check("the guest does not get it", "never stored" not in other.call("guest.definition", guest=edited)["text"])
    holds("another node reaches it", names[0], lab.run("gantry", "node", "unsaved", "node1", node="node2"))
    with lib.proves("the console shows it"), Terminal("node1", size=(140, 40)) as console:
        console.shows("node3")
        console.type(":", "node.unsaved node1", "Enter")
        console.shows(f"==> {names[0]}")

    lab.agent_restart()
    rpc = lab.agent_session()
    lib.until(lambda: rpc.call("cluster.status")["store"]["state"] == "working", "the new agent has quorum")
    becomes("the problem outlasts a restart", [f"unsaved/{names[0]}"], lambda: problems(rpc))
    refuse_lesser(lab, "node.dismiss", {"definition": names[0]})
    refused("another name is refused", "not-found", "", rpc, "node.dismiss", definition="../ha-guests")
    lab.gantry("node", "dismiss", names[0], "node1")
    same("it is dismissed", ([], []), (problems(rpc), rpc.call("node.unsaved")["definitions"]))


def taken_by_hand(lab):
    rpc, other = lab.rpc(), lab.rpc("node2")
    template = f"{lab('image').split()[-1]}/rootfs.tar"
    lab.gantry(*f"guest create ct plain --template {template} --storage common --node node1".split())
    lab.gantry(*f"guest create vm simple {VM} --node node1".split())
    guests = [rpc.guest(name)["id"] for name in ("plain", "simple")]

    with cut_off(lab, rpc):
        for guest in guests:
            done(f"{guest} is changed without quorum", rpc, "guest.configure", guest=guest, memory=80 * MIB)
            lib.until(lambda: not other.refusal("guest.take", guest=guest, confirm="node1"), "node2 takes it")
        other.await_tasks()

    becomes("both definitions are set aside", guests,
            lambda: ["/".join(name.split("-")[:2]) for name in rpc.call("node.unsaved")["definitions"]])
    becomes("and cannot be started", [None, None], lambda: [rpc.guest(name) for name in ("plain", "simple")])


def removed_from_ha(lab):
    rpc = lab.rpc("node2")
    row = next(row for row in rpc.call("ha.list")["guests"] if row["name"] == "db")
    same("ha.remove has no warning", {}, rpc.call("ha.remove", guest="db"))
    check("and the guest's node no longer gates it",
          row["native"] not in lab.run("cat", "/var/lib/gantry/ha-guests", node=row["node"]))


lib.run_cases([lost_at_the_switch, cannot_be_stored, migrated_with_storage, returning_node, taken_by_hand,
               removed_from_ha], nodes=3, cluster=True, prepare=prepare)
