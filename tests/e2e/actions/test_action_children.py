#!/usr/bin/env python3
"""test_action_children.py - a parent is listed once and opens into its children, and a failure is told once."""
import json

import lib
from acting import act, vm
from lib import becomes, check, holds, proves, same, until
from making import MIB
from terminal import Terminal

NODES = {"a": "node1", "b": "node2", "c": "node2"}
MAIL = "/srv/shared/mail"
FIRST_ASKED = 200  # tasks, by `task ls`


def prepare(lab):
    for name, node in NODES.items():
        vm(lab, name, node)
    for node in "node1", "node2":
        lab.sh("printf '#!/bin/sh\\ncat >>%s\\n' $1 >/usr/sbin/sendmail; chmod 755 /usr/sbin/sendmail", MAIL, node=node)


def children(lab, parent):
    return {task["name"]: task["id"] for task in lab.gantry_json("task", "ls") if task["parent"] == parent["id"]}


def line(text, word):
    return next((one for one in text.splitlines() if one.startswith(word)), "")


def failures(lab):
    return {row["task"] for row in lab.gantry_json("problem", "ls", "--tasks") if row["check"] == "task"}


def listing(lab):
    lab.gantry("guest", "snapshot", "b", "listed")
    parent = act(lab.rpc(), NODES, "guest.snapshot", name="listed")
    tasks = children(lab, parent)
    same("JSON has every task", sorted(NODES), sorted(tasks))

    table = lab.gantry("task", "ls")
    holds("the table has the parent, as done in part", " partial ", line(table, parent["id"]))
    same("and no child", [], [name for name, task in tasks.items() if task in table])
    table = lab.gantry("task", "ls", "--all")
    same("unless asked", [], [name for name, task in tasks.items() if task not in table])

    shown = lab.gantry("task", "show", parent["id"])
    same("the parent shows those of all nodes", [True, False, True],
         [" done " in line(shown, tasks[name]) for name in NODES])
    holds("with their errors", lab.rpc("node2").call("task.show", task=tasks["b"])["error"], line(shown, tasks["b"]))

    with Terminal("--view", "tasks", "node1", size=(110, 30)) as console, proves("so does the console"):
        console.shows("▌ .*snapshot of a, b, c .*done in part", "Create c ")
        console.lacks("snapshot of c ")
        console.go("Enter", "node1 +Take a snapshot of a .*done", "node2 +Take a snapshot of b .*✖",
                   "node2 +Take a snapshot of c .*done", "Enter open the child")
        console.go(["Down", "Down", "Enter"], max(tasks.values()))
        console.go("Escape", parent["id"])


def limit(lab):
    rpc = lab.rpc()
    earlier = act(rpc, ["a"], "guest.snapshot", name="earlier")
    steps = [{"method": "guest.configure", "params": {"memory": 32 * MIB}, "depends": True}] * (FIRST_ASKED // 4)
    later = [rpc.task("action.run", guests=["a"], work={"calls": steps}) for _ in range(4)]
    same("actions have many children", {"done"}, {task["state"] for task in later})

    table = lab.gantry("task", "ls", "--limit", "5")
    same("they do not count towards the limit", [],
         [task["id"] for task in (earlier, *later) if task["id"] not in table])


def ends(lab):
    parent = act(lab.rpc(), ["a"], "guest.disk_add", size=MIB, storage="local")
    child = children(lab, parent)["a"]
    same("an event names its task, and that task's storage", [["local"]],
         [event["storages"] for event in lab.gantry_json("event", "ls") if event.get("task") == child])

    def fail(*names):
        steps = [{"method": "guest.snapshot", "params": {"name": name}, "depends": True} for name in names]
        outcome = lab.rpc().task("action.run", guests=["a"], work={"calls": steps})["result"]["targets"][0]
        return outcome["error"]["text"] == outcome["task"]["error"], outcome.get("is_task_error", False)

    same("an action adds to the error of a later step", (False, False), fail("twice", "twice"))
    same("but not to that of its first", (True, True), fail("twice"))


def told_once(lab):
    def mail():
        return lab.try_run("cat", MAIL).stdout

    rpc = lab.rpc()
    lab.gantry("notify", "add", "ops", "root")
    before = failures(lab)
    act(rpc, ["a"], "guest.rollback", plan=True, snapshot="planned")
    parent = act(rpc, ["a", "b"], "guest.rollback", snapshot="nosuch")
    same("the parent is the one problem", {parent["id"]}, failures(lab) - before)

    # Its parent has ended well, so it does not report this one.
    silent = act(rpc, ["a"], "guest.snapshot", name="fine")
    orphan = lab.rpc("node2").task("guest.rollback", guest="c", snapshot="untold", parent_task=silent["id"])
    becomes("a failure that its parent does not report is listed", {parent["id"], orphan["id"]},
            lambda: failures(lab) - before)

    until(lambda: "untold" in mail() and "nosuch" in mail(), "both are sent")
    same("and nothing else", 2, sum("root could not" in one for one in mail().splitlines()
                                    if not one.startswith("Subject")))
    lab.gantry("notify", "remove", "ops")

    events = [event["text"] for event in lab.gantry_json("event", "ls")]
    same("an action does not repeat its only child's event", 1, sum("Snapshot fine of a" in text for text in events))
    same("a refused plan has none", [], [text for text in events if "planned" in text])


def sequence(lab):
    rpc = lab.rpc()
    steps = [{"method": "guest.snapshot", "params": {"guest": "a", "name": f"step{i}"}} for i in range(6)]
    task = rpc.call("task.sequence", title="steps", steps=json.dumps(steps))["task"]

    def started():
        return [one["state"] for one in rpc.call("task.list")["tasks"] if one["parent"] == task]

    until(lambda: len(started()) >= 2, "the second step begins")
    check("the sequence is killed", lib.kill_task(task))
    rpc.call("task.wait", task=task)
    same("its recovery runs each step once", ["done"] * len(steps), started())

    steps = [{"method": "guest.rollback", "params": {"guest": "a", "snapshot": "missing"}}]
    direct = rpc.task("guest.rollback", **steps[0]["params"])
    ended = rpc.task("task.sequence", title="whole", steps=json.dumps(steps))
    same("a step's error arrives whole", [direct[key] for key in ("state", "code", "field", "error")],
         [ended[key] for key in ("state", "code", "field", "error")])


def migration(lab):
    vm(lab, "mover", "node1")
    task = lab.rpc().task("guest.migrate", guest="mover", node="node2", with_disks=True)
    same("a call as a peer names its parent", ("done", ["mover"]), (task["state"], list(children(lab, task))))


def tenant(lab):
    lab.sh("head -1 /root/.ssh/authorized_keys >/root/key.pub && gantry pool add blue && "
           "gantry pool set blue --private && gantry user add anna --sshkeys /root/key.pub --role admin --pool blue")
    vm(lab, "hers", "node1", pool="blue")
    other = act(lab.rpc(), ["a", "b"], "guest.snapshot", name="other")
    own = act(lab.rpc(user="anna"), ["hers"], "guest.snapshot", name="own")

    anna = "gantry", "-H", "anna@node1"
    holds("a tenant opens her action", children(lab, own)["hers"], lab(*anna, "task", "show", own["id"]))
    table = lab(*anna, "task", "ls", "--all")
    same("and sees no other's", [own["id"]],
         [task for task in (own["id"], other["id"], *children(lab, other).values()) if task in table])


lib.run_cases([listing, told_once, sequence, migration, tenant, ends, limit], nodes=2, cluster=True, prepare=prepare)
