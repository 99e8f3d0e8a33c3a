"""Backups of a disk of 4 GiB beside borg, which reads the same raw image; and the way back beside zstd."""
import json
import random
import time
from pathlib import Path

from place import say
from process import median
from replicated import Cluster
from table import Row

HOME = '/srv/shared/bench'
IMAGE = f'{HOME}/disk.raw'
PLACES, PIECE = 192, 220 << 10  # of what changes: 1% of the disk
# Programs and libraries, bytes that can't be packed, and zeros.
FILL = f'{{ tar -c /usr/lib /usr/share /usr/bin 2>/dev/null | head -c 2304M; head -c 512M /dev/urandom; }} >{IMAGE}; truncate -s 4G {IMAGE}'
DOMAIN = f"""<domain type='qemu'><name>big</name><memory unit='MiB'>64</memory><os><type>hvm</type></os><devices>
    <disk type='file'><driver type='raw'/><source file='{IMAGE}'/><target dev='vda'/></disk></devices></domain>"""
WAYS = {'ours': 'gantry -H local backup run big --storage bench',
        'small': 'gantry -H local backup run big --storage small --chunk-size 1M',
        'borg': f'borg create -C zstd,1 --chunker-params fixed,4194304 {HOME}/borg::{{now}} {IMAGE}'}
# Beside a command: the most memory that a task's process has had, in KiB.
PEAK = 'while [ -d /proc/$! ]; do grep -hs VmHWM /proc/$(pgrep -xn gantryd-task)/status || :; sleep 0.5; done; wait $!'


def shell(cluster, script, **options):
    return cluster.lab('run', 'node1', 'env', 'RESTIC_PASSWORD=bench', 'bash', '-ec', script, **options)


def busy(cluster):
    """Seconds of the processors in the whole lab: ours works in several processes, QEMU among them."""
    group = f"gantry-lab-{cluster.environment['LAB']}"
    for usage in Path('/sys/fs/cgroup').glob(f'*/{group}/cpuacct.usage'):
        return int(usage.read_text(encoding='ascii')) / 1e9
    return int(Path('/sys/fs/cgroup', group, 'cpu.stat').read_text(encoding='ascii').split()[1]) / 1e6


def timed(cluster, script, cached='/dev/null'):
    """Seconds by the clock, and of the processors. Each finds that file in the page cache, whoever came before."""
    shell(cluster, f'sync; cat {cached} >/dev/null')
    begun, before = time.monotonic(), busy(cluster)
    shell(cluster, script)
    took = time.monotonic() - begun, busy(cluster) - before
    say(f'{took[0]:.1f} s, {took[1]:.1f} s of processors: {script}')
    return took


def change(cluster, night):
    """Through QEMU, as the guest would."""
    chance = random.Random(17 + night)
    writes = [f'qemu-io -d virtio-disk0/virtio-backend "write -P {chance.randrange(1, 256)} {chance.randrange(2800 << 8) << 12} {PIECE}"'
              for _ in range(PLACES)]
    said = shell(cluster, 'xargs -0 virsh -q', input=';'.join(f"qemu-monitor-command big --hmp '{write}'" for write in writes))
    if 'rror' in said:
        raise RuntimeError(said)


def later_backups(cluster, nights):
    """For each way, the medians of timed()."""
    runs = {name: [] for name in WAYS}
    for night in range(nights):
        change(cluster, night)
        for name, way in WAYS.items():
            runs[name].append(timed(cluster, way, IMAGE))
    return {name: [median(column) for column in zip(*times)] for name, times in runs.items()}


def peak(cluster, guest, storage='local'):
    said = shell(cluster, f'gantry -H local backup run {guest} --storage {storage} >/dev/null & {PEAK}')
    return max(int(line.split()[1]) for line in said.splitlines()) / 1024


def backups(place):
    """a paused VM whose disk is the image"""
    with Cluster(place, 1) as cluster:
        shell(cluster, f'mkdir {HOME} {HOME}-small; {FILL}; borg init -e none {HOME}/borg; '
              f'gantry -H local storage add small dir --path {HOME}-small; '
              f'gantry -H local storage add bench dir --path {HOME}; virsh -q define /dev/stdin; virsh -q start --paused big; '
              'until gantry -H local guest ls | grep -q paused; do sleep 0.2; done', input=DOMAIN)
        first = {name: timed(cluster, way, IMAGE) for name, way in WAYS.items()}
        second = later_backups(cluster, min(place.rounds, 3))
        last = max(one['id'] for one in json.loads(shell(cluster, 'gantry -H local api backup.list'))['backups']
                   if one['storage'] == 'bench')
        shell(cluster, f'zstd -q -1 {IMAGE}')
        back = timed(cluster, f'gantry -H local backup restore {last} --storage bench --to bench', IMAGE)
        unpacked = timed(cluster, f'zstd -qd {IMAGE}.zst -o {HOME}/back.raw && sync {HOME}/back.raw', IMAGE)
        shell(cluster, f'qemu-img compare -q {HOME}/back.raw {HOME}/images/*.qcow2')
        return [Row('second, after 1% has changed, processors', 's', second['ours'][1], None, 'borg', second['borg'][1], ratio=0.4),
                Row('the same by the clock', 's', second['ours'][0], None, 'borg', second['borg'][0], ratio=0.25),
                Row('in chunks of 1 MiB: first, processors', 's', first['small'][1], None, 'chunks of 4 MiB', first['ours'][1]),
                Row('  second, processors', 's', second['small'][1], None, 'borg', second['borg'][1], ratio=0.4),
                Row('  second, by the clock', 's', second['small'][0], None, 'borg', second['borg'][0], ratio=0.25),
                Row('restore', 's', back[0], None, 'zstd -d', unpacked[0], ratio=1),
                Row('memory of a first backup, at the most', 'MiB', peak(cluster, 'big'), 128)]


GROUPS = {'backups': backups}
