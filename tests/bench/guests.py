"""Guests that are made, cloned and kept as they are, beside the usual tools that do the same, in turns."""
import time

from place import say
from process import median
from replicated import Cluster
from table import Row

ROUNDS, SECONDS = 5, 10  # of each row, at the least
SIZE = 512      # MiB of the image, all of them written
ALLOWED = 1.1   # times as long as the tool
IMAGES = '/var/lib/libvirt/images'
SOURCE = f'{IMAGES}/import/source.qcow2'
PEER = f'{IMAGES}/peer.qcow2'

# Each: what it is, the tool's name, ours and the tool's way, and what removes either, whose time does not count.
# The tool's copies are written through to the disk, as Gantry's are.
COPY = f'qemu-img convert -O qcow2 {{}} {PEER} && sync -f {PEER} && '
ACTS = [
    (f'a VM from an image of {SIZE} MiB', 'virt-install --import',
     'gantry -H local guest create vm ours --image source --memory 256M',
     COPY.format(SOURCE) + 'virt-install -q --name peer --import --noreboot --noautoconsole --osinfo require=off '
     f'--memory 256 --network bridge=vmbr0 --graphics none --disk {PEER},format=qcow2',
     'gantry -H local guest delete ours --confirm ours --all-disks', f'virsh -q undefine peer && rm {PEER}'),
    ('a full clone of it', 'qemu-img convert, virsh define',
     'gantry -H local guest clone model ours',
     COPY.format('$(virsh domblklist model | awk "/disk-0/ {print \\$2}")') +
     "virsh dumpxml model | sed '/<uuid>/d; /<mac /d; s,<name>.*,<name>peer</name>,; "
     f"s,/[^ ]*disk-0[^ ]*qcow2,{PEER},' >/tmp/peer.xml && virsh -q define /tmp/peer.xml",
     'gantry -H local guest delete ours --confirm ours --all-disks', f'virsh -q undefine peer && rm {PEER}'),
    ('a snapshot of a VM that is off', 'virsh snapshot-create-as',
     'gantry -H local guest snapshot model ours', 'virsh -q snapshot-create-as model peer',
     'gantry -H local guest snapshot-delete model ours', 'virsh -q snapshot-delete model peer'),
    # libvirt makes none without memory inside of a running VM's image: its own kind is a new file above the old one.
    ('a snapshot of one that runs', 'virsh snapshot-create-as --disk-only',
     'gantry -H local guest snapshot runs ours',
     f'virsh -q snapshot-create-as runs peer --disk-only --quiesce --diskspec vda,file={PEER}',
     'gantry -H local guest snapshot-delete runs ours',
     f'virsh -q blockcommit runs vda --active --pivot --wait && virsh -q snapshot-delete runs peer --metadata && rm {PEER}'),
]


def timed(cluster, command, after):
    """Seconds by the node's own shell: the way into the node does not count."""
    said = cluster.lab('run', 'node1', 'bash', '-ec', f'begun=$EPOCHREALTIME; {{ {command}; }} || exit; echo $begun $EPOCHREALTIME')
    cluster.lab('run', 'node1', 'bash', '-ec', after)
    begun, ended = map(float, said.split()[-2:])
    return ended - begun


def row(cluster, what, tool, ours, theirs, after_ours, after_theirs):
    mine, peers = [], []
    end = time.monotonic() + SECONDS
    while len(mine) < ROUNDS or time.monotonic() < end:
        mine.append(timed(cluster, ours, after_ours))
        peers.append(timed(cluster, theirs, after_theirs))
    say(f'{what}: ours {[round(each, 2) for each in mine]}, {tool} {[round(each, 2) for each in peers]}')
    return Row(what, 's', median(mine), None, tool, median(peers), ratio=ALLOWED)


def guests(place):
    """a VM of an image of random bytes, and one that runs"""
    with Cluster(place, 1) as cluster:
        cluster.lab('guest', 'node1', 'vm', 'runs', '--wait')
        cluster.lab('run', 'node1', 'sh', '-ec', f'mkdir -p {IMAGES}/import && head -c {SIZE}M /dev/urandom >/srv/local/raw && '
                    f'qemu-img convert -O qcow2 /srv/local/raw {SOURCE} && rm /srv/local/raw && '
                    'gantry -H local guest create vm model --image source --memory 256M')
        return [row(cluster, *act) for act in ACTS]


GROUPS = {'guests': guests}
