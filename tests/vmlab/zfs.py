"""zfs.py - in the machine of vmlab: what guests can do on ZFS, also beside other programs' snapshots."""
import os
import sys

import lib
import volume_matrix
from caching import MIB, Cached
from lib import done, refused, same


def other_programs(site, row):
    """Names as sanoid gives them, and a bookmark as syncoid leaves one."""
    lab, rpc, what, foreign = site.lab, site.rpc, row.type, "autosnap_2026-01-01_00:00:01_hourly"
    guest = volume_matrix.make(site, row)
    disk, data = guest.disks()[0], guest.write(False)
    dataset = disk["where"].removeprefix("/dev/zvol").lstrip("/")
    site.must("guest.snapshot", guest="web", name="one")
    guest.write(False)
    lab.sh('zfs snapshot "$1@$2" && zfs bookmark "$1@$2" "$1#sent" && zfs hold keep "$1@$2"', dataset, foreign)
    back = dict(guest="web", snapshot="one", discard_newer=True)
    refused(f"{what}: a held snapshot stops a rollback", "busy", "holds the newer snapshot", rpc, "guest.rollback",
            **back)
    lab.run("zfs", "release", "keep", f"{dataset}@{foreign}")
    same(f"{what}: the plan names the snapshot and the bookmark", ["#sent", foreign],
         sorted(rpc.call("guest.rollback_plan", guest="web", snapshot="one")["discards"]))
    done(f"{what}: a rollback deletes them", rpc, "guest.rollback", **back)
    same(f"{what}: with its data", data, guest.read(False))
    site.must("guest.snapshot_delete", guest="web", snapshot="one")
    lab.run("zfs", "snapshot", f"{dataset}@{foreign}")
    done(f"{what}: a volume moves into an encrypted storage", rpc, "guest.disk_move", guest="web", disk=disk["disk"],
         storage="safe")
    moved = guest.disks()[0]["where"].removeprefix("/dev/zvol").lstrip("/")
    same(f"{what}: encrypted, with its data and that snapshot", ("aes-256-gcm", data, f"{moved}@{foreign}"),
         (lab.run("zfs", "get", "-Ho", "value", "encryption", moved), guest.read(False),
          lab.run("zfs", "list", "-Ho", "name", "-t", "snapshot", moved)))
    guest.delete()


def caches(site):
    """A container is a clone of its template's cache, and one of them inherits the cache's snapshot."""
    lab, rpc = site.lab, site.rpc
    lab.sh("zcat /var/lib/libvirt/images/template/cache/busybox.tar.gz >/run/small.tar")
    cached = Cached(lab, rpc, "/run/small.tar")
    cached.life("zfs")

    data = cached.renew()
    cached.create("one", "zfs", disk=64 * MIB)

    # Not before the cache is there: near a quota ZFS syncs for each write, and an emulated tar would take an hour.
    refused("a root that is smaller than the cache is refused", "failed", "does not fit", rpc, "guest.create",
            **cached.params("tiny", "zfs", disk=8 * MIB))

    cached.create("two", "zfs")
    site.must("guest.snapshot", guest="two", name="own")
    cached.delete_caches("zfs")
    same("without the cache, each container lists only its own snapshots", [[], ["own"]],
         [[one["name"] for one in rpc.call("guest.snapshots", guest=name)["snapshots"]] for name in ("one", "two")])

    site.must("guest.stop", guest="two")
    done("and is rolled back", rpc, "guest.rollback", guest="two", snapshot="own")
    cached.delete("two")
    same("the other keeps its files", data, cached.data("one"))
    cached.delete("one")
    same("no dataset or snapshot is left", [], site.leftovers("zfs"))


def patient(rpc):
    """Under emulation a few calls of zfs can take longer than the agent waits for the answer to a question."""
    ask = rpc.call

    def call(method, /, **parameters):
        def attempt():
            try:
                return [ask(method, **parameters)]
            except lib.Refused as refusal:
                if "has not answered for" not in refusal.message:
                    raise
        return lib.until(attempt, f"{method} answers")[0]
    rpc.call = call
    return rpc


def test(lab):
    site = volume_matrix.Site(lab, patient(lab.agent_session()), zfs={"pool": "tank/guests"})
    site.rpc.call("storage.add", storage="safe", kind="zfs", pool="tank/safe")
    caches(site)
    volume_matrix.walk(site, ("zfs",))
    for row in volume_matrix.TABLE:
        if row.kind == "zfs":
            other_programs(site, row)
    volume_matrix.thin(site, "zfs")
    volume_matrix.kills(site, "zfs", 3)


# lib enters a node by this script, and this machine is the node.
os.makedirs(f"{lib.LAB_DIRECTORY}/node1", exist_ok=True)
with open(f"{lib.LAB_DIRECTORY}/node1/enter", "w") as script:
    script.write('exec "$@"\n')
machine = lib.Lab()
with machine.closing:
    test(machine)
sys.exit(1 if lib.Results.failed else 0)
