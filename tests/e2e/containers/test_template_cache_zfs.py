#!/usr/bin/env python3
# long: it needs the package zfs-fuse, and skips without it
"""test_template_cache_zfs.py - a root on ZFS that is too small for its template."""
import re

import lib
from caching import MIB, TEMPLATE, Cached
from lib import holds, refused, same
from spare_disks import spare, stand_in

# zfs-fuse lacks two properties.
ZFS = """case $1 in
create|clone) exec $real $(echo "$@" | sed "s/-o acltype=posix//; s/-o xattr=sa//");;
esac
exec python3 -BS /opt/gantry/src/tests/lib/encrypted_zfs.py $real off "$@" """


def too_small(lab):
    if lab.try_run("sh", "-c", "command -v zfs-fuse").returncode:
        raise lib.Skipped("zfs-fuse is not installed")
    lab.sh("zfs-fuse --no-kstat-mount </dev/null >/dev/null 2>&1")
    lib.until(lambda: lab.try_run("zpool", "status").returncode == 0, "zfs-fuse answers")
    lab.run("zpool", "create", "tank", f"/dev/{spare(lab, '256M')}")
    stand_in(lab, "zfs", ZFS)
    lab.gantry("storage", "add", "tank", "zfs", "--pool", "tank")

    site = Cached(lab, lab.rpc(), f"{lab('image').split()[-1]}/rootfs.tar")
    site.renew()
    tiny = site.params("tiny", "tank", unprivileged=False, disk=8 * MIB)
    first = site.rpc.task("guest.create", **tiny)
    holds("a root that is too small for the unpacking is refused", "does not fit", first["error"])

    # zfs-fuse cannot rename a dataset that was written to, so the cache is made by hand.
    cache = re.search(r"into tank:([\w-]+)", str(site.rpc.call("task.log", task=first["id"])))[1]
    lab.sh("zfs create tank/$1 && tar xf $2 -C /tank/$1", cache, TEMPLATE)
    before = lab.run("zfs", "list", "-H", "-t", "filesystem", "-o", "name")
    refused("so is one that is smaller than the cache", "failed", "does not fit into a root disk of 8", site.rpc,
            "guest.create", **tiny)
    same("and leaves nothing", before, lab.run("zfs", "list", "-H", "-t", "filesystem", "-o", "name"))


lib.run_cases([too_small])
