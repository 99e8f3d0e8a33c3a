#!/usr/bin/env python3
"""test_backup_chunk_size.py - in a directory that a Proxmox Backup Server uses too, disks get chunks of 4 MiB."""
import lib
import making
from lib import becomes, done, holds, refused, same

MIB = 1 << 20


def prepare(lab):
    making.media(lab)
    lab.gantry("vm", "create", "v1", "--disk", "16M", "--storage", "local", "--bridge", "none")


def add_storage(rpc, name):
    rpc.call("storage.add", storage=name, kind="dir", path=f"/srv/local/{name}")
    return f"/srv/local/{name}/backup"


def chunk_sizes(lab, store):
    """In MiB, oldest first, as the headers of the disk's indexes have them."""
    sizes = lab.sh("for index in $1/vm/*/*/*.fidx; do od -An -tu8 -j72 -N8 $index; done", store)
    return [int(size) // MIB for size in sizes.split()]


def problems(rpc):
    return [one["id"] for one in rpc.call("alarm.list")["alarms"] if one["id"].startswith("backup-chunks/")]


def by_hand(lab):
    rpc = lab.rpc()
    for name, mark in ("collected", "touch $1/.gc-status"), ("owned", "chown -R backup:backup $1"):
        store = add_storage(rpc, name)
        old = done("a VM is saved in small chunks", rpc, "backup.run", guest="v1", storage=name, chunk_size="1M")
        lab.sh(mark, store)
        refused("with a server they are refused", "params", "--chunk-size 4M", rpc, "backup.run", guest="v1",
                storage=name, chunk_size="1M")
        done("a backup with the defaults", rpc, "backup.run", guest="v1", storage=name)
        same("does not keep them", [1, 4], chunk_sizes(lab, store))

        becomes("the earlier backup is a problem", [f"backup-chunks/{name}"], lambda: problems(rpc))
        lab.gantry("backup", "delete", old["result"]["backup"], "--storage", name, "--yes")
        done("its chunks are freed", rpc, "backup.clean", storage=name)
        becomes("and the problem ends", [], lambda: problems(rpc))


def by_jobs(lab):
    rpc = lab.rpc()
    store, copies = add_storage(rpc, "near"), add_storage(rpc, "far")
    lab.gantry("backup", "job-add", "small", "yearly", "--storage", "near", "--chunk-size", "1M")
    lab.gantry("backup", "job-run", "small")
    done("a VM is saved elsewhere too", rpc, "backup.run", guest="v1", storage="far", namespace="other")
    lab.run("touch", f"{copies}/.gc-status")

    copying = rpc.task("backup.copy", **{"from": "near", "to": "far"})
    holds("small chunks are not copied to a server's directory by hand", "--chunk-size 4M", copying["error"])
    lab.gantry("backup", "copy-add", "away", "yearly", "near", "far")
    lab.gantry("schedule", "run", "away")
    becomes("but a job goes on copying them", [1], lambda: chunk_sizes(lab, copies))
    becomes("which is a problem there alone", ["backup-chunks/far"], lambda: problems(rpc))

    lab.run("touch", f"{store}/.gc-status")
    lab.gantry("backup", "job-run", "small")
    same("a job that asks for small chunks goes on with large ones", [1, 4], chunk_sizes(lab, store))


lib.run_cases([by_hand, by_jobs], prepare=prepare)
