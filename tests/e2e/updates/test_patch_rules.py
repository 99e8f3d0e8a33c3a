#!/usr/bin/env python3
"""test_patch_rules.py - what `guest update` and `guest updates` refuse and skip, and who may call them."""
import lib
import making
from access import add_user
from lib import check, done, fails, holds, refused, same, succeeds


def prepare(lab):
    making.media(lab)
    lab.gantry("guest", "create", "ct", "box", "--template", "local:template/cache/busybox.tar.gz", "--bridge", "none",
               "--start")
    lab.ct("off")
    lab.gantry("guest", "set", "box", "off", "tags+=prod")


def statuses(lab, *words):
    return {row["name"]: row["status"] for row in lab.gantry_json("guest", "updates", *words)}


def listing(lab):
    same("no guest is up to date before it was asked", {"box": "unknown", "off": "unknown"}, statuses(lab))
    same("nor is one without apt", {"box": "unknown", "off": "unknown"}, statuses(lab, "tag:prod", "--refresh"))
    holds("the list says why", "package manager", lab.gantry("guest", "updates", "box"))
    same("it takes a selection", ["off"], list(statuses(lab, "off")))
    fails("which must select a guest", lab.try_gantry("guest", "updates", "tag:none"), 5)


def refusals(lab):
    rpc = lab.rpc()
    for dry_run in (True, False):
        refused("an unknown system is refused", "state", "package manager", rpc, "guest.update", guest="box",
                dry_run=dry_run)
        refused("and so is a stopped one", "state", "running", rpc, "guest.update", guest="off", dry_run=dry_run)

    succeeds("a tag's plan skips both", lab.try_gantry("guest", "update", "tag:prod", "--plan"))
    ended = lab.try_gantry("guest", "update", "tag:prod")
    succeeds("and so does its update", ended)
    check("with warnings", "box is skipped" in ended.stderr and "off is skipped" in ended.stderr, ended.stderr)
    fails("a guest that is named is not skipped", lab.try_gantry("guest", "update", "off", "box"))
    fails("there is nothing to undo", lab.try_gantry("guest", "update", "box", "--undo", "--yes"), 5)


def in_turn(lab):
    calls = [{"method": "guest.update"}]
    task = lab.rpc().task("action.run", guests=["off", "box"], in_turn=True, work={"calls": calls})
    same("an action in turn stops at the first failure", ["state", "cancelled"],
         [target["error"]["code"] for target in task["result"]["targets"]])


def all_guests(lab):
    rpc = lab.rpc()
    refused("a window needs two times", "params", "window", rpc, "guest.update_all", window="04:00-25:00")
    refused("a selection needs a guest", "not-found", "selected", rpc, "guest.update_all", tags=["none"])
    refused("a misspelt exception stops the run", "not-found", "bxo", rpc, "guest.update_all", **{"except": ["bxo"]})
    same("a missing guest leaves it incomplete", "partial", rpc.task("guest.update_all", guests=["box", "of"])["code"])
    plan = lab.try_gantry("guest", "update-all", "--tags", "prod", "--window", "00:00-00:01", "--plan")
    succeeds("a plan works outside the window", plan)
    holds("and covers the guests", "box is skipped", plan.stdout + plan.stderr)
    for only_refresh in (False, True):
        task = done("a run works", rpc, "guest.update_all", tags=["prod"], only_refresh=only_refresh)
        same("and sums up", "skipped: box, off", task.get("result", {}).get("summary"))


def silent_agent(lab):
    rpc = lab.rpc()
    lab.vm("mute", "--wait")
    lab.gantry("guest", "set", "mute", "box", "tags+=mixed")
    succeeds("a VM without apt is skipped", lab.try_gantry("guest", "update", "tag:mixed"))

    lab.try_gantry("guest", "exec", "mute", "--timeout", 2, "--", "killall", "-STOP", "qemu-ga")
    ended = lab.try_gantry("guest", "update", "tag:mixed")
    fails("one whose agent is silent leaves the run incomplete", ended, 1)
    holds("and is named", "mute could not be asked", ended.stderr)

    task = rpc.task("guest.update_all", guests=["mute", "box"])
    same("so it does a schedule's", ("failed", "not answering: mute; skipped: box"),
         (task["state"], task["result"]["summary"]))
    calls = [{"method": "guest.update", "params": {"if_possible": True}}]
    task = rpc.task("action.run", guests=["mute", "box"], in_turn=True, work={"calls": calls})
    same("but it holds up no other guest", ["partial", None],
         [target.get("error", {}).get("code") for target in task["result"]["targets"]])
    lab.gantry("guest", "stop", "mute", "--yes")
    lab.gantry("guest", "destroy", "mute", "--confirm", "mute")


def rights(lab):
    rpc = lab.rpc()
    add_user(lab, "anna")
    rpc.call("pool.add", pool="red", private=True)
    rpc.call("guest.set", guest="box", pool="red")
    rpc.call("role.set", who="anna", role="admin", pool="red")

    anna = lab.rpc(user="anna")
    same("a tenant lists only her guest", ["box"], [row["name"] for row in anna.call("guest.updates")["guests"]])
    same("also if she names another", [], anna.call("guest.updates", guests=["off"], packages=True)["guests"])
    done("she asks hers", anna, "guest.updates_refresh", guest="box")
    for method in ("guest.updates_refresh", "guest.update"):
        check(f"but gets no {method} of another", anna.refusal(method, guest="off"))
        refused("nor does an operator", "not-allowed", "", lab.rpc(user="operator"), method, guest="box")
    for caller in (anna, lab.rpc(user="operator"), lab.rpc(user="viewer")):
        refused("only an admin updates all", "not-allowed", "", caller, "guest.update_all")
    same("a viewer has the list", 2, len(lab.rpc(user="viewer").call("guest.updates")["guests"]))


lib.run_cases([listing, refusals, in_turn, all_guests, silent_agent, rights], prepare=prepare)
