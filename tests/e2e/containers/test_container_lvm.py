#!/usr/bin/env python3
# plain: AddressSanitizer is too slow in the kernel lab
# long: every program is slow to start in the kernel lab
"""test_container_lvm.py - a container on LVM thin and on thick LVM."""
import kernel_lab
from block_containers import Site
from caching import Cached
from lib import same


def test(lab):
    template = lab.prepare_containers()
    lab.thin_pool()
    lab.run("vgcreate", "thick", lab.disk("128M"))
    site = Site(lab, lab.start_agent(), template)
    site.rpc.call("storage.add", storage="local", kind="dir", path="/var/lib/libvirt/images")
    site.rpc.call("storage.add", storage="thin", kind="lvmthin", group="fast", pool="pool")
    cached = Cached(lab, site.rpc, template)
    cached.life("thin", disk=1 << 30, unprivileged=False)
    cached.grows("thin", unprivileged=False)
    site.create("thin")
    site.grows()
    site.snapshots()
    site.do("it moves within the pool, with its snapshot", "guest.disk_move", disk="/", storage="thin")
    site.do("which still works", "guest.rollback", snapshot="one")
    site.do("and is deleted", "guest.snapshot_delete", snapshot="one")
    site.rpc.call("storage.add", storage="thick", kind="lvm", group="thick", shared=True)
    site.do("it moves to shared thick LVM", "guest.disk_move", disk="/", storage="thick")
    site.has("with its files", "first")
    site.delete()
    site.is_clean()
    same("no volume is left", "pool", lab.run("lvs", "--noheadings", "-o", "lv_name"))


kernel_lab.run(test, emulated=True)
