"""What a guest's small reads cost its node: a new VM of Gantry's, beside plain QEMU with Proxmox VE's disk options."""
import json

from place import say
from process import median
from replicated import Cluster
from table import Row

IN_NODE = '/opt/gantry/src/tests/bench/disk_io_node.py'
# Ours, the peer, and the limit of their ratio.
PAIRS = [('a new VM', 'QEMU, same devices', 1), ('a new VM', 'QEMU, only the disk', 1),
         ('with --iothread', 'QEMU, only the disk, I/O thread', None),
         ('with --iothread, tuned', 'QEMU, only the disk, I/O thread', 1.1)]


def disk_io(place):
    """six VMs that read copies of one image, in turns"""
    with Cluster(place, 1) as cluster:
        built = cluster.lab('image').split()[-1]
        costs = json.loads(cluster.lab('run', 'node1', '/usr/bin/python3', IN_NODE, built))
    say(f'microseconds a read: {costs}')
    return [Row(f'a random read of 4 KiB, processor time of the node: {ours}', 'us', median(costs[ours]), None,
                peer, median(costs[peer]), ratio=limit) for ours, peer, limit in PAIRS]


GROUPS = {'disk-io': disk_io}
