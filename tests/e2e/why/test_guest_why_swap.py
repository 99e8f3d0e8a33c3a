#!/usr/bin/env python3
# plain: AddressSanitizer is too slow in an emulator
# long: the whole test is emulated
"""test_guest_why_swap.py - a node that swaps, and the waits of a container with cgroup v2, under the kernel of Debian's
servers."""
import os
import subprocess
import tempfile

import delays
import kernel_lab
import lib

# Holds that many bytes, and keeps touching them.
TOUCH = """
import sys
memory = bytearray(int(sys.argv[1]))
while True:
    memory[::4096] = bytes(len(memory) // 4096)
"""


def start_in_box(lab, *command):
    """With the node's files, but in the container's cgroup."""
    script = 'echo $$ >"/sys/fs/cgroup$(sed "s/^0:://" /proc/$(lxc-info -n box -pH)/cgroup)/cgroup.procs" && exec "$@"'
    process = subprocess.Popen(["sh", "-c", script, "sh", *command])
    lab.closing.callback(process.kill)
    return process


def available():
    with open("/proc/meminfo") as file:
        return next(int(line.split()[1]) << 10 for line in file if line.startswith("MemAvailable"))


def test(lab):
    lab.sh("ip link add vmbr0 up type bridge")
    lab.sh("modprobe -a virtio_pci virtio_blk && mkswap -q /dev/vda && swapon /dev/vda")
    template = lab.prepare_containers()
    rpc = lab.start_agent("storages: [{name: local, path: /var/lib/libvirt/images}]")
    lib.done("a container starts", rpc, "guest.create", type="ct", name="box", template=template, memory=4 << 30,
             start=True)

    lab.run("lxc-cgroup", "-n", "box", "cpu.max", "5000 100000")
    spinner = start_in_box(lab, "sh", "-c", delays.SPIN)
    answer = delays.explains("its own CPU limit", rpc, "box", "cpu-limit")
    lib.same("its root is in memory, so its disks' waits are unknown", None, answer["disk_wait"])
    spinner.kill()
    lab.run("lxc-cgroup", "-n", "box", "cpu.max", "max")

    # Its own limit is more than the node has. The excess must be more than the idle memory that the node can swap out.
    start_in_box(lab, "/usr/bin/python3", "-c", TOUCH, str((available() + (160 << 20)) // 4096 * 4096))
    answer = lib.until(lambda: (why := rpc.call("guest.why", guest="box"))["wait_for"] == "memory" and why,
                       "it waits for memory", 600)
    lib.same("the node is to blame", "swapping", answer["cause"])
    lib.holds("and is said to swap", "and swaps", answer["text"])
    lib.note(answer["text"])


if "KERNEL_LAB" not in os.environ:
    # The descriptor outlives the exec, and the file ends with it.
    swap = tempfile.TemporaryFile(dir="/var/tmp")
    swap.truncate(1 << 30)
    os.set_inheritable(swap.fileno(), True)
    os.environ.update(KERNEL_LAB_DISKS=f"/proc/{os.getpid()}/fd/{swap.fileno()}", KERNEL_LAB_MEMORY="512M")
kernel_lab.run(test, emulated=True)
