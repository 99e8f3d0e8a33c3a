#!/usr/bin/env python3
# plain: it is about the lab
"""test_lxc.py - the LXC driver without the agent: what it sees and does, compared with what lxc-info says. Runs where
the host's control groups are; test_lxc_v2.py runs it where only v2 is mounted."""
import json
import subprocess

import lib
from background import Background
from lib import SLOW, becomes, check, eventually, fails, holds, same, skip, succeeds

PATH = "/var/lib/lxc"
PROBE = ("env", "LXC_MEMFD_REXEC=1", "/opt/gantry/build/tests/e2e/driver-probe", "lxc")
PATIENCE = int(SLOW)


class Driver:
    """The driver in node1, by driver_probe.c: one process that observes, and one for each act."""

    def __init__(self, lab):
        self.lab = lab
        self.observer = Background(lab, "run", "node1", *PROBE, "observe")

    def probe(self, verb, guest, *words):
        return self.lab.try_run(*PROBE, verb, f"{PATH}/{guest}", *words)

    def act(self, guest, act, **params):
        return self.probe("act", guest, act, json.dumps(params))

    def events(self, *kinds):
        """The latest first."""
        events = (json.loads(line) for line in reversed(self.observer.lines()) if line.startswith("{"))
        return (event for event in events if event["event"] in kinds)

    def state(self, guest):
        return next((event.get("state", "gone") for event in self.events("changed", "gone")
                     if event["native"] == f"{PATH}/{guest}"), None)

    def sees(self, what, guest, state):
        becomes(what, state, lambda: self.state(guest))

    def figures(self, guest, figure):
        """The latest first."""
        return (row[figure] or 0 for event in self.events("figures") for row in event["guests"]
                if row["native"] == f"{PATH}/{guest}")


def refused(what, code, words, ended):
    told = [line for line in ended.stdout.splitlines() if f'"code":"{code}"' in line and words in line]
    check(what, ended.returncode and told, ended)


def init_of(lab, guest):
    return lab.run("lxc-info", "-n", guest, "-pH")


def parent_of(lab, pid):
    return lab.run("ps", "-o", "ppid=", "-p", pid)


def monitor_of(lab, guest):
    return parent_of(lab, init_of(lab, guest))


def wait_booted(lab, guest):
    """An init that has not started anything yet may not hear signals either."""
    eventually(lambda: lab.try_run("pgrep", "-P", init_of(lab, guest)).stdout)


def changes(lab, driver):
    driver.sees("a running container is seen", "c1", "running")
    driver.sees("one that does not run too", "c2", "stopped")
    lab.run("lxc-start", "-n", "c2")
    driver.sees("a start is noticed", "c2", "running")
    lab.lxc_freeze("c2")
    driver.sees("a freeze is noticed", "c2", "paused")
    lab.run("lxc-unfreeze", "-n", "c2")
    driver.sees("a thaw too", "c2", "running")
    lab.run("lxc-stop", "-n", "c2", "-k")
    driver.sees("a stop too", "c2", "stopped")


def figures(lab, driver, address):
    inside = ("lxc-attach", "-n", "c1", "--")
    busy = lab.popen("run", "node1", *inside, "sh", "-c", "until [ -e /run/enough ]; do :; done",
                     stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    check("its processor time is measured", eventually(lambda: next(driver.figures("c1", "cpu"), 0) > 5))
    lab.run(*inside, "touch", "/run/enough")
    busy.wait(SLOW)
    if lab.try_run("sh", "-c", "cd /sys/fs/cgroup; test -d memory || grep -qw memory cgroup.controllers").returncode:
        skip("memory is measured", "no memory controller here")
    else:
        check("memory is measured", next(driver.figures("c1", "mem_used"), 0) > 0)

    def traffic_seen():
        lab.try_run("busybox", "ping", "-c", "1", "-s", "20000", address)
        return any(rate >= 1000 for rate in driver.figures("c1", "net_in"))
    check("what came in is measured", eventually(traffic_seen))


def monitors(lab, driver):
    init, monitor = init_of(lab, "c1"), monitor_of(lab, "c1")
    lab.run("kill", "-STOP", monitor)
    driver.sees("a stopped monitor makes its container unknown", "c1", "unknown")
    second = Driver(lab)
    lib.until(lambda: any(second.events("health")), "a new observer tells its health")
    same("which it does after it has listed that container, too", "unknown", second.state("c1"))
    lab.run("lxc-start", "-n", "c2")
    driver.sees("the others go on", "c2", "running")
    refused("an act on it ends with a reason", "unavailable", "does not answer", driver.act("c1", "stop"))
    lab.run("kill", "-CONT", monitor)
    driver.sees("it recovers by itself", "c1", "running")
    same("and was never disturbed", init, init_of(lab, "c1"))
    lab.run("kill", "-KILL", monitor_of(lab, "c2"))
    driver.sees("a killed monitor stops its container", "c2", "stopped")


def power(lab, driver):
    succeeds("start", driver.act("c2", "start"))
    same("it runs", "RUNNING", lab.lxc_state("c2"))
    same("its monitor is nobody's child", "1", parent_of(lab, monitor_of(lab, "c2")))
    refused("start again is refused", "state", "can't be started: it is running", driver.act("c2", "start"))
    succeeds("pause", driver.act("c2", "pause"))
    same("it is frozen", "FROZEN", lab.lxc_state("c2"))
    refused("shutdown of a paused one is refused", "state", "it is paused", driver.act("c2", "shutdown"))
    succeeds("resume", driver.act("c2", "resume"))
    wait_booted(lab, "c2")
    before = init_of(lab, "c2")
    succeeds("reboot", driver.act("c2", "reboot", timeout=PATIENCE))
    check("another init runs", init_of(lab, "c2") not in ("", before))
    wait_booted(lab, "c2")
    succeeds("shutdown", driver.act("c2", "shutdown", timeout=PATIENCE))
    same("it is stopped", "STOPPED", lab.lxc_state("c2"))
    driver.act("c2", "start")
    lab.run("kill", "-STOP", init_of(lab, "c2"))
    refused("a shutdown that it ignores fails in time", "timeout", "still runs",
            driver.act("c2", "shutdown", timeout=1))
    succeeds("or stops it", driver.act("c2", "shutdown", timeout=1, then="stop"))
    same("it is stopped", "STOPPED", lab.lxc_state("c2"))
    driver.act("c2", "start")
    succeeds("stop", driver.act("c2", "stop"))
    refused("stop again is refused", "state", "is not running", driver.act("c2", "stop"))


def pauses_while_forking(lab, driver):
    """Asked only once, cgroup v1 misses a process now and then."""
    driver.act("c2", "start")
    lab.run("lxc-attach", "-n", "c2", "--", "sh", "-c",
            "for n in 1 2 3; do while :; do echo | xargs /bin/true; done >/dev/null 2>&1 </dev/null & done")
    ended = [driver.act("c2", act) for _ in range(30) for act in ("pause", "resume")]
    same("a container that keeps forking pauses every time", [], [one.stdout for one in ended if one.returncode])
    driver.act("c2", "stop")


def autostart(lab, driver):
    config = lab.run("cat", f"{PATH}/c2/config")
    succeeds("autostart", driver.act("c2", "autostart", enable=True))
    same("changes one line", f"{config}\nlxc.start.auto = 1", lab.run("cat", f"{PATH}/c2/config"))
    same("lxc-ls knows it", "1", lab.run("lxc-ls", "-f", "-F", "AUTOSTART", "--filter", "^c2$").split()[-1])


def renaming(lab, driver):
    refused("a name that is taken is refused", "state", "is taken", driver.act("c2", "rename", name="c1"))
    succeeds("rename", driver.act("c2", "rename", name="web"))
    driver.sees("is noticed", "web", "stopped")
    succeeds("it starts under the new name", driver.act("web", "start"))
    same("which is its host name", "web", lab.run("lxc-attach", "-n", "web", "--", "hostname"))
    driver.act("web", "stop")
    for died in (1, 2):
        lab.try_run("env", f"GANTRY_PROBE_DIE={died}", *PROBE, "act", f"{PATH}/web", "rename", '{"name": "w2"}')
        for what in (f"a rename that died at note {died} is recovered", "and again"):
            succeeds(what, driver.probe("recover", "web", "rename", '{"act": "rename", "name": "w2"}'))
        if "w2" in lab.run("ls", PATH).split():
            driver.act("w2", "rename", name="web")
        succeeds("its files are whole", driver.act("web", "start"))
        driver.act("web", "stop")


def programs(driver):
    def output(*words):
        return driver.probe("exec", "c1", PATIENCE, *words).stdout
    said = output("hostname")
    check("a program runs", "c1" in said.splitlines(), said)
    holds("its exit status comes back", '"exit":7', output("sh", "-c", "exit 7"))
    holds("one that is not there is 127", '"exit":127', output("nosuch"))
    refused("one that takes too long is killed", "timeout", "was killed", driver.probe("exec", "c1", 1, "sleep", 300))


def deletion(lab, driver):
    refused("deletion needs the name", "params", "not deleted", driver.act("web", "delete", confirm="w"))
    succeeds("deletion keeps the root file system", driver.act("web", "delete", confirm="web"))
    driver.sees("it is gone", "web", "gone")
    succeeds("its files are there", lab.try_run("test", "-d", f"{PATH}/web/rootfs"))
    lab.sh("mv $1.deleted-* $1", f"{PATH}/web/config")
    driver.sees("it comes back with its configuration", "web", "stopped")
    succeeds("deletion with the root file system", driver.act("web", "delete", confirm="web", all_disks=True))
    fails("leaves nothing", lab.try_run("test", "-e", f"{PATH}/web"))
    refused("an act on it says that it is gone", "not-found", "container 'web'", driver.act("web", "start"))


def test(lab):
    succeeds("a node is up", lab.command("status"))
    address = lab.ct("c1", "--wait")
    lab.ct("c2")
    driver = Driver(lab)
    changes(lab, driver)
    figures(lab, driver, address)
    monitors(lab, driver)
    power(lab, driver)
    pauses_while_forking(lab, driver)
    autostart(lab, driver)
    renaming(lab, driver)
    programs(driver)
    deletion(lab, driver)


if __name__ == "__main__":
    lib.run(test)
