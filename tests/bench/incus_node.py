"""incus_node.py PACKAGES TEMPLATE ROUNDS MANY - measures Gantry and Incus for incus.py, in a lab's node. Prints JSON.

Each has a btrfs of its own on the node's disk. Their containers are unprivileged, have a NIC on vmbr0 and no size
limit, and come from the same archive, which both have unpacked in a round that does not count. A step is timed from
the start of its command to its end, once the node has come to rest. The node has no route out of the lab."""
import json
import os
import re
import shlex
import subprocess
import sys
import time
from collections import defaultdict
from dataclasses import dataclass, field
from pathlib import Path

WORK = Path('/srv/local/incus-bench')
EXECS = 5         # in each round
REST = 0.2        # seconds in which the node uses less than BUSY of a processor
BUSY = 0.1
PATIENCE = 120    # seconds

PREPARE = r'''
cp -a "$1"/usr/bin "$1"/usr/lib "$1"/usr/libexec /usr/
ldconfig
for file in /etc/subuid /etc/subgid; do echo root:1000000:1000000000 >>$file; done

mkdir -p "$3"
cd "$3"
for side in gantry incus; do
    truncate -s 6G $side.img
    mkfs.btrfs -q $side.img >/dev/null
    mount -m -o loop,noatime $side.img /srv/$side
done

# A hundred systemds that boot at once would measure systemd.
mkdir -p sleeper/usr/sbin
printf '#!/bin/sh\nexec sleep infinity\n' >sleeper/usr/sbin/init
chmod 755 sleeper/usr/sbin/init
zstd -q -d -o debian.tar "$2"
cp debian.tar sleeper.tar
tar -rf sleeper.tar -C sleeper ./usr/sbin/init

printf 'architecture: %s\ncreation_date: 1\n' "$(uname -m)" >metadata.yaml
tar -cf metadata.tar metadata.yaml

# Incus keeps its database on the same disk as Gantry.
mkdir state
mount -m --bind state /var/lib/incus
'''
CONFIGURE = r'''
cd "$1"
gantry storage add b btrfs --path /srv/gantry
/usr/libexec/incus/incusd waitready --timeout 120
incus config set images.auto_update_interval=0
incus storage create b btrfs source=/srv/incus
incus profile device add default root disk path=/ pool=b
incus profile device add default eth0 nic nictype=bridged parent=vmbr0
for image in debian sleeper; do incus -q image import metadata.tar $image.tar --alias $image; done
sync
'''


@dataclass
class Side:
    """Its commands by step, and what was measured. {0} is a container, {1} an image or a second container."""
    commands: dict[str, str]
    daemons: str  # matches their command lines
    monitors: str
    elapsed: dict[str, list[float]] = field(default_factory=lambda: defaultdict(list))
    cpu: dict[str, list[float]] = field(default_factory=lambda: defaultdict(list))

    def start(self, step: str, *names: str) -> subprocess.Popen:
        return subprocess.Popen(shlex.split(self.commands[step].format(*names)), stdin=subprocess.DEVNULL,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def run(self, step: str, *names: str) -> None:
        finish(self.start(step, *names))

    def time(self, row: str, step: str, *commands: tuple[str, ...]) -> None:
        """The commands run at the same time."""
        await_rest()
        cpu, begin = node_cpu(), time.monotonic()
        for process in [self.start(step, *names) for names in commands]:
            finish(process)
        self.elapsed[row].append(time.monotonic() - begin)
        self.cpu[row].append(node_cpu() - cpu)


CREATE = f'gantry guest create ct {{0}} --template {WORK}/{{1}}.tar --storage b --bridge vmbr0'
GANTRY = Side({'create': CREATE, 'launch': f'{CREATE} --start',
               'booted': 'gantry guest exec {0} -- systemctl is-system-running --wait',
               'exec': 'gantry guest exec {0} -- true', 'snapshot': 'gantry guest snapshot {0} before',
               'stop': 'gantry guest stop {0} --yes', 'rollback': 'gantry guest rollback {0} before --yes',
               'clone': 'gantry guest clone {0} {1}', 'delete': 'gantry guest delete {0} --confirm {0} --all-disks'},
              r'\S*gantry(d|-keeper|-pvefs)\b', r'\[lxc monitor\] /var/lib/lxc ')
INCUS = Side({'create': 'incus -q create {1} {0}', 'launch': 'incus -q launch {1} {0}',
              'booted': 'incus exec {0} -- systemctl is-system-running --wait',
              'exec': 'incus exec {0} -- true', 'snapshot': 'incus snapshot create {0} before',
              'stop': 'incus stop --force {0}', 'rollback': 'incus snapshot restore {0} before',
              'clone': 'incus copy --instance-only {0} {1}', 'delete': 'incus delete {0}'},
             r'\S*incusd\b', r'\[lxc monitor\] /var/lib/incus/')
SIDES = {'gantry': GANTRY, 'incus': INCUS}


def finish(process: subprocess.Popen) -> None:
    output = process.communicate()[0]
    if process.returncode:
        sys.exit(f'{shlex.join(process.args)}: {output}')


def shell(script: str, *words: object) -> None:
    finish(subprocess.Popen(['sh', '-ec', script, 'sh', *map(str, words)], stdin=subprocess.DEVNULL,
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))


def node_cpu() -> float:
    """Seconds that all of the node's processes have used."""
    usage = Path('/sys/fs/cgroup/cpuacct/cpuacct.usage')
    if usage.exists():
        return int(usage.read_text()) / 1e9
    return int(Path('/sys/fs/cgroup/cpu.stat').read_text().split()[1]) / 1e6


def await_rest() -> None:
    """So that neither pays for what the step before has left to do."""
    for directory in ('/srv/gantry', '/srv/incus', '/srv/local'):
        subprocess.run(['sync', '-f', directory], check=True)

    for _ in range(int(10 / REST)):
        before = node_cpu()
        time.sleep(REST)
        if node_cpu() - before < BUSY * REST:
            return


def await_boot(side: Side, name: str) -> None:
    end = time.monotonic() + PATIENCE
    while (state := side.start('booted', name).communicate()[0].strip()) not in ('running', 'degraded'):
        if time.monotonic() > end:
            sys.exit(f'{name} does not boot: {state}')
        time.sleep(0.1)


def memory(pattern: str) -> int:
    """The proportional set size of the processes whose command line begins so, in bytes."""
    total = 0
    for process in Path('/proc').glob('[0-9]*'):
        try:
            if re.match(pattern, (process / 'cmdline').read_text(errors='replace').replace('\0', ' ')):
                total += int(re.search(r'^Pss: +(\d+)', (process / 'smaps_rollup').read_text(), re.M)[1]) * 1024
        except (FileNotFoundError, ProcessLookupError):
            continue
    return total


def live_once(side: Side) -> None:
    side.time('create', 'create', ('new', 'debian'))
    side.run('delete', 'new')

    side.time('launch', 'launch', ('box', 'debian'))
    await_boot(side, 'box')
    for step in ['exec'] * EXECS + ['snapshot', 'stop', 'rollback']:
        side.time(step, step, ('box',))

    side.time('clone', 'clone', ('box', 'twin'))
    side.time('delete', 'delete', ('twin',))
    side.run('delete', 'box')


def warm_up(side: Side) -> None:
    for image in ('debian', 'sleeper'):
        side.run('create', 'first', image)
        side.run('delete', 'first')


def launch_many(side: Side, count: int) -> dict[str, int]:
    names = [f'many{number}' for number in range(count)]
    side.time('many', 'launch', *((name, 'sleeper') for name in names))

    await_rest()
    used = {'daemons': memory(side.daemons), 'monitors': memory(side.monitors)}

    # The last side's containers end with the lab.
    if side is GANTRY:
        for process in [side.start('stop', name) for name in names]:
            finish(process)
    return used


def start_incus(packages: str, template: str) -> None:
    shell(PREPARE, packages, template, WORK)
    with open('/var/log/incusd.log', 'w', encoding='utf-8') as log:
        subprocess.Popen(['/usr/libexec/incus/incusd'], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                         env={**os.environ, 'INCUS_SKIP_INSTANCE_TYPES': 'true'}, start_new_session=True)
    shell(CONFIGURE, WORK)


def main() -> None:
    packages, template, rounds, many = sys.argv[1:]
    start_incus(packages, template)
    for side in SIDES.values():
        warm_up(side)

    for _ in range(int(rounds)):
        for side in SIDES.values():
            live_once(side)

    figures = {name: {**launch_many(side, int(many)), 'elapsed': side.elapsed, 'cpu': side.cpu}
               for name, side in SIDES.items()}
    print(json.dumps({**figures, 'version': subprocess.check_output(['incus', '--version'], text=True).strip()}))


if __name__ == '__main__':
    main()
