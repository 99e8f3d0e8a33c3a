#!/usr/bin/env python3
"""test_release_states.py [RELEASE] - in special states, commands keep the warnings, fields and columns of a release."""
import json
import pathlib
import sys

import lib
from releases import SETTING

COMPAT = pathlib.Path(lib.HERE).parent / "compat"
sys.path.insert(0, str(COMPAT))
import states  # noqa: E402
from answers import Exceptions  # noqa: E402


def replay(lab, release, recorded):
    exceptions = Exceptions("state")
    lab("up", 2)
    lab.gantry("cluster", "settings", "--compat", SETTING[release])
    for old in recorded:
        new = states.run(lab, old["command"])
        lost = [fact for fact in old["facts"]
                if fact not in new["facts"] and not exceptions.accept(f"{release} {old['command']}: {fact}")]
        if old["facts"]:
            lib.check(f"{release}: {old['command']}", not lost, f"lost: {lost}\n{new['said']}")
    lib.same(f"{release}: each accepted loss is still one", [], exceptions.unused(release))
    lab("down")


def test(lab):
    for record in sorted(COMPAT.glob(f"{sys.argv[1] if sys.argv[1:] else '*'}/states.json")):
        replay(lab, record.parent.name, json.loads(record.read_text()))


lib.run(test, nodes=0)
