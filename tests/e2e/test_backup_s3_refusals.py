#!/usr/bin/env python3
"""test_backup_s3_refusals.py - a bucket that loses a lease, has no versions, or refuses downloads."""
import lib
from buckets import make_vm, result_of
from lib import refused, same
from test_backup_s3_faults import prepare, relayed, requests, set_fault, wait_for


def lost_lease(lab):
    with relayed(lab, "leased", "plain") as bucket:
        rpc = bucket.rpc
        disk = make_vm(lab, rpc, "slow")
        result_of(rpc.task("backup.run", guest="slow", storage="local"))

        for method, params in (("backup.run", {"guest": "slow", "storage": "leased"}),
                               ("backup.copy", {"from": "local", "to": "leased"})):
            set_fault(lab, "stall-index")
            task = rpc.call(method, **params)["task"]
            lib.until(lambda: lab.try_run("test", "-e", "/run/s3-stalled").returncode == 0, "the chunks are uploaded")
            bucket("hide", "leases/")
            bucket("hide", "chunks/")  # as a clean-up now may
            set_fault(lab, "")
            same(f"{method} fails without its lease, and leaves no backup", ("failed", []),
                 (wait_for(bucket, task)["state"], bucket.states()))
            lab.run("rm", "/run/s3-stalled")

        same("the next backup restores", disk, bucket.restored_sum(bucket.run("backup.run", guest="slow")["backup"]))


def no_versions(lab):
    with relayed(lab, "simple", "plain") as bucket:
        make_vm(lab, bucket.rpc, "plain")
        set_fault(lab, "no-versions")
        bucket.call("backup.delete", backup=bucket.run("backup.run", guest="plain")["backup"])
        bucket.run("backup.clean")
        same("no request names a version", [], requests(lab, "versionId"))
        same("and nothing is left", [], bucket("keys"))


def spending_cap(lab):
    with relayed(lab, "capped", "plain") as bucket:
        make_vm(lab, bucket.rpc, "costly")
        backup = bucket.run("backup.run", guest="costly")["backup"]
        set_fault(lab, "capped")
        rpc = bucket.rpc = lab.agent_restart()  # it remembers manifests
        refused("a listing reports the storage's failure", "unavailable", "403", rpc, "backup.list", storage="capped")

        set_fault(lab, "capped-chunks")
        refused("so does a verification", "failed", "0 others are damaged", rpc, "backup.verify", storage="capped")
        refused("and a salvage", "unavailable", "403", rpc, "backup.restore", backup=backup, storage="capped",
                salvage=True)
        set_fault(lab, "")
        same("nothing was marked", ["good"], bucket.states())

        bucket("overwrite", "", "encrypted", "backups/ct/1/2026-01-01T00:00:00Z/index.json.blob")
        same("one refused manifest hides no other", ["good", "unreadable"], sorted(bucket.states()))


lib.run_cases([lost_lease, no_versions, spending_cap], prepare=prepare)
