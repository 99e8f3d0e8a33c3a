#!/usr/bin/env python3
# long: it needs a Ceph cluster, and kills dozens of tasks
"""test_volume_matrix_ceph.py - what VMs can do on Ceph (volume_matrix.py), and volumes sent to and from it."""
import lib
import volume_matrix
from killing import ROUNDS


def test(lab):
    lab("ceph", "node1")
    site = volume_matrix.Site(lab, lab.rpc(), rbd={"pool": "rbd"}, dir={"path": "/srv/local/plain"})
    volume_matrix.walk(site, ("rbd",))
    volume_matrix.many_clones(site, "rbd")
    volume_matrix.thin(site, "rbd")
    volume_matrix.transfer_disks(site, "rbd", ("rbd", "dir"))
    volume_matrix.transfer_disks(site, "dir", ("rbd",))
    volume_matrix.kills(site, "rbd", max(ROUNDS // 20, 1))


lib.run(test)
