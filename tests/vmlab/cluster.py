#!/usr/bin/env python3
"""cluster.py [--packages DIRECTORY] [STAGE...] - two whole machines become a cluster with the previous release's
packages, and get a guest. Under it, `gantry install` upgrades them to this tree's packages, and they reboot.

`vmlab image` comes first; its packages are used unless others are named. The machines have what the packages need,
as an emulated one would unpack for hours. They, the workstation ($BUILD's gantry) and a package repository share a
bridge in a network namespace with no way out. Without stages all are run. Stages that are named leave the machines
up, for a further try: boot install guest upgrade rolling down. ceph.py and zfs_replica.py use such machines too.
"""
import argparse
import contextlib
import json
import os
import pathlib
import select
import shutil
import signal
import subprocess
import sys
import time
import uuid

HERE = os.path.dirname(os.path.realpath(__file__))
sys.path.insert(0, os.path.join(HERE, "../e2e"))
import bare  # noqa: E402
import lib  # noqa: E402
import releases  # noqa: E402
from lib import check, same  # noqa: E402

IMAGE = pathlib.Path(os.environ.get("VMLAB", "/var/tmp/gantry-vmlab"), os.environ.get("VMLAB_SUITE", "trixie"))
PLACE = IMAGE / pathlib.Path(sys.argv[0]).stem
SPACE = f"gantry-vmlab-{PLACE.name}"
NET = "192.0.2"
NODES = {"node1": f"{NET}.1", "node2": f"{NET}.2"}
PATIENCE = 3600
SPARE_DISKS = 0  # blank ones for each machine, from vdb on
MEMORY = 2048  # MiB
CPU = "qemu64"
PREINSTALLED = {}  # further packages by node, installed from outside, which is twenty times faster
# What these guests do not need costs minutes at each start. On a busy host, two processors mostly wait for each other.
KERNEL = "root=/dev/vda rw console=ttyS0 quiet net.ifnames=0 mitigations=off audit=0 random.trust_cpu=on " \
         "cryptomgr.notests no_timer_check init_on_alloc=0 norandmaps apparmor=0 modprobe.blacklist=iTCO_wdt,kvm_amd " \
         "systemd.default_timeout_start_sec=900 systemd.default_device_timeout_sec=900 systemd.service_watchdogs=0 " \
         "maxcpus=1 tsc=reliable " \
         + " ".join(f"systemd.mask={unit}" for unit in ("nfs-server.service", "nfs-client.target", "rpcbind.service",
                                                        "rpcbind.socket", "lvm2-monitor.service",
                                                        "ifupdown-pre.service", "systemd-timesyncd.service",
                                                        "getty.target", "smartmontools.service"))
PREINSTALL = """mount -t proc proc proc; mount -t tmpfs run run; cp /etc/resolv.conf etc/
printf '#!/bin/sh\\nexit 101\\n' | install /dev/stdin usr/sbin/policy-rc.d
chroot . env DEBIAN_FRONTEND=noninteractive LC_ALL=C apt-get -qq -y --no-install-recommends install "$@" 2>&1
rm usr/sbin/policy-rc.d
ln -sf /bin/true usr/bin/py3compile  # most of the time that Python's packages take to install
sed -i 's/^update_initramfs=.*/update_initramfs=no/' etc/initramfs-tools/update-initramfs.conf
mkdir -p etc/systemd/system-generators
for path in usr/lib/systemd/system-generators/*; do  # each reload of systemd runs them all
    case $path in
    *-fstab-generator | *-debug-generator) ;;  # the second applies systemd.mask
    *) ln -sf /dev/null "etc/systemd/system-generators/${path##*/}" ;;
    esac
done"""
# The guest is a boot sector. At 0x600 it keeps a number that differs at each start, at 0x604 the seconds of the real
# time clock that it has seen.
COUNTER = bytes.fromhex(
    "31c0 8ed8"            # xor ax, ax; mov ds, ax
    "0f31 66a30006"        # rdtsc; mov [0x600], eax
    "6631c0 66a30406 fb"   # xor eax, eax; mov [0x604], eax; sti
    "f4 30c0 e670 e471"    # again: hlt; al = the clock's second
    "38d8 74f5 88c3"       # cmp al, bl; je again; mov bl, al
    "66ff060406 ebec"      # inc dword [0x604]; jmp again
).ljust(510, b"\0") + b"\x55\xaa"


def output(*words, **options):
    return subprocess.run(list(map(str, words)), check=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          text=True, **options).stdout.strip()


def inside(*words):
    return ["ip", "netns", "exec", SPACE, *map(str, words)]


def ask(node, command):
    """What it prints, or nothing while the machine does not answer."""
    return subprocess.run(inside("ssh", "-q", "-F", PLACE / "ssh_config", node, command), stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, text=True, check=False).stdout.strip()


def gantry(what, *words):
    """A command of the workstation's that the rest needs; what it prints."""
    began = time.monotonic()
    ended = subprocess.run(inside(f"{lib.BUILD}/tui/gantry", "-F", PLACE / "ssh_config", *words), text=True,
                           stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, timeout=2 * PATIENCE, check=False)
    if not check(what, ended.returncode == 0, ended.stdout):
        raise lib.Failed("the following steps need this one")
    lib.note(f"{time.monotonic() - began:.0f} s")
    return ended.stdout


def everywhere(command):
    return [ask(node, command) for node in NODES]


# ---- the machines ----

def make_update(version, directory):
    """A package whose upgrade asks for a reboot, as a kernel's does."""
    bare.pack(directory, "vmlab-update", version, postinst='#!/bin/sh\n[ -z "$2" ] || touch /run/reboot-required\n',
              work=PLACE)


def make_disk(node):
    """As an installer leaves it: a name, an address, keys of its own, and ifupdown."""
    disk, root = PLACE / f"{node}.raw", PLACE / "root"
    output("cp", "--sparse=always", IMAGE / "disk.raw", disk)
    root.mkdir(exist_ok=True)
    output("mount", "-o", "loop", disk, root)
    try:
        output("unshare", "--mount", "sh", "-ec", PREINSTALL, "sh", "ifupdown", "bridge-utils",
               *PREINSTALLED.get(node, ()), cwd=root)
        for old in [*root.glob("etc/ssh/ssh_host_*"), *root.glob("etc/apt/sources.list.d/*")]:
            old.unlink()
        output("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", root / "etc/ssh/ssh_host_ed25519_key")
        for path, text in {
            "etc/hostname": node,
            "etc/hosts": f"127.0.0.1 localhost\n127.0.1.1 {node}",
            "etc/machine-id": uuid.uuid4().hex,
            "etc/resolv.conf": "",
            "etc/network/interfaces": "auto lo\niface lo inet loopback\n\nauto eth0\niface eth0 inet static\n"
                                      f"\taddress {NODES[node]}/24\n\tgateway {NET}.254",
            "etc/apt/sources.list": f"deb [trusted=yes] http://{NET}.254:8000/ ./",
        }.items():
            (root / path).write_text(text + "\n")
        (root / "root/count.raw").write_bytes(COUNTER.ljust(1 << 20, b"\0"))
        output("dpkg", f"--root={root}", "--log=/dev/null", "-i", *PLACE.glob("vmlab-update_1_*.deb"))
        return f"{NODES[node]} {(root / 'etc/ssh/ssh_host_ed25519_key.pub').read_text()}"
    finally:
        # This writes everything out, even if a lab that started meanwhile has a copy of the mount.
        output("mount", "-o", "remount,ro", root)
        output("umount", root)


def power_on(node):
    number, spares = list(NODES).index(node) + 1, []
    for index in range(SPARE_DISKS):
        output("truncate", "-s", "8G", PLACE / f"{node}-{index}.raw")
        spares += ["-drive", f"file={PLACE}/{node}-{index}.raw,if=virtio,format=raw,cache=unsafe"]
    # One processor of two, for the reasons that vmlab gives.
    output(*inside("qemu-system-x86_64", "-name", node, "-uuid", uuid.UUID(int=number), "-machine", "q35",
                   "-cpu", CPU, "-accel", "tcg,tb-size=512", "-smp", "1,maxcpus=2", "-m", MEMORY, "-nodefaults",
                   "-no-user-config", "-pidfile", PLACE / f"{node}.pid",
                   "-display", "none", "-serial", f"file:{PLACE}/{node}.log", "-daemonize",
                   "-kernel", IMAGE / "vmlinuz", "-initrd", IMAGE / "initrd", "-append", KERNEL,
                   "-drive", f"file={PLACE}/{node}.raw,if=virtio,format=raw,cache=unsafe", "-device", "virtio-rng-pci",
                   "-netdev", f"tap,id=net,ifname={node},script=no,downscript=no",
                   "-device", f"virtio-net-pci,netdev=net,romfile=,mac=52:54:00:00:00:0{number}", *spares))


def power_off(node):
    with open(os.pidfd_open(int((PLACE / f"{node}.pid").read_text()))) as process:
        signal.pidfd_send_signal(process.fileno(), signal.SIGKILL)
        select.select([process], [], [])


def await_boot(node):
    lib.until(lambda: ask(node, "systemctl is-system-running --wait"), f"{node} has started", PATIENCE)


def boot(_):
    down(_)
    PLACE.mkdir()
    make_update("1", PLACE)
    make_update("2", PLACE / "mirror")
    bare.publish(PLACE / "mirror")
    (PLACE / "known_hosts").write_text("".join(map(make_disk, NODES)))
    (PLACE / "ssh_config").write_text(
        "".join(f"Host {node}\nHostName {address}\n" for node, address in NODES.items())
        + f"Host *\nUser root\nIdentityFile {IMAGE}/key\nUserKnownHostsFile {PLACE}/known_hosts\nBatchMode yes\n"
        "ConnectTimeout 120\nServerAliveInterval 30\n")
    output("ip", "netns", "add", SPACE)
    output(*inside("sh", "-ec", "ip link set lo up; ip link add br0 address 52:54:00:00:00:fe up type bridge; "
                   f"ip address add {NET}.254/24 dev br0"))
    with open(PLACE / "mirror.log", "w") as log:
        subprocess.run(inside("setsid", "-f", sys.executable, "-m", "http.server", "-d", PLACE / "mirror", 8000),
                       stdin=subprocess.DEVNULL, stdout=log, stderr=log, check=True)
    for node in NODES:
        output(*inside("ip", "tuntap", "add", node, "mode", "tap"))
        output(*inside("ip", "link", "set", node, "up", "master", "br0"))
        power_on(node)
    for node in NODES:
        await_boot(node)
    same("the machines have no Gantry and no bridge", ["bare"] * len(NODES),
         everywhere("command -v gantry gantryd || ls -d /sys/class/net/vmbr* 2>/dev/null || echo bare"))


def down(_):
    """Only the machines and the repository are in the namespace."""
    if os.path.exists(f"/run/netns/{SPACE}"):
        for pid in output("ip", "netns", "pids", SPACE).split():
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(pid), signal.SIGKILL)
        output("ip", "netns", "delete", SPACE)
    shutil.rmtree(PLACE, ignore_errors=True)


# ---- the stages ----

def packages(given):
    if given:
        return pathlib.Path(given)
    (PLACE / "debs").mkdir(exist_ok=True)
    output("tar", "-C", PLACE / "debs", "-xf", IMAGE / "packages.tar")
    return PLACE / "debs"


def check_nodes():
    same("the shipped units run on both", ["active"] * 6,
         " ".join(everywhere("systemctl is-active gantryd gantry-launcher corosync")).split())
    same("each has its address on the bridge", [f"{address}/24" for address in NODES.values()],
         everywhere("ip -4 -br address show vmbr0 | awk '{print $3}'"))
    same("corosync has a quorate cluster of two", ["2 Yes"] * 2,
         everywhere("corosync-quorumtool -s | awk '/^(Nodes|Quorate):/ {print $2}' | xargs"))


def join(given):
    gantry("one command makes them a cluster", "install", *NODES, "--packages", packages(given), "--yes")


def versions():
    return everywhere("dpkg-query -Wf '${Version}' gantry-agent")


def install(_):
    stock = IMAGE.parent / "stock" / IMAGE.name
    output(f"{HERE}/readme-image.sh", stock, IMAGE.name, "build", releases.COMMIT)
    join(stock / f"packages-{releases.COMMIT}")
    same(f"both have {releases.VERSION}", [releases.VERSION] * 2, versions())
    check_nodes()


def count():
    """Where the guest runs, the number of its start, the seconds that it has seen, and those of this machine."""
    for node in NODES:
        words = ask(node, "virsh qemu-monitor-command count --hmp 'xp /2wu 0x600' 2>/dev/null").split()
        if len(words) == 3:
            return node, int(words[1]), int(words[2]), time.monotonic()
    raise lib.Failed("the guest runs nowhere")


def counts_on(before):
    lib.until(lambda: count()[2] > before[2], "the guest counts", PATIENCE)
    now = count()
    same("the guest counts on, and has not started anew", before[1], now[1])
    return now


def guest(_):
    gantry("one more makes a guest", "-H", "node1", "vm", "create", "count", "--image", "/root/count.raw",
           "--memory", "32M", "--vga", "none", "--start")
    lib.until(lambda: count()[1], "the guest has started", PATIENCE)
    counts_on(count())
    lib.holds("it is on the bridge", "vmbr0", ask("node1", "virsh domiflist count"))


def upgrade(given):
    debs = packages(given)
    today = output("dpkg-deb", "-f", next(debs.glob("gantry-agent_*.deb")), "Version")
    agent = "systemctl show --property MainPID --value gantryd"
    before, agents = count(), everywhere(agent)
    everywhere("echo net.ipv4.ip_forward=0 >/etc/sysctl.d/50-own.conf; sysctl -q net.ipv4.ip_forward=1")

    gantry("the same command upgrades Gantry", "install", *NODES, "--packages", debs, "--yes")
    same(f"both have {today}", [today] * 2, versions())
    check("and new agents", all(now not in ("", "0", then) for now, then in zip(everywhere(agent), agents)))
    same("forwarding that was turned on since the boot stays on", ["1"] * 2,
         everywhere("sysctl -n net.ipv4.ip_forward"))
    same("no unit has failed", ["running"] * 2, everywhere("systemctl is-system-running --wait"))
    check_nodes()
    counts_on(before)

    again = gantry("it is run again", "install", *NODES, "--packages", debs, "--json")
    same("nothing is left to do", [[], []], [machine["steps"] for machine in json.loads(again)["machines"]])


def rolling(_):
    boot_id = "cat /proc/sys/kernel/random/boot_id"
    before, boots = count(), everywhere(boot_id)
    gantry("all nodes are upgraded", "-H", "node1", "node", "upgrade", "--all", "--with-disks", "--yes")
    same("both have the update", ["2"] * 2, everywhere("dpkg-query -Wf '${Version}' vmlab-update"))
    check("both have rebooted", all(now not in ("", then) for now, then in zip(everywhere(boot_id), boots)))
    check_nodes()
    now = counts_on(before)
    same("it is back on its node", before[0], now[0])
    passed = now[3] - before[3]
    missed = passed - (now[2] - before[2])
    lib.note(f"it has missed {missed:.0f} of {passed:.0f} seconds")
    check("it has counted all the while", missed < passed / 10)


def main(usage, *functions):
    stages = {stage.__name__: stage for stage in (boot, *functions, down)}
    parser = argparse.ArgumentParser(usage=usage)
    parser.add_argument("--packages")
    parser.add_argument("stages", nargs="*", type=lambda name: stages.get(name) or parser.error(f"no stage {name}"))
    arguments = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        for stage in arguments.stages or stages.values():
            stage(arguments.packages)
    except (lib.Failed, subprocess.SubprocessError) as error:
        check("the test came to its end", False, error)
    finally:
        if not arguments.stages:
            down(None)
    return 1 if lib.Results.failed else 0


if __name__ == "__main__":
    sys.exit(main(__doc__, install, guest, upgrade, rolling))
