"""Every list and common change, at a usual size and at ten times that in each direction.

The tables are in sweep_acts.py. SWEEP_ACTS (a regular expression) and SWEEP_DIRECTIONS (a,b) choose a part.
"""
import dataclasses
import json
import os
import time

from backup_kinds import Node
from backups import busy
from place import Place, say
from replicated import Cluster
from scale import COPIES, make_models, shell
from sweep_acts import Size
from table import Row

USUAL = Size()
FACTOR = 10
GROWTH_MAX = 1.5 * FACTOR  # nothing may grow faster than what it works on, but for noise
DIRECTIONS = ('disks', 'snapshots', 'backups', 'tasks', 'guests')  # the guests stay, so they come last

Figures = dict[str, float]


def measure(cluster: Cluster, direction: str, size: Size) -> Figures:
    begun = time.monotonic()
    figures = json.loads(cluster.lab('run', 'node1', 'python3', '-B', '/opt/gantry/src/tests/bench/sweep_node.py',
                                     json.dumps(dataclasses.asdict(size)), os.environ.get('SWEEP_ACTS', '')))
    say(f'{direction}: {time.monotonic() - begun:.0f} s')
    return figures


def make_row(what: str, usual: float, large: dict[str, Figures]) -> Row:
    """The figure is that of the direction in which it costs most."""
    worst = max(large, key=lambda direction: large[direction][what])
    ratios = ', '.join(f'{direction} {figures[what] / usual:.1f}' for direction, figures in large.items())
    return Row(f'{what}: {FACTOR * getattr(USUAL, worst)} {worst}', 'CPU ms', large[worst][what], None,
               f'{getattr(USUAL, worst)} {worst}', usual, ratio=GROWTH_MAX, note=ratios)


def sweep(place: Place) -> list[Row]:
    chosen = os.environ.get('SWEEP_DIRECTIONS', ','.join(DIRECTIONS)).split(',')
    large = {}
    with Node(place, 1) as cluster:
        make_models(cluster)
        shell(cluster, COPIES, 2, USUAL.guests - 1)
        usual = measure(cluster, 'usual', USUAL)

        for direction in filter(chosen.__contains__, DIRECTIONS):
            size = dataclasses.replace(USUAL, **{direction: FACTOR * getattr(USUAL, direction)})
            shell(cluster, COPIES, USUAL.guests, size.guests - 1)
            large[direction] = measure(cluster, direction, size)
        say(f'the lab used {busy(cluster):.0f} CPU seconds')

    rows = [make_row(what, figure, large) for what, figure in usual.items()]
    return sorted(rows, key=lambda row: row.theirs / row.ours)


GROUPS = {'sweep': sweep}
