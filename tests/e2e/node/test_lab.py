#!/usr/bin/env python3
# plain: it is about the lab
"""test_lab.py - the lab itself: nodes, two instances at once, guests, and that nothing is left."""
import glob
import os
import re
import signal
import subprocess
import time
from functools import partial

import lib
from lib import SLOW, becomes, check, eventually, fails, same, succeeds

NAME = os.environ["LAB"]
PLACE = os.path.join(os.environ.get("LAB_BASE", "/var/tmp/gantry-lab"), NAME)
IMAGE = f"lab-test-{NAME}.img"


def command(*words):
    """The lab's command as people call it, since that is what is tested."""
    return subprocess.run([lib.LAB_COMMAND, *words], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          check=False)


in_node = partial(command, "run", "node1")
other = partial(command, "--name", f"{NAME}b")


def in_time(what, ask, *words):
    """Checks that a command succeeds sooner or later."""
    becomes(what, 0, lambda: ask(*words).returncode)


def ping(address):
    return command("ws", "busybox", "ping", "-c", "1", "-W", "2", address)


# ---- what the machine has that a lab could leave behind ----

def lines(*words):
    return subprocess.run(words, capture_output=True, text=True, check=False).stdout.splitlines()


def networks():
    names = lines("ls", "/run/netns") + [line.split()[0] for line in lines("ip", "-br", "link")]
    return [name for name in names if NAME in name or re.match(r"(n[1-5]p[01]|br[01]|vmbr0|ws)(@|$)|veth|vnet", name)]


def loops():
    return [file for file in lines("losetup", "-nO", "BACK-FILE") if IMAGE in file]


def leftovers():
    """To be asked more than once: pid 1 reaps when it likes."""
    processes = lines("grep", "-l", f"gantry-lab-{NAME}", *glob.glob("/proc/[0-9]*/cgroup"))
    mounts = lines("grep", f"gantry-lab/{NAME}", "/proc/self/mounts")
    cgroups = lines("find", "/sys/fs/cgroup", "-type", "d", "-name", f"gantry-lab-{NAME}*")
    return processes + mounts + cgroups + loops() + glob.glob(f"{PLACE}*")


# ---- the cases ----

def instances(lab):
    succeeds("status finds it", command("status"))
    fails("a second up of the same name is refused", command("up", "1"))
    lab.closing.callback(other, "down")
    succeeds("another lab comes up beside it", other("up", "--apart", "2"))
    succeeds("both answer over SSH", command("ws", "ssh", "node1", "true"))
    succeeds("the other too, at its second node", other("ws", "ssh", "node2", "true"))
    address = other("addr", "1").stdout.strip()
    check("their addresses differ", address not in ("", lab("addr", "1")), address)
    fails("one lab does not reach the other", ping(address))
    for user in ("viewer", "operator", "outsider"):
        same(f"{user} logs in", user, command("ws", "ssh", f"{user}@node1", "id", "-un").stdout.strip())
    same("a command's status comes through", 7, in_node("sh", "-c", "exit 7").returncode)
    fails("a node that is not there is refused", command("run", "node2", "true"))


def vm(lab):
    ask_agent = partial(in_node, "virsh", "qemu-agent-command", "v1", '{"execute":"guest-ping"}')
    address = lab.vm("v1", "--wait", "--serial2")
    in_time("a VM boots and its agent answers", ask_agent)
    in_time("it is reached at its address", ping, address)
    lab.virsh("shutdown", "--mode", "acpi", "v1")
    becomes("its power button works", "shut off", lambda: lab.domstate("v1"))
    lab.virsh("start", "v1")
    in_time("it starts again", ask_agent)
    in_node("virsh", "shutdown", "--mode", "agent", "v1")  # it may be off before it has answered
    becomes("it shuts down by its agent", "shut off", lambda: lab.domstate("v1"))
    lab.virsh("start", "v1")


def container(lab):
    address = lab.ct("c1", "--wait")
    same("a container attaches", "c1", lab.run("lxc-attach", "-n", "c1", "--", "hostname"))
    in_time("it is reached at its address", ping, address)
    succeeds("it shuts down cleanly", in_node("lxc-stop", "--nokill", "-t", f"{SLOW:.0f}", "-n", "c1"))
    same("and is stopped then", "STOPPED", lab.lxc_state("c1"))
    lab.run("lxc-start", "-n", "c1")


def daemons():
    succeeds("libvirtd stops", command("fault", "stop", "node1", "libvirtd"))
    fails("and does not answer", in_node("timeout", "2", "virsh", "list"), status=124)
    succeeds("it goes on", command("fault", "cont", "node1", "libvirtd"))
    in_time("and answers", in_node, "virsh", "list")
    succeeds("sshd is killed", command("fault", "kill", "node1", "sshd"))
    in_time("init starts it again", command, "ws", "ssh", "node1", "true")


def seconds(act, *words):
    start = time.monotonic()
    act(*words)
    return time.monotonic() - start


def write(path, blocks=2, *options):
    return in_node("dd", "if=/dev/zero", f"of={path}", "bs=4k", f"count={blocks}", *options)


def slow_and_full(lab):
    write_through = partial(write, "/var/lib/gantry/probe", 40, "oflag=direct")
    workstation = lab("addr", "1").rpartition(".")[0] + ".254"
    fails("what is well is not healed", command("fault", "heal", "node1"))
    succeeds("its network is made slow", command("fault", "slow", "node1", "net"))
    # 20,000 bytes, there and back at 32,000 bytes a second
    took = seconds(in_node, "busybox", "ping", "-c", "1", "-W", "10", "-s", "20000", workstation)
    check("and late", took >= 1, took)
    succeeds("its disk is made slow", command("fault", "slow", "node1", "disk"))
    took = seconds(write_through)
    check("and late", took >= 1.5, took)
    succeeds("its disk is made full", command("fault", "diskfull", "node1"))
    fails("so nothing more is written to the state", write("/var/lib/gantry/more"))
    fails("nor where guests are", write("/var/lib/libvirt/images/more"))
    succeeds("all is healed", command("fault", "heal", "node1"))
    succeeds("then there is room", write("/var/lib/gantry/more"))
    check("and it is fast", eventually(lambda: seconds(write_through) < 1))


def going_down(lab):
    """With what makes it hard: a frozen container, a stopped daemon, a loop device."""
    lab.lxc_freeze("c1")
    lab.fault("stop", "libvirtd")
    lab.sh("truncate -s 8M $1 && losetup -f $1", f"/srv/local/{IMAGE}")
    check("there is a loop device to forget", loops())
    both = [command("down"), other("down")]
    check("both labs go down", not any(ended.returncode for ended in both), both)
    becomes("nothing is left", [], leftovers)


def cluster():
    def is_quorate(node):
        return "quorate 2/2" in command("gantry", "-H", node, "cluster", "status").stdout
    succeeds("several nodes come up as one cluster", command("up", "2"))
    check("quorate on the first", is_quorate("node1"))
    check("and on the second", eventually(lambda: is_quorate("node2")))
    succeeds("it goes down", command("down"))


def half_made(lab):
    def interrupt_up(number, once_there_is):
        starting = lab.popen("up", "--apart", "3", stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        eventually(lambda: os.path.exists(f"{PLACE}/{once_there_is}"))
        starting.send_signal(number)
        starting.wait(SLOW)
    interrupt_up(signal.SIGTERM, "switch.pid")
    becomes("up that is interrupted leaves nothing", [], leftovers)
    interrupt_up(signal.SIGKILL, "ws.pid")
    succeeds("down ends a lab whose up was killed", command("down"))
    becomes("nothing is left", [], leftovers)


def step_on_terminal():
    """demo.sh ignores signals while it takes its lab down."""
    step = f"log=/dev/null; . {lib.HERE}/../lib/steps.sh; trap '' TERM; step title true"
    succeeds("a step that shows its progress ends although SIGTERM is ignored", subprocess.run(
        ["timeout", "-s", "KILL", str(SLOW), "script", "-qec", step, "/dev/null"], env=dict(os.environ, SHELL="bash"),
        stdin=subprocess.DEVNULL, capture_output=True, check=False))


def test(lab):
    step_on_terminal()
    before = networks()
    if not succeeds("one node comes up", command("up", "1")):
        return
    instances(lab)
    vm(lab)
    container(lab)
    daemons()
    slow_and_full(lab)
    going_down(lab)
    same("the machine's networks are as before", before, networks())
    cluster()
    half_made(lab)


lib.run(test, nodes=0)
