#!/usr/bin/env python3
"""test_release_tables.py - a table in a pipe has the heads that a release printed."""
import json
import pathlib
import sys

import lib
from lib import check, proves
from releases import SETTING
from terminal import Terminal

COMPAT = pathlib.Path(lib.HERE).parent / "compat"
sys.path.insert(0, str(COMPAT))
import printed_tables  # noqa: E402


def first_columns(head):
    return head.split(" | ")[:2]


def compare(lab, release):
    """A table may be new, or absent on this machine. A new member needs a row in later_members of output.c."""
    recorded = json.loads((COMPAT / release / "printed_tables.json").read_text())
    for command, heads in printed_tables.printed(lab).items():
        known = {head for head in heads if first_columns(head) in map(first_columns, recorded[command])}
        check(f"{command} has the columns of {release}", known and known <= set(recorded[command]), heads)


def today(lab):
    lab.rpc().call("cluster.settings_set", compat="none")
    compare(lab, "0.4.0")


def upgraded_from_0_3(lab):
    lab.rpc().call("cluster.settings_set", compat=SETTING["0.3.0"])
    compare(lab, "0.3.0")


def compat_0_2(lab):
    lab.rpc().call("cluster.settings_set", compat="0.2")
    compare(lab, "0.2.0")

    for words in (["--wide", "guest", "disks", "vm"], ["guest", "disks", "vm", "--wide"]):
        lib.holds(f"{' '.join(words)} has the later column", "USED", lab.gantry(*words))
    with proves("a terminal has it too"), Terminal("-H", "node1", "role", "ls") as terminal:
        terminal.shows("POOL +GUEST")


lib.run_cases([today, upgraded_from_0_3, compat_0_2], prepare=printed_tables.make_guests)
