#!/usr/bin/env python3
# long: Debian's kernel boots three times on an emulated processor
# plain: the keepers have to be on time under emulation
"""test_ha_watchdog.py - softdog and Intel's watchdog reset a real kernel.

Three keepers run in one emulated q35 machine, and node1's has its watchdogs. A reset ends them all, so node2 reports
that it may take over only if that comes first."""
import base64
import json
import os
import signal
import socket
import subprocess
import sys
from pathlib import Path

import kernel_lab
import lib

LEASE = 10
RESET = 125
NODES = [{"id": number, "name": f"node{number}", "addresses": [f"127.0.0.{number}"]} for number in (1, 2, 3)]


class Keeper:
    def __init__(self, node, watchdog, **request):
        self.directory = f"/run/{node}"
        members = {"version": 1, "own": node, "port": 5441, "nodes": NODES,
                   "authkey": base64.b64encode(bytes(range(256))).decode(), "watchdog": watchdog}
        lease = dict.fromkeys(("wanted", "usual", "allowed", "before"), LEASE)
        self.request = json.dumps({"members": members, "lease": lease, **request}).encode()
        os.mkdir(self.directory)
        self.start()

    def start(self):
        self.process = subprocess.Popen(["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /run && exec "$1"',
                                         self.directory, f"{os.environ['BUILD']}/agent/ha/gantry-keeper"])
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        lib.until(lambda: self.socket.connect_ex(f"{self.directory}/gantry-keeper/socket") == 0, "the keeper listens")
        self.ask()

    def ask(self):
        self.socket.send(self.request)
        return json.loads(self.socket.recv(65536))


def report(**facts):
    print(json.dumps(facts), flush=True)
    subprocess.run(["stty", "-F", "/dev/ttyS1", "raw"], check=True)  # waits until it is written


def load_softdog():
    """As the shipped unit does."""
    unit = Path(lib.HERE, "../../conf/gantry-keeper.service").read_text()
    subprocess.run(unit.split("ExecStartPre=-")[1].splitlines()[0], shell=True, check=True)


def in_machine(fault, named):
    subprocess.run(["modprobe", "-a", "lpc_ich", "iTCO_wdt"], check=True)
    if not named:
        load_softdog()

    Path("/tmp/fed").touch()
    Keeper("node3", "/tmp/fed")
    other = Keeper("node2", "/tmp/fed", watch=["node1"])
    keeper = Keeper("node1", named or None, need=True)
    lib.until(lambda: keeper.ask()["held"], "node1 has a lease")

    if fault == "kernel":
        Path("/proc/sys/kernel/panic").write_text("0")
        Path("/proc/sysrq-trigger").write_text("c")

    keeper.process.kill()
    keeper.process.wait()
    keeper.start()
    lib.until(lambda: keeper.ask()["calm"], "its next keeper has renewed the lease")
    report(shown={row["identity"]: row["state"] for row in keeper.ask()["watchdogs"]},
           active=sorted((device / "identity").read_text().strip() for device in Path("/sys/class/watchdog").iterdir()
                         if (device / "state").read_text() == "active\n"))

    before = other.ask()["out"]
    keeper.process.send_signal(signal.SIGSTOP)
    lib.until(lambda: other.ask()["out"].get("node1", 0) > before.get("node1", 0), "node2 may take over")
    report(taken=True)


def boot(fault, named=""):
    # A kernel spins after its panic, which would take a paced clock minutes.
    paced = "" if fault == "kernel" else "1"
    ended = subprocess.run([kernel_lab.EMULATE, sys.executable, os.path.realpath(__file__), fault, named],
                           env={**os.environ, "KERNEL_LAB_Q35": "1", "KERNEL_LAB_PACED": paced},
                           capture_output=True, text=True)
    facts = {}
    for line in ended.stdout.splitlines():
        lib.note(line)
        if line.startswith("{"):
            facts.update(json.loads(line))
    return ended, facts


def hung_keeper():
    ended, facts = boot("keeper")
    lib.same("both watchdogs are armed", ["Software Watchdog", "iTCO_wdt"], facts.get("active"))
    lib.same("the keeper says so", {"Software Watchdog": "armed", "iTCO_wdt": "armed"}, facts.get("shown"))
    lib.holds("softdog resets the node of a hung keeper", "softdog: Initiating system reboot", ended.stderr)
    lib.same("before another may take over", (RESET, None), (ended.returncode, facts.get("taken")))


def hung_kernel():
    ended, _ = boot("kernel")
    lib.holds("the kernel panics, and stays so", "end Kernel panic", ended.stderr)
    lib.same("the hardware resets it", (RESET, False), (ended.returncode, "softdog: Initiating" in ended.stderr))


def intel_alone():
    _, facts = boot("keeper", "/dev/watchdog")
    lib.same("a named watchdog works without softdog", {"iTCO_wdt": "armed"}, facts.get("shown"))
    lib.same("Intel's alone is too late, which this test can see", True, facts.get("taken"))


if "KERNEL_LAB" in os.environ:
    in_machine(*sys.argv[1:])
else:
    for part in kernel_lab.chosen(hung_keeper, hung_kernel, intel_alone):
        part()
    print(f"1..{lib.Results.count}")
    sys.exit(1 if lib.Results.failed else 0)
