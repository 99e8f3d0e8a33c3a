#!/usr/bin/env python3
# long: it needs a Ceph cluster
"""test_walk_ceph.py - the random walk of walk_block.py, with containers on Ceph and in directories of two nodes."""
import lib
import walk_steps
from kernel_lab import PatientRpc
from walk_block import OPERATIONS, Site, Walk


def test(lab):
    lab("ceph", "node1")
    sessions = {node: PatientRpc(lab, node) for node in ("node1", "node2")}
    sessions["node1"].call("storage.add", storage="rbd", kind="rbd", pool="rbd")
    site = Site(lab, sessions, lab("image").split()[-1] + "/rootfs.tar", "/opt/gantry/src/tests/e2e/guests")
    Walk(site, "rbd", OPERATIONS + [walk_steps.migrate] * 4, mixed=True).run(lib.rounds(300, 35))


lib.run(test, nodes=2, cluster=True)
