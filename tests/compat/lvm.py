"""lvm.py - a volume group with a VM on qcow2, and the node that wrote it. For the kernel lab."""
import lib
from lib import same
from lvm_images import VM, active, damage, differences
from volume_matrix import MIB

DISK = "/run/group.img"
KEPT = [DISK[1:], "etc/gantry/secret.key", "etc/libvirt/qemu", "var/lib/gantry", "var/lib/libvirt/qemu/snapshot"]


def gantry(lab, line):
    return lab.gantry("-H", "local", *line.split())


def start(lab, archive=None):
    lab.start_libvirt()
    if archive:
        lab.run("tar", "-C", "/", "-xJf", archive, "--numeric-owner")
        lab.sh('pid=$(cat /run/libvirtd.pid); kill $pid; while [ -e /run/libvirtd.pid ]; do sleep 0.1; done; '
               "libvirtd --daemon")
    lab.sh('modprobe -a loop dm-mod && losetup --find "$1"', DISK)
    return lab.start_agent()


def write(lab, device, byte):
    with active(lab, device):
        lab.run("qemu-io", "--nocache", "-f", "qcow2", "-c", f"write -P {byte} 0 1M", device)


def record(lab, target):
    lab.run("truncate", "-s", "256M", DISK)
    rpc = start(lab)
    lab.sh('vgcreate -q big "$(losetup --noheadings --output NAME --associated "$1")"', DISK)
    rpc.call("storage.add", storage="big", kind="lvm", group="big", format="qcow2")
    lib.done("a VM is created", rpc, "guest.create", **VM, name="web", disk=8 * MIB, storage="big")
    gantry(lab, "guest disk-set web sda --discard")
    device = rpc.call("guest.disks", guest="web")["disks"][0]["where"]
    for byte, name in enumerate(["one", "two"], 1):
        write(lab, device, byte)
        gantry(lab, f"guest snapshot web {name}")
    write(lab, device, 3)

    lab.stop_agent()
    lab.run("sync")
    lab.run("tar", "-C", "/", "-cJf", target, "--sparse", "--numeric-owner", "--ignore-failed-read", *KEPT)


def check(lab, archive):
    rpc = start(lab, archive)
    lib.until(lambda: rpc.guest("web") and not rpc.refusal("storage.show", storage="big"), "the node has its guest")
    device = rpc.call("guest.disks", guest="web")["disks"][0]["where"]
    lib.done("the VM starts", rpc, "guest.start", guest="web")
    same("with its data", [], differences(lab, device, "-P 3 0 1M"))
    gantry(lab, "guest snapshot web three")
    gantry(lab, "guest stop web")
    for byte, name in enumerate(["one", "two", "three"], 1):
        lib.done(f"it is rolled back to {name}", rpc, "guest.rollback", guest="web", snapshot=name)
        same("which has its data", [], differences(lab, device, f"-P {byte} 0 1M"))
    same("the image is whole", {}, damage(lab, device))
