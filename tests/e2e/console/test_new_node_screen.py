#!/usr/bin/env python3
# plain: libfaketime and AddressSanitizer do not work together
# long: it takes two nodes through their own screens, and waits for the firewall
"""test_new_node_screen.py - a machine is set up, repaired and joined to a filtered cluster at its own screen: 80x25,
TERM=linux, and outside of fields only arrows, Enter and Esc. And a machine whose clock is a year off."""
import json
import os
import re
import subprocess

import lib
from console_steps import select
from lib import LAB_COMMAND, Failed, becomes, check, holds, proves, until
from terminal import Terminal

FAKETIME = "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1"
YES = ["Left", "Enter"]


def own_screen(node):
    return Terminal(size=(80, 25), command=[LAB_COMMAND, "run", node, "env", "TERM=linux", "LC_ALL=C.UTF-8",
                                            "gantry", "--view", "setup", "local"])


def pick(screen, row, item):
    """Enter on a row that has several actions, and one of them."""
    select(screen, row)
    lines = screen.go("Enter", item).split("\n")
    top = max(i for i, line in enumerate(lines) if re.search("[┌╭]", line))
    screen.type(*["Down"] * (next(i for i, line in enumerate(lines) if i > top and re.search(item, line)) - top - 1),
                "Enter")


def set_up(lab, screen):
    with proves("root's password is typed twice, and never shown"):
        lab.run("passwd", "-l", "root", node="node2")
        select(screen, "Password +none")
        screen.go("Enter", "New password", "Once more")
        shown = screen.go(["open sesame", "Enter", "open sesamy", "Enter", "Enter"], "not the same both times")
        if "sesam" in shown:
            raise Failed(shown)
        screen.go(["C-u", "open sesame", "Enter", "Enter"], "Password +set")
        screen.no_dialog()
    with proves("a layout is chosen with the arrows"):
        lab.run("tee", "/etc/default/keyboard", node="node2", input='XKBMODEL="pc105"\nXKBLAYOUT="us"\n')
        select(screen, "Keyboard +us")
        screen.go("Enter", r"Layout +\[ us", "ara Arabic")
        screen.type("Right", "Right")
        layout = re.search(r"Layout +\[ (\w+) \w", screen.shows(r"Layout +\[ (?!us )\w+ \w"))[1]
        screen.go(["Enter", "Enter", "Enter"], rf"The keyboard is set to {layout}|no screen of its own|could log in")
        stored = lab.run("cat", "/etc/default/keyboard", node="node2")
        check("and is in the file", re.search(f'XKBLAYOUT="(us,)?{layout}"', stored), stored)
        screen.no_dialog()
    with proves("updates are not done while apt has no package lists"):
        lab.sh("mount -t tmpfs lists /var/lib/apt/lists", node="node2")
        screen.shows("Updates +not checked yet +(next|to do)")
    for row in ("Updates", "Disks"):
        with proves(f"{row} opens its page, and Esc leads back"):
            select(screen, row)
            screen.go("Enter", f"^┌─ {row}")
            screen.go("Escape", "─ Set up")


def repair(lab, screen):
    with proves("the last network that worked is shown as a difference, and comes back"):
        rpc = lab.rpc("node2")
        until(lambda: rpc.refusal("network.restore_plan").code == "state", "the network of the boot is kept")
        lab.sh("sed -i '/^auto eth1/,/address/d' /etc/network/interfaces; ip addr flush dev eth1", node="node2")
        select(screen, "Repair")
        screen.go("Enter", "─ Repair")
        select(screen, "Network")
        screen.go("Enter", r"\+iface eth1 inet static", "Go on")
        screen.go(["Enter", "Right", "Enter"], "nothing was changed")
        screen.no_dialog()
        screen.go("Enter", "Go on")
        screen.go(YES, "Keep it")
        screen.go(YES, "is confirmed")
        screen.no_dialog()
        if "10.77." not in lab.run("ip", "addr", "show", "dev", "eth1", node="node2"):
            raise Failed("eth1 has no address")
    for row, title in (("Problems", "Problems"), ("Services", "Services"), ("Log", "System log")):
        with proves(f"{row} opens its page, and Esc leads back"):
            select(screen, row)
            screen.go("Enter", f"^┌─ .*{title}")
            screen.go("Escape", "─ Repair")
    for row, title in (("Reboot", "Reboot the node"), ("Power off", "Power the node off")):
        with proves(f"{row} opens its form"):
            select(screen, row)
            screen.go("Enter", f"─ {title}")
            screen.type("Escape")
            screen.no_dialog()
    screen.go("Escape", "─ Set up")


def join(lab, screen):
    lab.sh("rm /root/.ssh/known_hosts /root/.ssh/id_ed25519", node="node2")
    lab.run("gantry", "cluster", "create", "prod")
    member = lab.rpc()
    until(lambda: member.call("cluster.status").get("quorate"), "the cluster is quorate")
    until(lambda: lab.try_run("gantry", "firewall", "enable", "cluster", "--yes").returncode == 0,
          "the firewall is switched on")
    becomes("the member is filtered", True, lambda: member.call("firewall.status")["enabled"])
    with own_screen("node1") as other, proves("an invitation is withdrawn by giving up, or from the menu"):
        other.shows("Cluster +prod")
        pick(other, "Cluster", "invite a machine")
        other.shows("Code +")
        other.go("C-c", "the invitation is withdrawn")
        other.no_dialog()
        pick(other, "Cluster", "invite a machine")
        other.shows("Code +")
        other.type("Escape")
        other.no_dialog()
        pick(other, "Cluster", "withdraw the invitation")
        until(lambda: [task["state"] for task in member.call("task.list")["tasks"]
                       if task["method"] == "cluster.invite"] == ["cancelled"] * 2, other.screen)
    with own_screen("node1") as other, proves("a machine joins the filtered cluster by the member's code"):
        other.shows("Cluster +prod")
        pick(other, "Cluster", "invite a machine")
        shown = other.shows(r"Member +10\.77\S+", r"Code +[\w-]{23}")
        address, code = re.search(r"Member +(\S+)", shown)[1], re.search(r"Code +(\S+)", shown)[1]
        pick(screen, "Cluster", "join by a code")
        screen.shows(r"Member +\[")
        screen.go([address, "Tab", "Tab", "Enter"], "Type the code")
        screen.go(["00000-00000-00000-00000", "Enter"], "mistyped")
        screen.go([code.lower(), "Enter"], "To join", "Go on")
        screen.go(YES, "node2 is a member of prod")
        other.shows("joined the cluster")
        screen.shows("Cluster +prod +done")
    with proves("its console reaches the member without an SSH key or a question"):
        screen.shows("2/2 nodes")
        screen.no_dialog()
    joiner = lab.rpc("node2")
    becomes("and is filtered too", True, lambda: joiner.call("firewall.status")["enabled"])


def clock(lab):
    """A second agent on node3 has the wrong clock: a machine's own is that of all namespaces."""
    if not os.path.exists(FAKETIME) or b"__asan_init" in subprocess.run(
            ["nm", "-D", f"{lib.BUILD}/agent/gantryd"], capture_output=True, check=False).stdout:
        lib.skip("a clock that is a year off", "it needs libfaketime, and no sanitizers")
        return
    lab.run("tee", "/tmp/other.yaml", node="node3", input="socket: /run/other.sock\nstate: /srv/local/other\n")
    lab.popen("run", "node3", "env", f"LD_PRELOAD={FAKETIME}", "FAKETIME=-365d", "DONT_FAKE_MONOTONIC=1",
              "gantryd", "--config", "/tmp/other.yaml", stderr=subprocess.DEVNULL)
    until(lambda: lab.try_run("test", "-S", "/run/other.sock", node="node3").returncode == 0, "it listens")
    made = json.loads(lab.run("gantry", "-o", "json", "cluster", "invite"))
    holds("a clock that is a year off is named", "the clock of node3 is 365 days behind that of node1",
          lab.rpc("node3", socket="/run/other.sock").refusal("cluster.invitation", member=made["address"],
                                                             code=made["code"]))
    joined = lab.command("gantry", "-H", "node3", "cluster", "enter", made["address"], made["code"], "--yes")
    check("with the right time the same code lets it in, from a workstation too", joined.returncode == 0, joined)


def test(lab):
    with own_screen("node2") as screen:
        screen.shows("─ Set up", "Host name +node2")
        set_up(lab, screen)
        repair(lab, screen)
        join(lab, screen)
    clock(lab)


lib.run(test, nodes=3)
