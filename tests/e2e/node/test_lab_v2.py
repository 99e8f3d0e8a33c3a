#!/usr/bin/env python3
# plain: it is about the lab
"""test_lab_v2.py - the lab where only cgroup v2 is mounted, as on a host with systemd."""
import os

import cgroups
import lib
from cgroups import ROOT
from lib import becomes, check, same, succeeds


def test(lab):
    succeeds("a node is up", lab.command("status"))
    same("what is run in it is in a leaf", "0::/init.scope", lab.run("tail", "-n", "1", "/proc/self/cgroup"))
    same("its own cgroup holds no process", "", lab.run("cat", f"{ROOT}/cgroup.procs"))
    succeeds("a container starts", lab.command("guest", "node1", "ct", "c1", "--wait"))
    members = lab.run("cat", f"{ROOT}/lxc.payload.c1/cgroup.procs").split()
    check("in a cgroup of its own", lab.run("lxc-info", "-n", "c1", "-pH") in members, members)
    lab.lxc_freeze("c1")
    becomes("it freezes", "FROZEN", lambda: lab.lxc_state("c1"))
    succeeds("a VM starts", lab.command("guest", "node1", "vm", "v1", "--start"))
    succeeds("in a cgroup of its own", lab.try_run("sh", "-c", f"ls -d {ROOT}/machine/qemu-*v1*"))
    succeeds("it goes down, the frozen container with it", lab.command("down"))
    check("no cgroup is left", not os.path.exists(f"{ROOT}/gantry-lab-{os.environ['LAB']}"))


cgroups.only_v2()
lib.run(test)
