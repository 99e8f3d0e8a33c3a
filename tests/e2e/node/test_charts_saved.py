#!/usr/bin/env python3
"""test_charts_saved.py - the charts' points outlast a restart of the agent, its death and a power cut."""
import os
import subprocess
import tempfile
from pathlib import Path

import lib
from lib import check, same, until

STATE = "/var/lib/gantry"
JOURNAL = f"{STATE}/history.journal"


def chart(lab, **whose):
    """The known points of the last hour, by their time; None while the agent has none."""
    rpc = lab.agent_session()
    try:
        answer = rpc.call("node.history", span="hour", **whose)
    except lib.Refused:
        return None
    finally:
        rpc.close()
    return {answer["start"] + i * answer["step"]: point for i, point in enumerate(zip(*answer["series"].values()))
            if any(value is not None for value in point)}


def charts(lab):
    until(lambda: chart(lab) and chart(lab, guest="box"), "the node and the guest have points")
    return {"node": chart(lab), "guest": chart(lab, guest="box")}


def new_charts(lab):
    """The charts, once the node's has points that no save has seen."""
    count = len(charts(lab)["node"])
    until(lambda: len(chart(lab)) > count + 1, "the node has new points")
    return charts(lab)


def kept(what, before, lab):
    """An agent finds the offset of the wall clock anew, in whole seconds."""
    after = charts(lab)
    for whose, points in before.items():
        check(f"{what}: the {whose}'s points have their values and times",
              any(all(after[whose].get(time + shift) == point for time, point in points.items())
                  for shift in (0, -1, 1)), (points, after[whose]))


def state_of(lab, path):
    return lab.try_run("stat", "-c", "%i %s %y", path).stdout


def save(lab):
    before = state_of(lab, JOURNAL)
    lab.fault("hup", "gantryd")
    until(lambda: state_of(lab, JOURNAL) not in ("", before), "the journal grows")


def read_from_device(name):
    """A state file as the next boot would find it: without what is only in the page cache."""
    disk = Path(os.environ.get("LAB_BASE", "/var/tmp/gantry-lab"), os.environ["LAB"], "node1/disk.img")
    with tempfile.NamedTemporaryFile(dir=disk.parent) as copy:
        subprocess.run(["cp", "--sparse=always", disk, copy.name], check=True)
        subprocess.run(["e2fsck", "-p", "-E", "journal_only", copy.name], capture_output=True, check=False)
        return subprocess.run(["debugfs", "-R", f"cat /gantry/{name}", copy.name], capture_output=True,
                              check=True).stdout


def killed(lab):
    whole = state_of(lab, f"{STATE}/history")
    for turn in ("killed", "killed again"):
        before = new_charts(lab)
        save(lab)
        lab.agent_restart("kill").close()
        kept(turn, before, lab)
    same("the whole file was not written for that", whole, state_of(lab, f"{STATE}/history"))


def power_cut(lab):
    save(lab)
    before = new_charts(lab)
    save(lab)
    new_charts(lab)
    lab.fault("stop", "gantryd")
    files = {name: read_from_device(name) for name in ("history", "history.journal")}
    files["history.journal"] += files["history.journal"][:50]  # the next write was torn
    for name, content in files.items():
        lab.run("python3", "-c", f"open('{STATE}/{name}', 'wb').write(bytes.fromhex(input()))", input=content.hex())

    lab("fault", "off", "node1")
    lab("fault", "on", "node1")
    kept("after a power cut", before, lab)

    before = new_charts(lab)
    save(lab)
    lab.agent_restart("kill").close()
    kept("saved over the torn write", before, lab)


def lost_journal(lab):
    save(lab)
    lab.run("rm", JOURNAL)
    before, whole = new_charts(lab), state_of(lab, f"{STATE}/history")
    lab.fault("hup", "gantryd")
    until(lambda: state_of(lab, f"{STATE}/history") != whole, "the whole file is written in its place")
    lab.agent_restart("kill").close()
    kept("without a journal", before, lab)


def restarted(lab):
    save(lab)
    before = new_charts(lab)
    lab.agent_restart().close()
    kept("restarted", before, lab)
    same("the file has all, and none was set aside", ["history"], lab.sh(f"cd {STATE} && ls -d history*").split())


lib.run_cases([killed, power_cut, lost_journal, restarted], prepare=lambda lab: lab.ct("box", "--start"))
