#!/usr/bin/env python3
"""import_zfs.py - guests come from the ZFS of a Proxmox VE host into a node of the lab.

The machine of vmlab is laid out as that host, so `vmlab image` comes first. The node runs the programs in $BUILD."""
import os
import pathlib
import shlex
import subprocess
import sys

HERE = os.path.dirname(os.path.realpath(__file__))
sys.path.insert(0, f"{HERE}/../e2e")
import lib  # noqa: E402
import other_host  # noqa: E402
from lib import check, holds, same, succeeds  # noqa: E402
from other_host import MIB, begin, content, disk_of, finish, last_log, run  # noqa: E402

PLACE = os.path.join(os.environ.get("VMLAB", "/var/tmp/gantry-vmlab"), os.environ.get("VMLAB_SUITE", "trixie"))
# Without systemd, which takes minutes to start there.
INIT = 'init=/bin/sh -- -c "export PATH=/usr/sbin:/usr/bin; mount -t cgroup2 none /sys/fs/cgroup; ' \
       '/lib/systemd/systemd-udevd -d; ip link set eth0 up; ip addr add 10.0.2.15/24 dev eth0; ' \
       'mkdir -p /run/sshd /run/lock; /usr/sbin/sshd; while sleep 1000; do :; done"'
ROOT = "/tank/subvol-102-disk-0"
# A template, a linked clone of it, and an unprivileged container with the options that Proxmox gives its dataset.
LAY_OUT = f"""modprobe zfs; zpool create -f -O compression=on tank /dev/vdd
zfs create -s -V 16M tank/base-100-disk-0; udevadm settle
dd if=/dev/urandom of=/dev/zvol/tank/base-100-disk-0 bs=1M count=4 seek=2 conv=fsync status=none
zfs snapshot tank/base-100-disk-0@__base__; zfs clone tank/base-100-disk-0@__base__ tank/vm-101-disk-0
zfs create -o refquota=64M -o acltype=posixacl -o xattr=sa -o snapdir=visible {ROOT[1:]}
cd {ROOT}; mkdir bin dev etc proc sbin; cp /bin/busybox bin; ln -s ../bin/busybox sbin/init; : >etc/inittab
echo one >etc/motd; echo old >etc/gone; head -c 3M /dev/urandom >etc/big
chown -h 100000:100000 . * */*; chown 100033:100044 etc/motd; zfs snapshot {ROOT[1:]}@one
echo root:100000:65536 | tee /etc/subuid >/etc/subgid; mkdir -p /var/lib/lxc/102; chmod 711 /var/lib/lxc
cat >/var/lib/lxc/102/config <<END
lxc.rootfs.path = dir:{ROOT}
lxc.idmap = u 0 100000 65536
lxc.idmap = g 0 100000 65536
lxc.apparmor.profile = unconfined
lxc.signal.halt = SIGUSR2
lxc.net.0.type = empty
END
lxc-start -n 102 -o /var/log/lxc-102.log </dev/null >/dev/null 2>&1; udevadm settle"""


def vmlab(*words, **options):
    return subprocess.run([f"{HERE}/vmlab", *words], check=True, text=True, stdout=subprocess.PIPE,
                          **({"input": ""} | options)).stdout.strip()


class Machine:
    """What other_host.py needs of a lab."""

    def run(self, *words, node, **options):
        return vmlab("run", shlex.join(map(str, words)), **options)

    def sh(self, script, *words, node):
        return self.run("sh", "-c", script, "sh", *words, node=node)


def connect(lab):
    """The machine's port is not in the lab's network: a socket in the workstation's home leads to it."""
    home = pathlib.Path(lib.LAB_DIRECTORY, "ws/home")
    door = subprocess.Popen(["socat", f"UNIX-LISTEN:{home}/pve1,fork",
                             f"TCP:127.0.0.1:{os.environ.get('VMLAB_PORT', 22013)}"])
    lab.closing.callback(door.terminate)
    wire = other_host.Wire(lab, "pve1", "pve1", socket=home / "pve1")
    config = home / ".ssh/config"
    config.write_text(f"Host pve1\nIdentityFile {PLACE}/key\nConnectTimeout 120\n" + config.read_text())
    return wire


def vm(lab, rpc, host, wire):
    host.put("/etc/pve/qemu-server/101.conf",
             "name: web\nmemory: 64\nscsi0: z:base-100-disk-0/vm-101-disk-0,size=16M\n")
    host.serve(101, "-f", "raw", "/dev/zvol/tank/vm-101-disk-0")
    wire.hold_after(3 * MIB)
    running = begin(lab, "root@pve1 web --yes --shutdown")
    wire.await_held(running)
    host.write(101, "write -P 1 0 4k", "write -z 2M 512k")
    wire.cut()
    ended = finish(running)
    succeeds("a running linked clone is imported from a zvol, over a cut connection", ended)
    holds("the plan has ZFS's count of its data", "Copies about 4.", " ".join(ended.stdout.split()))
    same("it has its base's data and what it wrote meanwhile", host.sh("sha256sum </dev/zvol/tank/vm-101-disk-0"),
         content(lab, disk_of(rpc, "web")))
    holds("only that is sent after the shutdown", "scsi0: 256 KiB have changed", last_log(lab, rpc))


def container(lab, rpc, host, wire):
    host.put("/etc/pve/lxc/102.conf",
             "hostname: box\nostype: unmanaged\nunprivileged: 1\nrootfs: z:subvol-102-disk-0,size=64M\n")
    before = host.sh("zfs list -Ht all -o name")
    wire.hold_after(2 * MIB)
    running = begin(lab, "root@pve1 box --yes --shutdown --start")
    wire.await_held(running)
    host.sh(f"cd {ROOT}; echo two >etc/motd; rm etc/gone")
    wire.cut()
    succeeds("a running container is imported from a dataset, over a cut connection", finish(running))
    here = f"/proc/{lab.run('lxc-info', '-pHn', 'box')}/root/"
    look = 'set -e; cd "$1"; md5sum etc/* bin/*; stat -c %u:%g etc/motd'
    same("with its files and owners", host.sh(look, ROOT), lab.sh(look, here))
    check("and without the snapshots in .zfs", ".zfs" not in lab.run("ls", "-A", here))
    same("the pool has the datasets and snapshots that it had", before, host.sh("zfs list -Ht all -o name"))
    host.sh(f"zfs unmount {ROOT[1:]}; mkdir -p {ROOT}")
    holds("a dataset that is not mounted is not taken for an empty one", "zfs mount -a",
          " ".join(run(lab, "root@pve1 box --name other --plan").stderr.split()))


def test(lab):
    lab.closing.callback(vmlab, "down")
    vmlab("up", env=os.environ | {"VMLAB_BOOT": INIT})
    host = other_host.proxmox(Machine(), None, "zfspool: z\n\tpool tank\n\tsparse 1\n")
    host.sh(LAY_OUT)
    rpc, wire = lab.rpc(), connect(lab)
    for part in (vm, container):
        part(lab, rpc, host, wire)


lib.run(test)
