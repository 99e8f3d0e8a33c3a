"""What a node at rest writes to its disk, with the file system's own writes."""
import re
import subprocess
import time

from place import HERE, Place, say
from table import Row

DAY = 86400
MIB = 2**20
STATE = '/var/lib/gantry'
SETTLED = 40  # seconds after which the agent's start is over; the kernel writes a save back sooner


def save_period() -> int:
    """Seconds between the saves of the charts: the longest period of a regular writer."""
    header = (HERE.parents[1] / 'agent/history/history.h').read_text(encoding='utf-8')
    return int(re.findall(r'#define HISTORY_SAVE_EVERY (\d+)', header)[0])


def written(place: Place) -> int:
    """Bytes that have reached the node's block device: see Linux's Documentation/block/stat.rst."""
    fields = place.node('sh', '-c', f'cat /sys/dev/block/$(mountpoint -d {STATE})/stat').split()
    return int(fields[6]) * 512


def logged(place: Place) -> int:
    """Bytes in the logs, which a lab keeps outside that disk."""
    return int(place.node('du', '-sb', '/var/log').split()[0])


def whole_save(place: Place) -> int:
    """Bytes that the daily rewrite of the charts' file takes. The agent does it too when it has no journal."""
    place.node('sync', '-f', STATE)
    before = written(place)
    place.node('rm', f'{STATE}/history.journal')
    place.lab('fault', 'hup', 'node1', 'gantryd')
    place.node('timeout', '60', 'sh', '-c',
               f'until [ "$(find {STATE}/history -mmin -1)" ]; do sleep 0.1; done; sync -f {STATE}')
    return written(place) - before


def start_guests(place: Place) -> None:
    """Each pings the node now and then: figures that never change would compress to nothing."""
    address = place.lab('addr', 'node1').strip()
    for number in range(place.domains):
        place.lab('guest', 'node1', 'ct', f'idle{number}', '--wait')
        place.node('lxc-attach', '-n', f'idle{number}', '--', 'sh', '-c',
                   f'setsid ping -q -i 3 {address} </dev/null >/dev/null 2>&1 &', stdin=subprocess.DEVNULL)
    say(f'{place.domains} containers started')


def idle(place: Place) -> list[Row]:
    """A node with running containers that nobody uses"""
    place.down()  # with the guests of other groups
    place.is_up = False
    place.up()
    start_guests(place)

    # A new agent's first save comes after a whole period, with all guests in it.
    place.lab('fault', 'term', 'node1', 'gantryd')
    time.sleep(SETTLED)
    place.node('sync', '-f', STATE)

    period = save_period()
    disk, logs = written(place), logged(place)
    time.sleep(period)
    disk, logs = written(place) - disk, logged(place) - logs
    journal = int(place.node('stat', '-c', '%s', f'{STATE}/history.journal'))
    whole = whole_save(place)

    daily = DAY / period / MIB
    return [Row(f'idle node with {place.domains} running guests, writes', 'MiB/day',
                (disk + logs) * daily + whole / MIB, 50,
                note=f'from {period} s: the journal of the charts {journal * daily:.1f}, their file {whole / MIB:.1f}, '
                     f'logs {logs * daily:.1f}, all else {(disk - journal) * daily:.1f}')]


GROUPS = {'idle': idle}
