"""The life of a Debian container on btrfs, beside Incus in the same node, in turns. incus_node.py does the work."""
import json
import os
import subprocess
from functools import partial
from pathlib import Path

from place import HERE, LAB, Place, say
from process import median
from table import Row

TIME = 0.5     # of Incus's
MEMORY = 0.33
ROUNDS = 5     # at the most
MANY = int(os.environ.get('INCUS_MANY', 100))
MIB = 1 << 20
STEPS = {'create': 'create a Debian container on btrfs', 'launch': 'create and start one',
         'exec': 'run a command in it', 'snapshot': 'snapshot it while it runs', 'stop': 'stop it at once',
         'rollback': 'roll it back', 'clone': 'clone it', 'delete': 'delete the clone',
         'many': f'create and start {MANY} at once'}
NOTES = {'many': 'their init only sleeps'}


def run(environment: dict[str, str], *command: object, **options: str) -> str:
    return subprocess.run(list(map(str, command)), check=True, text=True, env=environment, stdout=subprocess.PIPE,
                          **options).stdout.strip()


def measure(place: Place) -> dict:
    """In a node of its own that is in no cluster, since Incus is in none."""
    # Debian and Incus stay in the lab's usual cache: the benchmark's own is new at each run.
    environment = {**os.environ, 'LAB': f'b{os.getpid()}-incus'}
    del environment['XDG_CACHE_HOME']
    lab = partial(run, environment, LAB)
    packages, debian = (Path('/srv/lab', Path(run(environment, recipe)).name)
                        for recipe in (HERE / 'incus-packages', LAB.parent / 'debian-guest'))

    try:
        say(lab('up', '--apart', 1))
        return json.loads(lab('run', 'node1', '/usr/bin/python3', '-B', '/opt/gantry/src/tests/bench/incus_node.py',
                              packages, debian / 'debian.tar.zst', min(place.rounds, ROUNDS), MANY))
    finally:
        lab('down')


def incus(place: Place) -> list[Row]:
    figures = measure(place)
    ours, theirs, peer = figures['gantry'], figures['incus'], f'Incus {figures["version"]}'

    rows = []
    for step, what in STEPS.items():
        rows.append(Row(what, 's', median(ours['elapsed'][step]), None, peer, median(theirs['elapsed'][step]),
                        ratio=TIME, note=NOTES.get(step, '')))
        rows.append(Row('  processor time of the node', 's', median(ours['cpu'][step]), None, peer,
                        median(theirs['cpu'][step])))

    rows.append(Row(f'memory of the daemons with {MANY} running containers', 'MiB', ours['daemons'] / MIB, None, peer,
                    theirs['daemons'] / MIB, ratio=MEMORY, note='proportional set size, without libvirt'))
    rows.append(Row("  with the containers' monitors", 'MiB', (ours['daemons'] + ours['monitors']) / MIB, None, peer,
                    (theirs['daemons'] + theirs['monitors']) / MIB))
    return rows


GROUPS = {'incus': incus}
