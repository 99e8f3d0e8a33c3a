#!/usr/bin/env python3
"""test_guest_power_history.py - each start and stop of a guest is in its history with its cause, and guest.why says why
a guest is down."""
import time

import lib
from lib import becomes, check, holds, same
from making import MIB, media

KILLED = "killed, probably for lack of memory"
# The lab's power cut alone keeps it. Programs that run have read the old one.
NEW_BOOT_ID = """cat /proc/sys/kernel/random/uuid >/var/lib/next-boot
    mount --bind /var/lib/next-boot /proc/sys/kernel/random/boot_id"""


def container(rpc, name, **options):
    lib.done(f"{name} is made", rpc, "guest.create", type="ct", name=name, template="busybox", storage="local",
             **{"bridge": "none", **options})


def history(rpc, guest, **params):
    """Oldest first."""
    return rpc.call("guest.history", guest=guest, **params)["history"][::-1]


def causes(rpc, guest):
    """The count of kills for memory is the whole machine's, so another test can make a crash look like one."""
    return ["crashed" if entry["cause"] == KILLED else entry["cause"].partition(" (")[0]
            for entry in history(rpc, guest, kind="power")]


def does(lab, rpc, guest, script, *added):
    expected = causes(rpc, guest) + list(added)
    lab.sh(script)
    becomes(f"{guest} is {', '.join(added)}", expected, lambda: causes(rpc, guest))


def signal_init(name, signal):
    """Busybox powers off at USR2, and reboots at TERM. It handles them once it has a child."""
    wait = "until grep -qs ^PPid:.1$ /proc/*/status; do sleep 0.1; done"
    return f"lxc-attach -n {name} -- sh -c '{wait}; kill -{signal} 1' || :"


def of_container(lab):
    rpc = lab.rpc()
    lab.ct("box")
    does(lab, rpc, "box", "gantry guest start box", "started by root")
    row = rpc.guest("box")
    same("its row says so", ("started by root", None), (row["start_cause"], row.get("stopped")))
    does(lab, rpc, "box", "gantry guest stop box", "stopped by root")
    same("a task is one entry", ["task", "task"], [entry["kind"] for entry in history(rpc, "box")])

    lab.gantry("guest", "set", "box", "memory=80M")
    does(lab, rpc, "box", "lxc-start -n box", "started outside of Gantry")
    does(lab, rpc, "box", signal_init("box", "TERM"), "rebooted from inside")
    before = int(time.time())
    does(lab, rpc, "box", signal_init("box", "USR2"), "shut down from inside")
    row = rpc.guest("box")
    check("its row has the time and the cause",
          row["stop_cause"] == "shut down from inside" and before <= row["stopped"] <= time.time(), row)
    same("the whole history lists it", "box shut down from inside", history(rpc, "box")[-1]["text"])
    for params in ({}, {"guest": "box"}):
        same("an undo passes over it", "guest.configure",
             rpc.call("undo.last", **params)["parts"][0]["entries"][0]["method"])

    why = rpc.call("guest.why", guest="box")
    holds("why gives the cause", "shut down from inside", why["text"])
    lib.done("and its remedy starts it", rpc, why["remedy_call"]["method"], **why["remedy_call"]["params"])
    does(lab, rpc, "box", "kill -KILL $(lxc-info -n box -pH)", "crashed")

    stopped = rpc.guest("box")["stopped"]
    lib.until(lambda: time.time() > stopped + 1, "it has been off for a second")
    lab.gantry("guest", "start", "box")
    past = rpc.call("guest.why", guest="box", at=stopped)
    check("a time when it was off says so", past["cause"] == "stopped" and "started by root" in past["text"], past)
    does(lab, rpc, "box", "gantry guest stop box", "stopped by root")


def of_vm(lab):
    rpc = lab.rpc()
    lab.vm("machine", "--wait")
    becomes("virsh has started it", ["started outside of Gantry"], lambda: causes(rpc, "machine"))
    does(lab, rpc, "machine", "gantry guest exec machine -- /bin/poweroff -f || :", "shut down from inside")
    does(lab, rpc, "machine", "virsh start machine --paused; virsh destroy machine",
         "started outside of Gantry", "stopped outside of Gantry")
    does(lab, rpc, "machine", "gantry guest start machine --paused", "started by root")
    same("why knows a pause", "guest.resume", rpc.call("guest.why", guest="machine")["remedy_call"]["method"])
    does(lab, rpc, "machine", "kill -KILL $(cat /run/libvirt/qemu/machine.pid)", "crashed")
    does(lab, rpc, "machine", "gantry guest start machine --paused", "started by root")
    does(lab, rpc, "machine", "kill $(cat /run/libvirt/qemu/machine.pid)", "stopped outside of Gantry")


def out_of_memory(lab):
    rpc = lab.rpc()
    container(rpc, "greedy", memory=32 * MIB, swap=0, start=True)
    lab.sh("echo 1000 >/proc/$(lxc-info -n greedy -pH)/oom_score_adj")
    lab.try_run("lxc-attach", "-n", "greedy", "--", "dd", "if=/dev/zero", "of=/dev/null", "bs=200M", "count=1")
    becomes("a container whose init is killed for memory says so", KILLED,
            lambda: rpc.guest("greedy").get("stop_cause"))


def without_agent(lab):
    rpc = lab.rpc()
    container(rpc, "ends", start=True)
    container(rpc, "begins")
    container(rpc, "steady", start=True)
    lib.until(lambda: rpc.guest("steady")["id"] in lab.sh("cat /var/lib/gantry/power.json"), "it is noted")

    lab.fault("stop", "gantryd")
    lab.sh("lxc-stop -k -n ends; lxc-start -n begins")
    rpc = lab.agent_restart("kill")
    becomes("the next agent finds what has happened",
            [["started by root", "stopped while the agent was down"], ["started while the agent was down"]],
            lambda: [causes(rpc, name) for name in ("ends", "begins")])
    becomes("and keeps what it knew", "started by root", lambda: (rpc.guest("steady") or {}).get("start_cause"))
    same("without a new entry", ["started by root"], causes(rpc, "steady"))
    lab.gantry("guest", "stop", "begins", "steady")


def loop(lab):
    rpc = lab.rpc()
    container(rpc, "looping")
    lab.gantry("guest", "set", "looping", "memory=80M")
    for _ in range(3):
        does(lab, rpc, "looping", "lxc-start -n looping", "started outside of Gantry")
        does(lab, rpc, "looping", signal_init("looping", "USR2"), "shut down from inside")
    same("starts and stops take half of a list", ["task", "change", "power", "power"],
         [entry["kind"] for entry in history(rpc, "looping", limit=4)])


def tenants(lab):
    rpc = lab.rpc()
    for pool in ("former", "mine"):
        rpc.call("pool.add", pool=pool, private=True)
    rpc.call("user.add", user="anna", role="admin", pool="former")
    rpc.call("user.add", user="bert", role="admin", pool="mine")
    container(rpc, "rented", pool="former", start=True)
    lib.done("a tenant stops it", lab.rpc(user="anna"), "guest.stop", guest="rented")
    row = rpc.guest("rented")
    same("in her name", "stopped by anna", row["stop_cause"])

    rpc.call("guest.set", guest="rented", pool="mine")
    bert = lab.rpc(user="bert")
    lib.until(lambda: bert.guest("rented"), "the next tenant sees it")
    seen = [bert.guest("rented"), history(bert, "rented", kind="power"), bert.call("guest.why", guest="rented"),
            bert.call("guest.why", guest="rented", at=row["stopped"])]
    check("but not her", "anna" not in str(seen), seen)


def before_first_start(lab):
    """As on the node that takes a guest over."""
    rpc = lab.rpc()
    before = int(time.time()) - 1
    container(rpc, "newcomer", start=True)
    lib.until(lambda: "no figures" not in rpc.call("guest.why", guest="newcomer", at=int(time.time()))["text"],
              "it has figures")
    same("a node does not vouch for a guest before it has run there", "unknown",
         rpc.call("guest.why", guest="newcomer", at=before)["cause"])


def obstacle(lab):
    rpc = lab.rpc()
    lab.run("ip", "link", "add", "gone", "up", "type", "bridge")
    container(rpc, "unplugged", bridge="gone")
    lab.run("ip", "link", "del", "gone")
    rpc.task("guest.start", guest="unplugged")
    why = rpc.call("guest.why", guest="unplugged")
    lib.note(why["text"])
    same("why finds what it lacks at once", ("cannot-start", "guest.nic_set"),
         (why["cause"], why["remedy_call"]["method"]))
    holds("and knows of the start that failed", "A start failed", why["text"])


def migration(lab):
    first, second = lab.rpc(), lab.rpc("node2")
    lab.gantry("guest", "create", "vm", "mover", "--memory", "32M", "--disk", "0", "--node", "node1", "--start")
    lib.done("it migrates", first, "guest.migrate", guest="mover", node="node2")
    becomes("which is no stop", [True, True],
            lambda: [entry["runs"] for entry in history(second, "mover", kind="power")])
    same("and one entry", ["task", "migration"], [entry["kind"] for entry in history(second, "mover")])
    lab.gantry("guest", "stop", "mover")


def power_cut(lab):
    media(lab, "node2")
    container(lab.rpc("node2"), "victim", start=True)
    victim = lab.rpc("node2").guest("victim")["id"]
    lib.until(lambda: f'"{victim}":{{"runs":true' in lab.sh("cat /var/lib/gantry/power.json", node="node2"),
              "it is noted")
    lab.sh(NEW_BOOT_ID, node="node2")
    lab("fault", "off", "node2")
    cut = time.time()
    lab("fault", "on", "node2")

    rpc = lab.agent_session("node2")
    row = lib.until(lambda: (rpc.guest("victim") or {}).get("stopped") and rpc.guest("victim"), "it is off")
    check("the stop is dated before the node's return", row["stopped"] <= cut, row)
    becomes("its history has the cause", ["started by root", "stopped when its node lost power or was reset"],
            lambda: causes(rpc, "victim"))


lib.run_cases([of_container, of_vm, without_agent, loop, tenants, before_first_start, obstacle, out_of_memory,
               migration, power_cut], nodes=2, cluster=True, prepare=media)
