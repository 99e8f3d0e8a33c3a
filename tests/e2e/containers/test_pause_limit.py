#!/usr/bin/env python3
# long: it waits for the limit of a minute
"""test_pause_limit.py - a container whose process waits for a dead server cannot be frozen, and runs on."""
import os
import re
import subprocess

import cgroups
import lib
from lib import becomes, done, refused, same

GROUP = f"{cgroups.ROOT}/lxc.payload.c1"


def hang_a_process(lab):
    program = os.path.join(os.environ["BUILD"], "fuse-hang-pause")
    subprocess.run(["cc", "-O1", "-static", "-o", program, os.path.join(lib.HERE, "fuse_hang.c")], check=True)
    lab.sh("mkdir /run/dead")
    lab.popen("run", "node1", "/opt/gantry/build/fuse-hang-pause", "/run/dead")
    lib.until(lambda: " /run/dead " in lab.run("cat", "/proc/mounts"), "the dead server is mounted")

    pid = lab.sh("stat /run/dead/file </dev/null >/dev/null 2>&1 & echo $!")
    lib.until(lambda: re.search("request_wait_answer|fuse", lab.run("cat", f"/proc/{pid}/wchan")), "a process waits")
    lab.sh(f"echo {pid} >{GROUP}/cgroup.procs")


def test(lab):
    lab.ct("c1", "--wait")
    rpc = lab.rpc()
    becomes("the container runs", "running", lambda: rpc.state("c1"))
    hang_a_process(lab)

    refused("a pause gives up", "timeout", "could not be paused within 60 s, and runs on",
            rpc, "guest.pause", guest="c1")
    same("and thaws the container", "0", lab.run("cat", f"{GROUP}/cgroup.freeze"))
    same("which liblxc knows", "RUNNING", lab.lxc_state("c1"))

    lab.run("kill", "-KILL", lab.run("pidof", "fuse-hang-pause"))
    done("it pauses once the process is free", rpc, "guest.pause", guest="c1")
    done("and resumes", rpc, "guest.resume", guest="c1")


cgroups.only_v2()
lib.run(test)
