"""The state that the sweep measures in: the VM web and the container box, on a node that has other guests.

One of each thing is made by Gantry, and the rest are copies of it. Everything here runs inside the node.
"""
import contextlib
import ctypes
import json
import re
import shutil
import sqlite3
import struct
import subprocess
import sys
import time
import zlib
from collections.abc import Callable, Iterator
from pathlib import Path

from sweep_acts import CONTAINER, VM, Size

sys.path.append(str(Path(__file__).resolve().parents[1] / 'lib'))

import datastore  # noqa: E402

BACKUPS = Path('/var/lib/libvirt/images/backup')
STATE = Path('/var/lib/gantry')
DAY = 86400
PATIENCE = 120  # seconds


def run(command: str, text: str = '') -> str:
    ended = subprocess.run(['sh', '-ec', command], input=text, capture_output=True, text=True, check=False)
    if ended.returncode:
        sys.exit(f'{command}: {ended.stderr}')
    return ended.stdout


def wait_for_count(command: str, count: int) -> None:
    """Until the command lists at least so many rows."""
    end = time.monotonic() + PATIENCE
    while run(command).count('\n') <= count:
        if time.monotonic() > end:
            sys.exit(f'{command} does not list {count} rows')
        time.sleep(0.2)


def make_guests(disks: int) -> None:
    run(f'gantry guest create vm web --number {VM} --disk 4M --memory 64M --storage local --tags both')
    for _ in range(1, disks):
        run('gantry guest disk-add web 4M')

    run(f'gantry guest clone pattern box --number {CONTAINER}; gantry guest set box --tags both')


def make_vm_snapshots(count: int) -> None:
    run('gantry guest snapshot web s0')
    definition = run('virsh dumpxml web')
    record = re.search(r'<gantry:snapshot .*</gantry:snapshot>', definition, re.DOTALL)[0]
    copies = [record.replace('name="s0"', f'name="s{i}" parent="s{i - 1}"') for i in range(1, count)]

    for image in re.findall(r"<source file='(.*)'", definition):
        run(f'for i in $(seq {count - 1}); do qemu-img snapshot -c gantry-s$i {image}; done')

    definition = definition.replace(record, record + ''.join(copies))
    run('virsh define /dev/stdin', definition.replace('current="s0"', f'current="s{count - 1}"'))


def make_container_snapshots(count: int) -> None:
    for i in range(count):
        run(f'gantry guest snapshot box s{i}')


def write_manifest(folder: Path, manifest: dict) -> None:
    text = json.dumps(manifest).encode()
    room = ctypes.create_string_buffer(len(text) + 1024)
    size = datastore.library.ZSTD_compress(room, len(room), text, len(text), 1)
    packed = room[:size]
    (folder / 'index.json.blob').write_bytes(datastore.ZSTD + struct.pack('<I', zlib.crc32(packed)) + packed)


def make_backups(count: int) -> None:
    """One for each day."""
    run('gantry backup run web box --storage local')
    for first in list(BACKUPS.glob('*/*/*Z')):
        manifest = json.loads(datastore.unwrap((first / 'index.json.blob').read_bytes()))
        for _ in range(1, count):
            manifest['backup-time'] -= DAY
            folder = first.with_name(time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime(manifest['backup-time'])))
            shutil.copytree(first, folder)
            write_manifest(folder, manifest)


def copy_last_row(database: sqlite3.Connection, table: str, count: int, make_id: Callable[[int], object]) -> list:
    """Fills the table up to that count. Returns the identifiers of the copies."""
    present, = database.execute(f'SELECT count(*) FROM {table}').fetchone()
    _, *rest = database.execute(f'SELECT * FROM {table} ORDER BY id DESC LIMIT 1').fetchone()
    ids = [make_id(i) for i in range(present, count)]
    database.executemany(f'INSERT INTO {table} VALUES (?{", ?" * len(rest)})', [(each, *rest) for each in ids])
    return ids


def restart_agent() -> None:
    """The node's init starts it again."""
    run(f'''pid=$(pgrep -P 1 -x gantryd -o); kill $pid
        timeout {PATIENCE} sh -c "while kill -0 $pid || ! gantry guest why web; do sleep 0.2; done"''')


@contextlib.contextmanager
def past_tasks(count: int) -> Iterator[None]:
    """Their identifiers sort before those of all real ones."""
    database = sqlite3.connect(STATE / 'local.db', timeout=PATIENCE)
    day = time.strftime('%Y%m%d', time.gmtime(time.time() - DAY))
    with database:
        last, = database.execute('SELECT max(id) FROM task').fetchone()
        tasks = copy_last_row(database, 'task', count, lambda i: f'{day}T000000.{i:06}-node1')
        for table in ('audit', 'event'):
            copy_last_row(database, table, count, lambda i: -i - 1)
    for task in tasks:
        shutil.copytree(STATE / 'tasks' / last, STATE / 'tasks' / task)

    restart_agent()  # it reads the recent tasks only at its start
    wait_for_count(f'gantry task ls --all --limit {count}', count // 2)  # plans are not listed
    yield

    with database:
        database.executemany('DELETE FROM task WHERE id = ?', zip(tasks))
        for table in ('audit', 'event'):
            database.execute(f'DELETE FROM {table} WHERE id < 0')
    database.close()
    for task in tasks:
        shutil.rmtree(STATE / 'tasks' / task)


@contextlib.contextmanager
def state(size: Size) -> Iterator[None]:
    wait_for_count('gantry guest ls', size.guests)
    make_guests(size.disks)
    make_vm_snapshots(size.snapshots)
    make_container_snapshots(size.snapshots)
    wait_for_count('gantry guest snapshots web', size.snapshots)

    make_backups(size.backups)
    wait_for_count('gantry backup ls', 2 * size.backups)

    with past_tasks(size.tasks):
        yield

    for guest in ('web', 'box'):
        run(f'gantry guest delete {guest} --confirm {guest} --all-disks --unused')
    for kind in ('vm', 'ct'):
        shutil.rmtree(BACKUPS / kind)
