"""Runs of a replication beside btrfs send and receive of the same changes, and a failover from a replica."""
import json
import subprocess
import time

from backups import busy
from failover import until
from moves import trust
from place import LAB, say
from process import median
from replicated import Cluster
from table import Row

ROUNDS = 3
CHANGED = 256  # MiB, before each run
EVERY = 2      # s, of their runs
STEP = 0.1     # s, from one count of a guest to the next
QUIET = 15     # s, from the last change to the fault
BTRFS = 'mkdir -p /srv/btrfs && mount -o loop /srv/local/btrfs.img /srv/btrfs'
COUNT = f'(while :; do date +%s >>/data/counts; sync /data/counts; sleep {STEP}; done) >/dev/null 2>&1 &'
# What each is, and a command that succeeds once it runs.
GUESTS = {'db': ('VM', "pgrep -f '^[^ ]*qemu.*guest=db,'"),
          'box': ('container', 'lxc-info -sHn box 2>&1 | grep RUNNING')}


class Replicating(Cluster):
    def gantry(self, node, *words):
        return self.lab('run', node, 'gantry', '-H', 'local', *words)

    def sh(self, node, script):
        return self.lab('run', node, 'sh', '-c', script).strip()

    def succeeds(self, node, script):
        return subprocess.run([LAB, 'run', node, 'sh', '-c', script], check=False, env=self.environment,
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL).returncode == 0

    def furnish(self):
        self.lab('guest', 'node1', 'vm', 'db')
        for node in ('node1', 'node2'):
            self.sh(node, f'truncate -s 8G /srv/local/btrfs.img && mkfs.btrfs -q /srv/local/btrfs.img && {BTRFS}')
        self.gantry('node1', 'storage', 'add', 'fast', 'btrfs', '--path', '/srv/btrfs', '--nodes', 'node1,node2')
        until(lambda: self.succeeds('node2', 'gantry -H local storage ls | grep "fast .*node2 .*available"'),
              'the storage is there')
        self.gantry('node1', 'guest', 'create', 'ct', 'box', '--storage', 'fast',
                    '--template', self.lab('image').split()[-1] + '/rootfs.tar')
        self.gantry('node1', 'guest', 'start', 'db')
        until(lambda: self.succeeds('node1', 'gantry -H local guest exec db -- /bin/sync'), 'the VM is up')
        for name in ('db', 'box'):
            self.gantry('node1', 'replica', 'add', name, 'node2', '--every', '24h')

    def run(self, name):
        """Seconds and bytes of one."""
        task = json.loads(self.gantry('node1', '-o', 'json', 'api', 'replica.run', json.dumps({'guest': name})))
        ended = json.loads(self.gantry('node1', '-o', 'json', 'api', 'task.wait', json.dumps({'task': task['task']})))
        if ended['state'] != 'done':
            raise RuntimeError(f'the run failed: {ended["error"]}')
        run, = ended['result']['runs']
        return run['ms'] / 1000, run['bytes']


def idle(cluster):
    rows = []
    for name, what in (('db', 'a running VM on dir'), ('box', 'a container on btrfs')):
        times, sizes = zip(*[cluster.run(name) for _ in range(2 * ROUNDS)][1:])
        rows += [Row(f'{what}, nothing changed: a run', 's', median(times), 1),
                 Row(f'{what}, nothing changed: sent', 'KiB', median(sizes) / 1024, 1024)]
    return rows


def by_hand(cluster, number, way):
    """Seconds of a snapshot, its increment, and a sync of the target, as in a run."""
    send = (f'btrfs -q subvolume snapshot -r /srv/btrfs/peer /srv/btrfs/s{number} && '
            f'btrfs -q send {f"-p /srv/btrfs/s{number - 1}" if number else ""} /srv/btrfs/s{number}')
    receive = 'btrfs -q receive /srv/btrfs && btrfs -q filesystem sync /srv/btrfs'
    begun = time.monotonic()
    if way == 'ssh':
        cluster.sh('node1', f'{send} | ssh node2 "{receive}"')
    else:
        sender = cluster.start(1, 'sh', '-c', send, stdout=subprocess.PIPE)
        cluster.lab('run', 'node2', 'sh', '-c', receive, stdin=sender.stdout)
        sender.communicate()
    return time.monotonic() - begun


def changes(cluster):
    root = cluster.sh('node1', "sed -n 's,^lxc.rootfs.path *= *[a-z]*:*/,/,p' /var/lib/lxc/box/config")
    cluster.sh('node1', f'btrfs -q subvolume create /srv/btrfs/peer; head -c {CHANGED}M /dev/urandom >/srv/local/noise')
    trust(cluster)
    by_hand(cluster, 0, 'pipe')
    times = {'ours': [], 'pipe': [], 'ssh': []}
    work = {way: [] for way in times}
    for number, way in enumerate(ROUNDS * list(times)):
        cluster.sh('node1', f'cp /srv/local/noise {root if way == "ours" else "/srv/btrfs/peer"}/{number}; sync')
        sent = len(times['pipe']) + len(times['ssh'])
        before = busy(cluster)
        times[way].append(cluster.run('box')[0] if way == 'ours' else by_hand(cluster, sent + 1, way))
        work[way].append(busy(cluster) - before)
    say(str({way: [round(one, 2) for one in each] for way, each in times.items()}))
    what = f'{CHANGED} MiB changed on btrfs: a run'
    return [Row(what, 's', median(times['ours']), None, 'btrfs send | receive', median(times['pipe']), ratio=1.2,
                note='ours encrypted, theirs by a pipe'),
            Row(what, 's', median(times['ours']), None, 'the same by ssh', median(times['ssh']), ratio=1.2),
            Row('the same, processors', 's', median(work['ours']), None, 'btrfs send | receive', median(work['pipe']))]


def failover(cluster):
    def counts(node, name):
        return cluster.gantry(node, 'guest', 'exec', name, '--', '/bin/cat', '/data/counts').split()
    cluster.gantry('node1', 'guest', 'start', 'box')
    for name in GUESTS:
        cluster.gantry('node1', 'replica', 'set', name, '--every', EVERY)
        cluster.gantry('node1', 'ha', 'add', name)
        cluster.gantry('node1', 'guest', 'exec', name, '--', '/bin/sh', '-c', f'mkdir -p /data; {COUNT}')
    time.sleep(QUIET)
    waits = {name: cluster.start(2, 'sh', '-c', f'until {runs} >/dev/null 2>&1; do sleep 0.05; done')
             for name, (_, runs) in GUESTS.items()}
    ahead = {name: int(counts('node1', name)[-1]) - time.monotonic() for name in GUESTS}
    begun, took, rows = time.monotonic(), {}, []
    cluster.lab('fault', 'off', 'node1')

    def all_run():
        for name, wait in waits.items():
            if wait.poll() is not None:
                took.setdefault(name, time.monotonic() - begun)
        return len(took) == len(waits)
    until(all_run, 'the guests run on their replicas')
    for name, (what, _) in GUESTS.items():
        until(lambda n=name: cluster.succeeds('node2', f'gantry -H local guest exec {n} -- /bin/true'), 'it is up')
        lost = ahead[name] + begun - int(counts('node2', name)[-1])
        rows += [Row(f'node dead: until its {what} runs on the replica', 's', took[name], 8),
                 Row(f'work of the {what} that is lost, with a run every {EVERY} s', 's', max(lost, 0), EVERY + 2,
                     note='by its clock, in whole seconds')]
    return rows


def replication(place):
    """runs, and a failover from a replica"""
    with Replicating(place, 3, 'replica') as cluster:
        cluster.furnish()
        return idle(cluster) + changes(cluster) + failover(cluster)


GROUPS = {'replication': replication}
