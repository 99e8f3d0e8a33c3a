"""kernel_pair.py - a cluster of two kernel labs, each with a device mapper and an iSCSI initiator of its own.

    kernel_pair.run(prepare, test)

prepare(lab) runs in each kernel before its agent starts. test(lab) runs in node1, and reaches node2 by SSH over a cable
between the two, which is a pair of sockets.
"""
import os
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import uuid

import kernel_lab
import lib

ADDRESSES = {"node1": "192.0.2.1", "node2": "192.0.2.2"}
CONFIG = """
cluster:
  start: [sh, -c, "pid=$(cat /run/corosync.pid); while kill $pid; do sleep 1; done; exec corosync"]
  stop: [sh, -c, "kill $(cat /run/corosync.pid)"]
  device_start: [sh, -c, "mkdir -p /run/corosync-qdevice && exec corosync-qdevice"]
  device_stop: [sh, -c, "kill $(cat /run/corosync-qdevice/corosync-qdevice.pid)"]
storages: [{name: local, path: /var/lib/libvirt/images}]
"""
NODE = """
ip link set vec0 address "02:00:00:00:00:0${1##*.}" up && ip address add "$1/24" dev vec0
echo "$2" | tr -d - >/etc/machine-id
echo "host_uuid = \\"$2\\"" >/etc/libvirt/libvirtd.conf
ip link add vmbr0 type bridge && ip link set vmbr0 up && modprobe tun
ln -sf "$3"/* /usr/local/bin
mount -t tmpfs -o mode=700 home /root && mkdir -p /root/.ssh /run/sshd
install -m 600 "$4" /root/.ssh/id_ed25519 && cp "$4.pub" /root/.ssh/id_ed25519.pub
cp "$4.pub" /root/.ssh/authorized_keys
echo "node1,node2,192.0.2.* $(cat "$4.pub")" >/root/.ssh/known_hosts
rm -rf /etc/corosync/* /etc/gantry /var/lib/gantry
"""
SSHD = '/usr/sbin/sshd -f /dev/null -h /root/.ssh/id_ed25519 -o MaxSessions=50 -o "SetEnv DM_DISABLE_UDEV=1"'
ENTER = """exec ssh -o ControlMaster=auto -o ControlPath=/run/to-node2 -o ControlPersist=yes node2 \\
    "$(bash -c 'printf "%q " "$@"' bash "$@")"
"""


def start_node(lab, prepare):
    with open("/etc/hosts", "w") as hosts:
        hosts.write("127.0.0.1 localhost\n" + "".join(f"{address} {name}\n" for name, address in ADDRESSES.items()))
    lab.run("sh", "-ec", NODE, "sh", ADDRESSES[socket.gethostname()], uuid.uuid4(), lab.programs,
            os.environ["KERNEL_LAB_KEY"])
    lab.start_libvirt()
    prepare(lab)
    lab.start_agent(CONFIG)
    lab.sh(SSHD)


def join(lab):
    os.makedirs(f"{lib.LAB_DIRECTORY}/node2")
    with open(f"{lib.LAB_DIRECTORY}/node2/enter", "w") as script:
        script.write(ENTER)
    lib.until(lambda: subprocess.run(["sh", script.name, "true"], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                                     stderr=subprocess.DEVNULL, check=False).returncode == 0, "node2 answers")
    lab.run("gantry", "-H", "node1", "cluster", "create", "lab")
    lab.run("gantry", "-H", "node1", "cluster", "join", "--yes", "node2")


def drain_after(kernel, end):
    """A kernel whose cable's queue is full spins in its network driver, and runs nothing else."""
    kernel.wait()
    end.setblocking(True)
    while True:
        end.recv(1)


def boot_both():
    with tempfile.TemporaryDirectory(dir="/var/tmp") as keys:
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", f"{keys}/key"], check=True)
        kernels = []
        for node, end in zip(ADDRESSES, socket.socketpair(type=socket.SOCK_DGRAM)):
            # boot uses descriptor 3 itself.
            link = os.dup2(end.fileno(), 20 + len(kernels))
            settings = dict(KERNEL_LAB_NODE=node, KERNEL_LAB_LINK=str(link), KERNEL_LAB_KEY=f"{keys}/key")
            kernels.append(subprocess.Popen([kernel_lab.BOOT, sys.executable, os.path.realpath(sys.argv[0])],
                                            pass_fds=[link], env={**os.environ, **settings}))
            threading.Thread(target=drain_after, args=(kernels[-1], end), daemon=True).start()
        try:
            return kernels[0].wait()
        finally:
            for kernel in kernels:
                kernel.terminate()
                kernel.wait()


def run(prepare, test):
    if "KERNEL_LAB" not in os.environ:
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
        sys.exit(boot_both())
    if socket.gethostname() == "node2":
        start_node(kernel_lab.KernelLab(), prepare)
        signal.pause()

    def in_node1(lab):
        start_node(lab, prepare)
        join(lab)
        test(lab)
    kernel_lab.run(in_node1)
