#!/usr/bin/env python3
# long: it runs the command-line and API tests of each earlier release
"""test_release_tests.py [RELEASE [TEST...]] - each release's own tests, in its own lab, pass with today's build.

tests/compat/exceptions.txt has the checks that may fail, each with its reason.
"""
import os
import pathlib
import re
import subprocess
import sys

import lib
from releases import COMMITS, SETTING, lend_tools, source

sys.path.insert(0, str(pathlib.Path(lib.HERE).parent / "compat"))
from answers import Exceptions  # noqa: E402

TESTS = {"0.1.0": "proxmox_shell proxmox_https proxmox_guests create",
         "0.2.0": "proxmox_shell proxmox_https proxmox_guests create command_line proxmox_config proxmox_paths "
                  "proxmox_scripts",
         "0.3.0": "proxmox_shell proxmox_https proxmox_guests create command_line proxmox_config proxmox_paths "
                  "proxmox_scripts proxmox_readback guest_parts",
         "0.4.0": "proxmox_shell proxmox_https proxmox_guests create command_line proxmox_config proxmox_paths "
                  "proxmox_scripts proxmox_readback guest_parts guest_history guest_plans guest_snapshot_jobs"}
# Runs an old test. Its lab stands for a cluster that was upgraded from that release, and gets that cluster's setting.
# A refusal is judged by its code, since Gantry's messages may be reworded.
LAUNCHER = """
import runpy, sys
sys.path.insert(0, ".")
import lib
compat, test = sys.argv[1:]
plain = lib.Lab.__call__

def call(lab, *words, **options):
    printed = plain(lab, *words, **options)
    for number in range(int(words[-1]) if compat != "none" and words[0] == "up" else 0):
        lab.run("gantry", "cluster", "settings", "--compat", compat, node=f"node{number + 1}")
    return printed
lib.Lab.__call__ = call
refused = lib.refused
lib.refused = lambda what, code, _words, /, *rest, **params: refused(what, code, "", *rest, **params)
sys.argv = [test]
runpy.run_path(test, run_name="__main__")
"""


def run_test(release, name, exceptions):
    ended = subprocess.run([sys.executable, "-c", LAUNCHER, SETTING[release], f"test_{name}.py"],
                           cwd=source(COMMITS[release]) / "tests/e2e", env=os.environ, stdin=subprocess.DEVNULL,
                           capture_output=True, text=True, check=False)
    results = re.findall(r"^(ok|not ok) \d+ - (.*)\n((?:#.*\n)*)", ended.stdout, re.MULTILINE)
    failed = [f"{what}\n{notes}" for verdict, what, notes in results
              if verdict != "ok" and not exceptions.accept(f"{release} {name}: {what}")]
    came_to_end = results and f"\n1..{len(results)}\n" in ended.stdout
    lib.check(f"{release}: {name} passes, with {len(results)} checks", came_to_end and not failed,
              "".join(failed) + ended.stderr)
    lib.same(f"{release}: each accepted failure of {name} is still one", [], exceptions.unused(f"{release} {name}:"))


def test(_lab):
    exceptions = Exceptions("test")
    old_place = pathlib.Path(lib.BUILD) / "agent/api"  # where those labs look for pvesh
    if not old_place.exists():
        old_place.symlink_to("proxmox")
    for release in sys.argv[1:2] or TESTS:
        lend_tools(source(COMMITS[release]))
        for name in sys.argv[2:] or TESTS[release].split():
            run_test(release, name, exceptions)


lib.run(test, nodes=0)
