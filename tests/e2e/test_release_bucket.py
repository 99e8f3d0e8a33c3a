#!/usr/bin/env python3
"""test_release_bucket.py - a node goes on with the locked bucket that a release wrote, by its stored credentials."""
import json
import pathlib
import sys
import time

import lib
from lib import same

COMPAT = pathlib.Path(lib.HERE).parent / "compat"
sys.path.insert(0, str(COMPAT))
import bucket  # noqa: E402
from answers import missing, must  # noqa: E402


def new_backup(vault, recorded):
    same("a new backup reuses the old chunks", 0, vault.run("backup.run", guest="web", lock_days=90)["stored"])
    lib.refused("a locked backup is not deleted", "state", "", vault.rpc, "backup.delete", storage="vault",
                backup=max(recorded["disks"]))
    vault.call("backup.prune", last=1)
    vault.run("backup.clean")
    vault.run("backup.verify")
    same("pruning and a clean-up leave all backups whole", [("good", "ok")] * 4,
         [(one["state"], one["checked"]) for one in vault.backups().values()])


def restores(lab, vault, recorded):
    vault("destroy")
    vault("hide")
    for backup, checksum in recorded["disks"].items():
        same(f"all that is not locked is deleted, and {backup} restores", checksum, vault.restored_sum(backup))

    vault.run("backup.restore", backup=recorded["application"], to="local", name="back")
    lib.holds("an application has its variables", "WORD=mine", must(lab, "guest spec back"))
    disks = {disk["disk"]: disk["where"] for disk in vault.rpc.call("guest.disks", guest="back")["disks"]}
    same("and its volume", "precious", lab.run("cat", f"{disks['/srv']}/data"))


def open_bucket(lab, release):
    recorded = json.loads((release / "bucket.json").read_text())
    age = int(time.time()) - recorded["time"]
    for row in recorded["same"]["backup ls --storage vault"]:
        row["locked_until"] += age

    vault = bucket.install(lab, release / "bucket.tar.xz", age)
    lib.until(lambda: vault.rpc.guest("web") and not vault.rpc.refusal("backup.list", storage="vault"),
              "the node has its guests and its storage")
    for line, answer in recorded["same"].items():
        same(f"{line} answers all that it did", [], missing(answer, must(lab, line)))
    new_backup(vault, recorded)
    restores(lab, vault, recorded)


def test(lab):
    for record in sorted(COMPAT.glob("*/bucket.json")):
        lib.Results.case = f"{record.parent.name}: "
        lab("up", "--apart", 1)
        open_bucket(lab, record.parent)
        lab.closing.close()
        lab("down")


lib.run(test, nodes=0)
