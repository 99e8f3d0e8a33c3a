"""What the sweep measures, and at which usual size. sweep_state.py makes the VM web and the container box."""
from dataclasses import dataclass


@dataclass(frozen=True)
class Size:
    guests: int = 30     # besides the two
    disks: int = 2       # of the VM
    snapshots: int = 9   # of each of the two; a guest may have 100
    backups: int = 30    # of each of the two
    tasks: int = 900     # with as many audit entries and events; the agent keeps 10,000


VM, CONTAINER = 9001, 9002
QEMU, LXC = f'/nodes/node1/qemu/{VM}', f'/nodes/node1/lxc/{CONTAINER}'

LISTS = [
    *(f'gantry {words}' for words in (
        'guest ls', 'guest top', 'guest updates', 'node ls', 'storage ls', 'storage show local', 'volume ls',
        'snapshot ls', 'backup ls', 'backup ls web', 'backup uncovered', 'task ls', 'event ls', 'audit ls',
        'problem ls', 'guest show web', 'guest fields web', 'guest disks web', 'guest snapshots web',
        'guest history web', 'guest why web', 'guest show box', 'guest snapshots box', 'guest history box',
        'backup find box inittab', 'backup versions box /etc/inittab', 'guest set web cores=2 --plan',
        'guest start web --plan', 'guest rm web --plan', 'backup prune --last 3 --plan')),
    'qm list', f'qm config {VM}', f'qm status {VM}', f'qm listsnapshot {VM}',
    'pct list', f'pct config {CONTAINER}', f'pct listsnapshot {CONTAINER}',
    'pvesm status', 'pvesm list local', f'cat /etc/pve/qemu-server/{VM}.conf',
    *(f'pvesh get {path}' for path in (
        '/cluster/resources', '/cluster/tasks', '/nodes/node1/tasks', '/nodes/node1/qemu', f'{QEMU}/status/current',
        f'{QEMU}/pending', f'{LXC}/status/current')),
]

# The commands of a line run in turn, and together they leave the state as it was. N is the number of the round.
CHANGES = [
    ('gantry guest set web cores=2', 'gantry undo --yes'),
    ('gantry guest set box memory=10NM',),
    ('gantry guest set tag:both memory=20NM',),
    ('gantry guest set web --notes N',),
    ('gantry guest start web --paused', 'gantry guest stop web --yes'),
    ('gantry guest start box', 'gantry guest stop box --yes'),
    ('gantry guest snapshot web new', 'gantry guest rollback web new --yes',
     'gantry guest snapshot-delete web new --yes'),
    ('gantry guest snapshot box new', 'gantry guest rollback box new --yes',
     'gantry guest snapshot-delete box new --yes'),
    ('gantry guest disk-resize web sda +1M',),
    ('gantry guest clone web twin', 'gantry guest rm twin --confirm twin'),
    ('gantry guest create vm new --disk 4M', 'gantry guest rm new --confirm new'),
    ('gantry backup run web --storage local',),
    (f'qm set {VM} --memory 30N',),
    (f'pct set {CONTAINER} --memory 30N',),
    (f'qm snapshot {VM} new', f'qm delsnapshot {VM} new'),
    (f'pvesh create {LXC}/status/start', f'pvesh create {LXC}/status/stop'),
]

RIGHT = b'\x1b[C'

# A view, the keys that lead to it from the one before, and what it shows once it has its data.
VIEWS = [
    ('Home', b'', rb'available'),
    ('Guests', b'2', rb'Lately'),
    ('Storages', b'4', rb'ext4'),
    ('Volumes', b'\t', rb'-disk-\d'),
    ('Timeline', b'7', rb'root'),
    ('Tasks', b'6', rb'done in'),
    ('Problems', b'8', rb'no backup job'),
    ('Backup jobs', b'b', rb'No backup job yet'),
    ('Backups', b'\t', rb'good'),
    ('the search', b':%d' % VM, rb'vm/%d' % VM),
    ("a VM's Now", b'\r', rb'Lately'),
    ("a VM's Settings", RIGHT, rb'sda'),
    ("a VM's Timeline", 3 * RIGHT, rb'snapshot'),
    ("a VM's Snapshots", 2 * RIGHT, rb'\bs\d'),
    ("a VM's Backups", RIGHT, rb'good'),
]
