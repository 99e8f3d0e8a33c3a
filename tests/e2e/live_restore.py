"""live_restore.py - a VM without a system for tests of live restores, and a model of what its disks must hold."""
import hashlib
import os
import random

import lib
from making import IMAGES, MIB

RESUME = "backup.restore_resume"
DOMAIN = """<domain type='qemu'><name>{name}</name><memory unit='MiB'>32</memory><os><type>hvm</type></os>
    <devices>{disks}</devices></domain>"""
DISK = "<disk type='file'><driver type='raw' discard='unmap'/><source file='{path}'/><target dev='{disk}'/></disk>"


def copying_task(rpc, name):
    """The task that is copying the guest's disks, or None."""
    wanted = (RESUME, name, "running")
    return next((task["id"] for task in rpc.call("task.list")["tasks"]
                 if (task["method"], task["name"], task["state"]) == wanted), None)


def alarm(rpc, name):
    key = f"guest/{rpc.guest(name)['id']}/restore"
    return next((one for one in rpc.call("alarm.list")["alarms"] if one["id"] == key), {})


def is_protected(rpc, backup, storage):
    return next(one["protected"] for one in rpc.call("backup.list", storage=storage)["backups"] if one["id"] == backup)


def leftovers(lab):
    return lab.sh(f"find {IMAGES} -name '*.overlay'; ls /var/lib/gantry/live-restores 2>/dev/null; true").split()


class Vm:
    """It is backed up at once. Each disk has data, a hole of a whole chunk, and a short last chunk."""

    def __init__(self, lab, rpc, name, storage="local", sizes=(45,)):
        self.lab, self.name, self.storage = lab, name, storage
        self.chance = random.Random(name)
        self.saved = {f"vd{'ab'[index]}": self.content(size) for index, size in enumerate(sizes)}
        self.disks = {}

        for disk, content in self.saved.items():
            lab.try_run("sh", "-c", f"cat >{IMAGES}/{name}-{disk}.raw", input=content, text=False)
        disks = "".join(DISK.format(path=f"{IMAGES}/{name}-{disk}.raw", disk=disk) for disk in self.saved)
        lab.run("virsh", "-q", "define", "/dev/stdin", input=DOMAIN.format(name=name, disks=disks))
        lib.until(lambda: rpc.guest(name), "the agent lists the VM")
        self.backup = lib.done("a VM is backed up", rpc, "backup.run", guest=name, storage=storage)["result"]["backup"]

    def content(self, mebibytes):
        return b"".join(bytes(MIB) if 4 <= at < 8 else os.urandom(4096) * 256 for at in range(mebibytes))

    def begin(self, **params):
        """Resets the model, and returns the parameters of a slow live restore over the VM."""
        self.disks = {disk: bytearray(content) for disk, content in self.saved.items()}
        return {"backup": self.backup, "storage": self.storage, "over": self.name, "live": True, "bandwidth": 1,
                **params}

    def io(self, disk, command):
        """Through QEMU, as the guest would. QEMU prints the outcome into its log."""
        device = f"virtio-disk{list(self.saved).index(disk)}/virtio-backend"
        return self.lab.try_run("virsh", "-q", "qemu-monitor-command", self.name, "--hmp",
                                f'qemu-io -d {device} "{command}"')

    def write(self, unit=512):
        """Writes a pattern and zeros to each disk. With a unit of 64 KiB, that needs no data from the backup."""
        for disk, content in self.disks.items():
            for byte in (self.chance.randrange(1, 256), 0):
                length = self.chance.randrange(1, (256 << 10) // unit) * unit
                offset = self.chance.randrange((len(content) - length) // unit) * unit
                self.io(disk, f"write -f {f'-P {byte}' if byte else '-z'} {offset} {length}").check_returncode()
                content[offset:offset + length] = bytes([byte]) * length

    def finish(self, rpc):
        rpc.refusal(RESUME, guest=self.name, bandwidth=0)  # unless it has ended
        self.await_end(rpc)

    def await_end(self, rpc):
        lib.becomes("the restore ends, and leaves nothing behind", [], lambda: leftovers(self.lab))
        rpc.await_tasks()

    def verify(self, rpc, prefix=""):
        """Stops the VM, and compares its volumes with the model. prefix: what qemu-img needs before their names."""
        self.lab.try_run("virsh", "-q", "destroy", self.name)
        lib.until(lambda: rpc.state(self.name) == "stopped", "the VM has stopped")
        sources = dict(line.split() for line in self.lab.run("virsh", "-q", "domblklist", self.name).splitlines())

        for disk, content in self.disks.items():
            found = self.lab.sh('qemu-img convert -O raw "$1" /tmp/disk && head -c $2 /tmp/disk | md5sum; rm /tmp/disk',
                                prefix + sources[disk], len(content))
            lib.same(f"{disk} has the backup's data and every write", hashlib.md5(content).hexdigest(), found[:32])
