"""lvm_images.py - what the tests of qcow2 on thick LVM share. They run in the kernel lab, with the group big."""
import contextlib
import fcntl
import json
import os
import subprocess
import threading
import xml.etree.ElementTree

import kernel_lab
import lib
import volume_matrix
from kernel_lab import SECRET, TARGET, lun
from volume_matrix import MIB

CLUSTER = 64 << 10
VM = dict(type="vm", memory=32 * MIB, vga="none", machine="pc", bridge="none")


@contextlib.contextmanager
def active(lab, device):
    """Holds the volume as a task does, so that the agent leaves it active."""
    state = device.replace("/dev/", "/run/gantry-devices/")
    while True:
        with open(state, "a") as file:
            fcntl.flock(file, fcntl.LOCK_SH)
            if os.fstat(file.fileno()).st_nlink == 0:
                continue
            if not os.path.exists(device):
                lab.run("lvchange", "-ay", device)
            yield
            return


def volume_size(lab, device):
    return int(lab.run("lvs", "--noheadings", "--units=b", "--nosuffix", "-o", "lv_size", device))


def has_discard(lab, guest, *options, node="node1"):
    """Without the definitions in its snapshots."""
    text = lab.run("virsh", "dumpxml", guest, *options, node=node)
    return xml.etree.ElementTree.fromstring(text).find("devices/disk/driver[@discard='unmap']") is not None


def qemu_io(lab, guest, *commands, node="node1"):
    """Through the VM's own QEMU, which does not tell whether it has worked."""
    lab.run("virsh", ";".join(f"qemu-monitor-command --hmp {guest} 'qemu-io -d scsi0-0-0-0 \"{one}\"'"
                              for one in commands), node=node)


def differences(lab, device, *reads, form="qcow2"):
    """Runs reads such as "-P 1 0 4k", also while a VM has the disk, and lists those that fail."""
    with active(lab, device):
        ended = lab.try_run("qemu-io", "-rU", "--nocache", "-f", form, *(f"--cmd=read {one}" for one in reads), device)
    return [line for line in (ended.stdout + ended.stderr).splitlines() if "failed" in line or "can't" in line]


def damage(lab, device):
    """What qemu-img finds wrong. Leaked clusters lose no data."""
    with active(lab, device):
        report = json.loads(lab.try_run("qemu-img", "check", "-U", "-T", "none", "-f", "qcow2", "--output=json",
                                        device).stdout)
    return {key: report[key] for key in ("corruptions", "check-errors") if report.get(key)}


class Writer(threading.Thread):
    """Writes and flushes one cluster after another through a VM's QEMU, until that ends or stop() is called."""

    def __init__(self, guest, clusters, marks, chance, node="node1"):
        """marks: by cluster, the bytes that it may begin with. They are kept up to date."""
        super().__init__(daemon=True)
        self.guest, self.clusters, self.marks, self.chance = guest, clusters, marks, chance
        self.flushed, self.stops = 0, False
        self.virsh = subprocess.Popen(lib.command_line("run", node, "virsh", "-q"), text=True, stdin=subprocess.PIPE,
                                      stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.start()

    def write(self, cluster, mark):
        """Whether QEMU has answered after the flush."""
        monitor = f"qemu-monitor-command --hmp {self.guest}"
        print(f"{monitor} 'qemu-io -d scsi0-0-0-0 \"write -P {mark} {cluster * CLUSTER} 4k\"';"
              f"{monitor} 'qemu-io -d scsi0-0-0-0 flush'; {monitor} 'info status'; echo --split one,two",
              file=self.virsh.stdin, flush=True)
        answer = ""
        while (line := self.virsh.stdout.readline()) and line.strip() != "two":
            answer += line
        return "VM status" in answer and "error" not in answer

    def run(self):
        while not self.stops:
            cluster, mark = self.chance.randrange(self.clusters), self.chance.randrange(1, 256)
            self.marks.setdefault(cluster, {0}).add(mark)
            if not self.write(cluster, mark):
                return
            self.marks[cluster] = {mark}
            self.flushed += 1

    def await_more(self, count=1):
        wanted = self.flushed + count
        lib.until(lambda: self.flushed >= wanted or not self.is_alive(), "the VM writes")
        assert self.flushed >= wanted, "the VM does not write"

    def stop(self, is_lost=False):
        self.stops = True
        if is_lost:
            self.virsh.kill()
        self.join(None if not is_lost else 1)
        self.virsh.kill()
        self.virsh.wait()


def lost_writes(lab, device, marks, form="qcow2"):
    """Compares the disk with a Writer's marks, and narrows those to what it has."""
    with active(lab, device):
        dump = lab.run("qemu-io", "-rU", "--nocache", "-f", form,
                       *(f"--cmd=read -v {cluster * CLUSTER} 1" for cluster in marks), device)
    found = dict(zip(marks, volume_matrix.first_bytes(dump), strict=True))
    lost = {cluster: (mark, marks[cluster]) for cluster, mark in found.items() if mark not in marks[cluster]}
    marks.update({cluster: {mark} for cluster, mark in found.items()})
    return lost


class ImageSite(volume_matrix.Site):
    """One node with the storage lvm, on a LUN whose old data is all "x"."""
    slow = True

    def __init__(self, lab, megabytes, **options):
        lab.sh('tr "\\0" x </dev/zero | head -c "$1"M >/run/lun1 && '
               "dd if=/dev/zero of=/run/lun1 bs=1M count=1 conv=notrunc", megabytes)
        kernel_lab.serve_iscsi(lab, f"{megabytes}M")
        kernel_lab.start_iscsid(lab)
        lab.start_libvirt()
        # The clone of a running VM needs a scratch file there, which the root file system here can't make.
        lab.sh('mkfs.ext4 -q "$1" && mkdir -p /var/lib/gantry && mount "$1" /var/lib/gantry', lab.disk("512M"))
        super().__init__(lab, lab.start_agent(),
                         iscsi=dict(portals=["127.0.0.1"], target=TARGET, user="gantry", password=SECRET),
                         lvm=dict(group="big", base=f"iscsi:{lun(1)}", **options))

    def io(self, where, form, *commands, options=()):
        if not where.startswith("/dev/"):
            return super().io(where, form, *commands, options=options)
        with active(self.lab, where):
            return super().io(where, form, *commands, options=[*options, "--nocache"])

    def size(self, guest):
        name = os.path.basename(guest.disks()[0]["where"])
        return self.listed()[name]["size"]

    def listed(self):
        return {one["name"]: one for one in self.rpc.call("storage.show", storage="lvm")["volumes"]}

    def create(self, size, name="web", storage="lvm"):
        """Returns the VM, and its disk's path."""
        self.must("guest.create", **VM, name=name, disk=size, storage=storage)
        guest = volume_matrix.Guest(self, name)
        return guest, guest.disks()[0]["where"]


class LocalImageSite(ImageSite):
    """Likewise, but on a sparse local disk, which is quicker and honours discards."""

    def __init__(self, lab, size):
        lab.run("modprobe", "dm-mod")
        lab.start_libvirt()
        lab.sh('mkfs.ext4 -q "$1" && mkdir -p /var/lib/gantry && mount "$1" /var/lib/gantry', lab.disk("512M"))
        volume_matrix.Site.__init__(self, lab, lab.start_agent(),
                                    lvm=dict(group="big", base=lab.disk(size), format="qcow2"))

    def problem(self, key):
        return next((one for one in self.rpc.call("alarm.list")["alarms"] if one["id"].startswith(key)), None)
