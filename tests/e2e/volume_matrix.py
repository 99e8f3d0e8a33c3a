"""volume_matrix.py - kind of storage x type of guest x running or stopped x operation, with the guest's data checked
after each. Each lab walks the rows of the kinds that it has; docs/snapshots.md has the table that this
file prints when it is run.

The VMs have no system. QEMU's monitor writes to their disks as a guest would, and a register of their serial port
stands for their memory."""
import collections
import itertools
import json
import os
import random
import re
import xml.etree.ElementTree

import lib
from block_containers import mounted
from killing import kill_rounds
from lib import check, done, holds, refused, same

MIB = 1 << 20
WORKS = None
# Each operation: WORKS, or a part of the refusal. All rows also have full clones and moves of stopped guests.
OPERATIONS = {"stopped": "snapshots", "running": "snapshots, running", "linked": "linked clones",
              "live_clone": "clones, running", "resize": "resize", "live_move": "disk moves, running"}
Row = collections.namedtuple("Row", ["kind", "type", "format", *OPERATIONS], defaults=[WORKS] * len(OPERATIONS))
RAW, NO_EXCHANGE = "only qcow2 files have", "could not be rolled back"
STOP, UNLINKED = "shut it down first", "no linked clone"
NO_SNAPSHOTS = "have no snapshots"
IMAGE = NO_SNAPSHOTS, NO_SNAPSHOTS, UNLINKED, NO_SNAPSHOTS
TABLE = [
    Row("dir", "vm", "qcow2"),
    Row("dir", "vm", "raw", RAW, RAW),
    Row("dir", "ct", "tree", WORKS, STOP, UNLINKED, STOP, "can't resize", STOP),
    Row("dir", "ct", "raw", *IMAGE, live_move=STOP),
    Row("btrfs", "vm", "raw"),
    Row("btrfs", "ct", "tree", live_move=STOP),
    Row("zfs", "vm", "raw"),
    Row("zfs", "ct", "tree", live_move=STOP),
    Row("lvmthin", "vm", "raw"),
    Row("lvmthin", "ct", "raw", live_move=STOP),
    Row("rbd", "vm", "raw"),
    Row("rbd", "ct", "raw", live_move=STOP),
    Row("nfs", "vm", "qcow2"),
    Row("nfs", "ct", "tree", NO_EXCHANGE, NO_EXCHANGE, UNLINKED, NO_EXCHANGE, "can't resize", STOP),
    Row("nfs", "ct", "raw", *IMAGE, live_move=STOP),
    Row("cifs", "vm", "qcow2"),
    Row("cifs", "ct", "raw", *IMAGE, live_move=STOP),
    Row("lvm", "vm", "raw", "thick LVM", "thick LVM", "thick LVM"),
    Row("lvm", "vm", "qcow2", linked="thick LVM"),
    Row("lvm", "ct", "raw", *IMAGE, live_move=STOP),
    Row("iscsi", "vm", "raw", *["a LUN has no snapshots"] * 3),  # LUNs are not made here: see test_san_guests.py
]
FORMATS = {"dir": "qcow2", "nfs": "qcow2", "cifs": "qcow2"}  # else raw
MARKS = itertools.cycle(range(1, 200))


def is_ext4(row):
    return (row.type, row.format) == ("ct", "raw")


def manual_table():
    lines = [["kind", "guest", *OPERATIONS.values()], ["---"] * (2 + len(OPERATIONS))]
    lines += [[row.kind, f"VM, {row.format}" if row.type == "vm" else "container" + ", ext4" * is_ext4(row),
               *("no" if getattr(row, name) else "yes" for name in OPERATIONS)] for row in TABLE]
    return "".join(f"| {' | '.join(line)} |\n" for line in lines)


class Site:
    """A node whose storages are named after their kinds."""
    slow = False  # a question to several volumes takes longer than the agent waits for it
    template = "busybox"

    def __init__(self, lab, rpc, **parameters):
        self.lab, self.rpc, self.parameters = lab, rpc, parameters
        if "local" not in (one["id"] for one in rpc.call("storage.list")["storages"]):
            rpc.call("storage.add", storage="local", kind="dir", path="/var/lib/libvirt/images")
        for kind, more in parameters.items():
            rpc.call("storage.add", storage=kind, kind=kind, **more)

    def must(self, method, **parameters):
        task = self.rpc.task(method, **parameters)
        assert task["state"] == "done", task
        return task

    def format(self, storage):
        """Of its new disks."""
        return self.parameters.get(storage, {}).get("format", FORMATS.get(storage, "raw"))

    def wait(self, task):
        return self.rpc.receive(self.rpc.send("task.wait", task=task), lib.TASK)

    def volumes(self, storage):
        return sorted(volume["name"] for volume in self.rpc.call("storage.show", storage=storage)["volumes"])

    def path(self, storage):
        return self.parameters[storage].get("path", f"/run/gantry/storage/{storage}")

    def leftovers(self, storage):
        """All that the system's own programs find in it, hidden or not."""
        if storage in ("lvmthin", "lvm"):
            group = self.parameters[storage]["group"]
            return sorted(set(self.lab.run("lvs", "--noheadings", "-o", "lv_name", group).split()) - {"pool"})
        if storage == "zfs":
            return sorted(self.lab.run("zfs", "list", "-Hr", "-t", "all", "-o", "name",
                                       self.parameters["zfs"]["pool"]).split()[1:])
        if storage == "rbd":
            return self.lab.run("rbd", "trash", "ls", "--all").split() + sorted(
                "@".join(filter(None, (one["image"], one.get("snapshot"))))
                for one in json.loads(self.lab.run("rbd", "ls", "-l", "--format", "json")))
        return sorted(self.lab.run("find", self.path(storage), "-mindepth", "2", "-maxdepth", "2").split())

    def io(self, where, form, *commands, options=()):
        image = where if where.startswith("/") else f"rbd:{where}"
        return self.lab.run("qemu-io", *options, "-f", form, *(f"--cmd={one}" for one in commands), image)

    def write(self, disk, mark):
        self.io(disk["where"], disk["format"], f"write -P {mark} 5M 4k")

    def read(self, disk):
        """Also while a VM has it."""
        return first_bytes(self.io(disk["where"], disk["format"], "read -v 5M 1", options=["-rU"]))[0]

    def size(self, guest):
        """Of its first disk."""
        if (disk := guest.disks()[0])["where"].startswith("rbd/"):
            return json.loads(self.lab.run("rbd", "info", "--format", "json", disk["where"]))["size"]
        return self.rpc.call("guest.disks", guest=guest.name)["disks"][0]["size"]

    def volume_io(self, storage, volume, *commands):
        where = {"lvmthin": f"/dev/fast/{volume}", "lvm": f"/dev/big/{volume}", "rbd": f"rbd/{volume}",
                 "zfs": f"/dev/zvol/{self.parameters[storage].get('pool')}/{volume}",
                 "btrfs": f"{self.path(storage)}/{volume}/disk.raw"}.get(storage, f"{self.path(storage)}/{volume}")
        return self.io(where, self.format(storage), *commands)


class ThinSite(Site):
    """The kernel lab with its thin pool, where the test is in the node and starts no program that it can spare."""
    slow = True

    def __init__(self, lab, rpc):
        super().__init__(lab, rpc, lvmthin={"group": "fast", "pool": "pool"})
        run_task = rpc.task

        def task(method, /, **parameters):
            """When lvs was too slow for the agent, it refuses the storage until its next look."""
            def attempt():
                ended = run_task(method, **parameters)
                return "does not answer: check its server" not in (ended["error"] or "") and ended
            return lib.until(attempt, "the thin pool answers", lib.TASK)
        rpc.task = task

    def write(self, disk, mark):
        with open(disk["where"], "r+b", buffering=0) as device:
            os.pwrite(device.fileno(), bytes([mark]) * 4096, 5 * MIB)
            os.fsync(device.fileno())

    def read(self, disk):
        with open(disk["where"], "rb", buffering=0) as device:
            os.posix_fadvise(device.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            return os.pread(device.fileno(), 1, 5 * MIB)[0]

    def size(self, guest):
        return int(re.search(r"Capacity: *(\d+)", self.lab.run("virsh", "domblkinfo", guest.name, "sda"))[1])


def first_bytes(dump):
    return [int(byte, 16) for byte in re.findall(r"^[0-9a-f]{8,}:  (\w\w)", dump, re.M)]


class Guest:
    """Each of its disks has the same mark."""

    def __init__(self, site, name):
        self.site, self.lab, self.name = site, site.lab, name

    def disks(self):
        """A VM's by its definition: in the kernel lab, guest.disks takes longer than the agent waits for it."""
        text = self.site.rpc.call("guest.definition", guest=self.name)["text"]
        if not text.startswith("<"):
            return [one for one in self.site.rpc.call("guest.disks", guest=self.name)["disks"] if one["kind"] == "disk"]
        return [dict(disk=disk.find("target").get("dev"), format=disk.find("driver").get("type"),
                     where=next(filter(None, map(disk.find("source").get, ("file", "dev", "name")))))
                for disk in xml.etree.ElementTree.fromstring(text).findall("devices/disk[@device='disk']")]

    def monitor(self, *commands):
        return self.lab.run("virsh", ";".join(f"qemu-monitor-command --hmp {self.name} '{one}'" for one in commands))

    def write(self, running):
        """Nothing is flushed: a snapshot has to see to that."""
        mark, disks = next(MARKS), self.disks()
        if running and disks[0]["format"] != "tree":
            self.monitor(*(f'qemu-io -d scsi0-0-0-{number} "write -P {mark} 5M 4k"' for number in range(len(disks))))
        for disk in disks:
            if disk["format"] == "tree":
                with mounted(self.lab, disk["where"]):
                    self.lab.sh('echo "$1" >"$2/mark"', str(mark), disk["where"])
            elif not running:
                self.site.write(disk, mark)
        return [mark] * len(disks)

    def read_file(self, disk, running):
        if running:
            return self.lab.run("gantry", "guest", "exec", self.name, "--", "/bin/busybox", "cat",
                                f"{disk['disk']}/mark")
        with mounted(self.lab, disk["where"]):
            return self.lab.run("cat", f"{disk['where']}/mark")

    def read(self, running):
        disks = self.disks()
        if disks[0]["format"] == "tree":
            return [int(self.read_file(disk, running)) for disk in disks]
        if running:
            self.monitor(*(f'qemu-io -d scsi0-0-0-{number} "flush"' for number in range(len(disks))))
        return [self.site.read(disk) for disk in disks]

    def delete(self):
        self.site.must("guest.delete", guest=self.name, confirm=self.name, all_disks=True)

    def snapshots(self):
        return [one["name"] for one in self.site.rpc.call("guest.snapshots", guest=self.name)["snapshots"]]


def format_of(row):
    return {} if row.format == "tree" else {"format": row.format}


def make(site, row, name="web"):
    """With two volumes, so that a snapshot has to take them in one moment."""
    if row.type == "vm":
        site.must("guest.create", type="vm", name=name, disk=8 * MIB, memory=32 * MIB, storage=row.kind,
                  vga="none", machine="pc", bridge="none")
        if row.format != site.format(row.kind):
            site.must("guest.disk_move", guest=name, disk="sda", storage=row.kind, format=row.format)
        site.must("guest.disk_add", guest=name, size=8 * MIB, format=row.format)
    else:
        site.must("guest.create", type="ct", name=name, template=site.template, storage=row.kind, bridge="none",
                  disk=32 * MIB, format=row.format)
        site.must("guest.disk_add", guest=name, size=32 * MIB, path="/srv", format=row.format)
    return Guest(site, name)


def clone(site, data, what, guest="web", **parameters):
    done(what, site.rpc, "guest.clone", guest=guest, name="twin", **parameters)
    twin = Guest(site, "twin")
    same(f"{what}: has the data, and no snapshots", (data, []), (twin.read(False), twin.snapshots()))
    twin.delete()


def snapshots(site, guest, row, running, what):
    rpc, refusal = site.rpc, row.running if running else row.stopped
    first = guest.write(running)
    if refusal:
        code = "state" if row.type == "vm" or refusal == STOP else "params"
        refused(f"{what}: a snapshot is refused", code, refusal, rpc, "guest.snapshot", guest="web", name="one")
        return
    memory = running and row.type == "vm"
    done(f"{what}: a snapshot", rpc, "guest.snapshot", guest="web", name="one")
    second = guest.write(running)
    if memory:
        guest.monitor("o /b 0x3ff 0x5a")
    done(f"{what}: another{' with memory' * memory}", rpc, "guest.snapshot", guest="web", name="two", memory=memory)
    guest.write(running)
    clone(site, first, f"{what}: a clone of the older", snapshot="one", **({"storage": "local"} if running else {}))

    def back_to_newer():
        if memory:
            guest.monitor("o /b 0x3ff 0")
        done(f"{what}: back to the newer", rpc, "guest.rollback", guest="web", snapshot="two")
        same(f"{what}: with its data, and in the state that it was in", (second, "running" if running else "stopped"),
             (guest.read(running), rpc.state("web")))
        if memory:
            holds(f"{what}: and with its memory", "0x5a", guest.monitor("i /b 0x3ff"))

    discards = ["two"] * (row.kind == "zfs")
    if not site.slow:
        plan = rpc.call("guest.rollback_plan", guest="web", snapshot="one")
        same(f"{what}: the plan of a rollback", (discards, []), (plan["discards"], plan["warnings"]))
    if discards:
        back_to_newer()
        refused(f"{what}: the newer is not lost unasked", "state", "'two'", rpc, "guest.rollback", guest="web",
                snapshot="one")
    done(f"{what}: back to the older", rpc, "guest.rollback", guest="web", snapshot="one", discard_newer=bool(discards))
    same(f"{what}: with its data", first, guest.read(running))
    done(f"{what}: which is deleted", rpc, "guest.snapshot_delete", guest="web", snapshot="one")
    if not discards:
        back_to_newer()
        done(f"{what}: that is deleted too", rpc, "guest.snapshot_delete", guest="web", snapshot="two")


def can_grow_mounted(site):
    """ext4 asks for CAP_SYS_RESOURCE, which some build machines lack."""
    return int(site.lab.sh("sed -n 's/^CapEff:.//p' /proc/self/status"), 16) >> 24 & 1


def others(site, guest, row, running, what):
    rpc, disk, data = site.rpc, guest.disks()[0], guest.write(running)
    size = (48 if running else 40) * MIB
    if row.resize:
        refused(f"{what}: resizing is refused", "state", row.resize, rpc, "guest.disk_resize", guest="web",
                disk=disk["disk"], size=size)
    elif running and is_ext4(row) and not can_grow_mounted(site):
        refused(f"{what}: the kernel's refusal to grow it is told", "storage", "Stop the container, and resize", rpc,
                "guest.disk_resize", guest="web", disk=disk["disk"], size=size)
    else:
        done(f"{what}: a disk grows", rpc, "guest.disk_resize", guest="web", disk=disk["disk"], size=size)
        same(f"{what}: to that size", size, site.size(guest))
    if running and row.live_clone:
        code = "state" if row.live_clone in (STOP, NO_SNAPSHOTS) else "params"
        refused(f"{what}: a clone is refused", code, row.live_clone, rpc, "guest.clone", guest="web", name="twin")
    else:
        clone(site, data, f"{what}: a clone")
    if running and row.live_move:
        refused(f"{what}: a move is refused", "state", row.live_move, rpc, "guest.disk_move", guest="web",
                disk=disk["disk"], storage="local")
        return
    for storage in ("local", row.kind):
        done(f"{what}: a disk moves to {storage}", rpc, "guest.disk_move", guest="web", disk=disk["disk"],
             storage=storage, **format_of(row))
    same(f"{what}: with its data", data, guest.read(running))


def move_with_snapshots(site, guest, row, what):
    """Of a VM that runs; it is stopped afterwards."""
    rpc, move = site.rpc, dict(guest="web", disk="sda", storage="local", format="qcow2")
    data = guest.write(True)
    guest.monitor("o /b 0x3ff 0x6b")
    site.must("guest.snapshot", guest="web", name="kept", memory=True)
    guest.write(True)
    advice = "only to ZFS" if row.kind == "zfs" else "while the VM is shut down"
    refused(f"{what}: a live move would lose a snapshot", "state", advice, rpc, "guest.disk_move", **move)
    site.must("guest.stop", guest="web")
    if row.kind == "zfs":
        refused(f"{what}: and so would one out of ZFS", "state", "only to ZFS", rpc, "guest.disk_move", **move)
        return
    refused(f"{what}: and so would one to a raw file", "state", "a raw file cannot have snapshots", rpc,
            "guest.disk_move",
            **{**move, "format": "raw"})
    done(f"{what}: the disk moves with its snapshot", rpc, "guest.disk_move", **move)
    done(f"{what}: and back", rpc, "guest.disk_move", **{**move, "storage": row.kind, "format": row.format})
    done(f"{what}: which is rolled back to", rpc, "guest.rollback", guest="web", snapshot="kept")
    same(f"{what}: with its data and memory", (data, True), (guest.read(True), "0x6b" in guest.monitor("i /b 0x3ff")))
    site.must("guest.stop", guest="web")


def move_trees_with_snapshots(site, guest, row, what):
    """Of a stopped container: its root and a further volume."""
    rpc, data, before = site.rpc, guest.write(False), len(site.leftovers(row.kind))
    site.must("guest.snapshot", guest="web", name="kept")
    if row.kind == "zfs":
        refused(f"{what}: a move out of ZFS would lose a snapshot", "state", "only to ZFS", rpc, "guest.disk_move",
                guest="web", disk="/", storage="local", format="tree")
    if is_ext4(row):
        refused(f"{what}: a move to a directory would lose a snapshot", "state", "Delete them first", rpc,
                "guest.disk_move", guest="web", disk="/", storage="local")
    for storage in ("local", row.kind) * (row.kind != "zfs" and not is_ext4(row)):
        guest.write(False)
        for disk in ("/", "/srv"):
            done(f"{what}: {disk} moves to {storage} with its snapshot", rpc, "guest.disk_move", guest="web", disk=disk,
                 storage=storage, format="tree")
        if storage == "local":
            same(f"{what}: nothing stays behind", [], site.leftovers(row.kind))
        places = [disk["where"] for disk in guest.disks()]
        done(f"{what}: which is rolled back to", rpc, "guest.rollback", guest="web", snapshot="kept")
        same(f"{what}: with its data, in the new volumes", (data, places),
             (guest.read(False), [disk["where"] for disk in guest.disks()]))
    site.must("guest.snapshot_delete", guest="web", snapshot="kept")
    same(f"{what}: and deleted", (before, []),
         (len(site.leftovers(row.kind)), [name for name in site.volumes("local") if "ct-" in name]))


def linked_clones(site, guest, row, what):
    """Two at once. The template is deleted in the end; where its files are below the clones, after them."""
    rpc, data = site.rpc, guest.write(False)
    site.must("guest.template", guest="web")
    if row.linked:
        refused(f"{what}: a linked clone is refused", "params", row.linked, rpc, "guest.clone", guest="web", name="a",
                linked=True)
        guest.delete()
        return
    tasks = [rpc.call("guest.clone", guest="web", name=name, linked=True)["task"] for name in "ab"]
    same(f"{what}: two linked clones at once", [None] * 2, [site.wait(task)["error"] for task in tasks])
    one, other = Guest(site, "a"), Guest(site, "b")
    own = one.write(False)
    same(f"{what}: what one writes is its own", (own, data, data),
         (one.read(False), other.read(False), guest.read(False)))
    if row.kind in FORMATS:
        refused(f"{what}: their template stays", "busy", "also used by", rpc, "guest.delete", guest="web",
                confirm="web", all_disks=True)
    else:
        guest.delete()
        same(f"{what}: they outlive their template", (own, data), (one.read(False), other.read(False)))
    if row.kind == "rbd":
        clone(site, data, f"{what}: a full clone of what only the template had", guest="b")
    other.delete()
    one.delete()
    if row.kind in FORMATS:
        guest.delete()


def imported(site, row):
    """From a disk image, or from a container's archive; and a VM is exported again."""
    what, work = f"{row.kind}, {row.type}", site.lab.run("mktemp", "-d")
    if row.type == "vm":
        site.lab.sh('cd "$1"; truncate -s 8M source; qemu-io -f raw -c "write -P 7 5M 4k" source', work)
    else:
        site.lab.sh(r"""cd "$1"; mkdir -p etc/vzdump; echo 7 >mark
                    echo rootfs: a:vm-1-disk-0,size=32M >etc/vzdump/pct.conf
                    tar cf source ./etc/vzdump/pct.conf ./mark""", work)
    plan = site.must("import.plan", source=f"{work}/source", name="moved", storage=row.kind, bridge="none")
    done(f"{what}: an import", site.rpc, "import.guest", **plan["result"]["guests"][0]["params"])
    guest = Guest(site, "moved")
    same(f"{what}: has the data, in that storage", ([7], 1), (guest.read(False), len(site.volumes(row.kind))))
    if row.type == "vm":
        done(f"{what}: an export", site.rpc, "export.guest", guest="moved", file=f"{work}/out.ova")
        lib.succeeds(f"{what}: has the data too", site.lab.try_run(
            "sh", "-ec", 'cd "$0"; tar xf out.ova; qemu-img compare source moved-disk1.vmdk', work))
    guest.delete()
    site.lab.run("rm", "-r", work)


def never_shrinks(site, kind):
    """By volume.resize, which leaves the check to the driver. Ceph refuses in its own words."""
    full = site.must("volume.create", storage=kind, name="whole", size=16 * MIB)["result"]["volume"]
    volume = full.partition(":")[2]
    site.volume_io(kind, volume, "write -P 7 15M 4k")
    task = site.rpc.task("volume.resize", volume=full, size=8 * MIB)
    check(f"{kind}: a smaller size is refused", task["state"] == "failed" and "shrink" in task["error"], task)
    same(f"{kind}: and the disk is whole", [7], first_bytes(site.volume_io(kind, volume, "read -v 15M 1")))
    site.must("volume.delete", volume=full, confirm=full)


def walk(site, kinds, start=("vm", "ct"), ext4=False):
    """ext4: the rows of containers in raw volumes, in place of the others."""
    for row in (row for row in TABLE if row.kind in kinds and is_ext4(row) == ext4):
        if (row.kind, row.type) == ("lvm", "vm") and row.format != site.format("lvm"):
            continue
        guest = make(site, row)
        clean = len(site.leftovers(row.kind))
        for running in (False, True)[:1 + (row.type in start)]:
            what = f"{row.kind}, {row.type}, {row.format}, {'running' if running else 'stopped'}"
            if running:
                site.must("guest.start", guest="web")
            snapshots(site, guest, row, running, what)
            others(site, guest, row, running, what)
            same(f"{what}: nothing is left of snapshots and clones", (clean, []),
                 (len(site.leftovers(row.kind)), guest.snapshots()))
        what = f"{row.kind}, {row.type}, {row.format}"
        if running and row.type == "vm" and not row.running:
            move_with_snapshots(site, guest, row, what)
        elif running:
            site.must("guest.stop", guest="web")
        if row.type == "ct" and not row.stopped:
            move_trees_with_snapshots(site, guest, row, what)
        if not row.stopped:
            site.must("guest.snapshot", guest="web", name="last")
        linked_clones(site, guest, row, what)
        if row.format in (site.format(row.kind), "tree") or (ext4 and row.kind == "cifs"):
            imported(site, row)
        if row.type == "vm" and row.format == site.format(row.kind):
            never_shrinks(site, row.kind)
        same(f"{what}: nothing is left of the guest", [], site.leftovers(row.kind))


def many_clones(site, kind):
    """Ten full ones of a template, each asked for before any has ended."""
    rpc, guest = site.rpc, make(site, next(row for row in TABLE if row.kind == kind))
    data, names = guest.write(False), [f"web{number}" for number in range(10)]
    site.must("guest.template", guest="web")
    calls = [rpc.send("guest.clone", guest="web", name=name) for name in names]
    tasks = [rpc.receive(call)["task"] for call in calls]
    same(f"{kind}: ten clones at once", [None] * 10, [site.wait(task)["error"] for task in tasks])
    same(f"{kind}: each has the data", [data] * 10, [Guest(site, name).read(False) for name in names])
    for name in (*names, "web"):
        Guest(site, name).delete()


def thin_moves(site, kind, guest, size):
    """To read or write a terabyte of holes would take longer than any task here may."""
    places = (0, 3 * MIB - 512, size // 3 // 512 * 512, size - 4096)

    def io(*commands, disk=None, **options):
        disk = disk or guest.disks()[0]
        return site.io(disk["where"], disk["format"], *commands, **options)

    def has_data(disk=None):
        reads = (f"read -v {place + at} 1" for place in places for at in (0, 4095))
        same(f"{kind}: with all its data", [9, 9] * len(places), first_bytes(io(*reads, disk=disk, options=["-rU"])))

    def move(how, *storages):
        for storage in storages:
            done(f"{kind}: it moves to {storage} {how}", site.rpc, "guest.disk_move", guest="web", disk="sda",
                 storage=storage, format="qcow2" if storage == "local" else "raw")
            has_data()

    io(*(f"write -P 9 {place} 4k" for place in places))
    move("alone", "local", kind)
    if kind != "rbd":
        site.must("guest.start", guest="web")
        move("while it runs", "local", kind)
        site.must("guest.stop", guest="web")
    site.must("guest.snapshot", guest="web", name="one")
    if kind == "zfs":  # whose snapshots go only to ZFS
        done("zfs: a snapshot is cloned to local", site.rpc, "guest.clone", guest="web", name="twin", snapshot="one",
             storage="local")
        has_data(Guest(site, "twin").disks()[0])
        Guest(site, "twin").delete()
    else:
        move("with a snapshot", "local")
    site.must("guest.snapshot_delete", guest="web", snapshot="one")
    if kind != "zfs":
        site.must("guest.disk_move", guest="web", disk="sda", storage=kind)
    same(f"{kind}: the moves leave only the disk", 1, len(site.leftovers(kind)))


def overlay_moves(site, source, kind):
    """A running VM writes to its overlay, and then the move is killed, loses its VM, or ends."""
    rpc, lab = site.rpc, site.lab
    site.must("guest.create", type="vm", name="web", disk=64 * MIB, memory=32 * MIB, storage=source, vga="none",
              machine="pc", bridge="none")
    guest = Guest(site, "web")
    before = guest.disks()
    site.io(before[0]["where"], before[0]["format"], "write -P 9 8M 8M")
    rpc.call("storage.add", storage=kind, kind=kind, **site.parameters[kind], limit=MIB // 4, replace=True)

    def overlay():
        return (where := guest.disks()[0]["where"]).endswith(".overlay") and where

    for end in ("is killed", "loses its VM", "ends"):
        if lab.domstate("web") != "running":
            site.must("guest.start", guest="web")
        task = rpc.call("guest.disk_move", guest="web", disk="sda", storage=kind)["task"]
        path = lib.until(overlay, "the VM has an overlay")
        data = guest.write(True)
        guest.monitor('qemu-io -d scsi0-0-0-0 "flush"')
        assert overlay(), "the move was too quick"
        if end == "loses its VM":
            lab.run("virsh", "destroy", "web")
        if end != "ends":
            assert lib.kill_task(task)
        ended, what, disk = site.wait(task), f"a live move from {source} to {kind} that {end}", guest.disks()[0]
        check(f"{what} leaves the disk where it belongs",
              ended["state"] == "done" if end == "ends" else [disk] == before and not site.leftovers(kind), ended)
        same(f"{what} has the old data and the new, and leaves no overlay", ([9, *data], False),
             (first_bytes(site.io(disk["where"], disk["format"], "read -v 15M 1", "read -v 5M 1", options=["-rU"])),
              lab.try_run("test", "-e", path).returncode == 0))
    volume, = rpc.call("storage.show", storage=kind)["volumes"]
    check("the new disk is thin", 8 * MIB <= volume["allocation"] < 10 * MIB, volume)
    rpc.call("storage.add", storage=kind, kind=kind, **site.parameters[kind], replace=True)
    site.must("guest.stop", guest="web")
    guest.delete()


def thin(site, kind):
    rpc, size = site.rpc, 1 << 40
    task = done(f"{kind}: a disk that is larger than the storage", rpc, "guest.create", type="vm", name="web",
                disk=size, memory=32 * MIB, storage=kind, vga="none", machine="pc", bridge="none")
    holds(f"{kind}: with a warning", "larger than the free space", task["result"].get("warnings"))
    guest = Guest(site, "web")
    clone(site, guest.write(False), f"{kind}: and its clone")
    if kind in ("lvmthin", "rbd", "zfs"):
        thin_moves(site, kind, guest, size)
    task = done(f"{kind}: it grows further", rpc, "guest.disk_resize", guest="web", disk="sda", size=2 * size)
    holds(f"{kind}: with a warning again", "larger than the free space", (task["result"] or {}).get("warnings"))
    guest.delete()


def kills(site, kind, rounds):
    """Afterwards the VM runs, its disks are of one moment, and each snapshot is on both or on none."""
    guest = make(site, next(row for row in TABLE if row.kind == kind))
    site.must("guest.start", guest="web")
    guest.write(True)
    site.must("guest.snapshot", guest="web", name="base")

    def ready(**parameters):
        if "new" in guest.snapshots():
            site.must("guest.snapshot_delete", guest="web", snapshot="new")
        guest.write(True)
        return dict(guest="web", **parameters)

    def wrong():
        state, names, found = site.rpc.state("web"), guest.snapshots(), site.leftovers(kind)
        marks = guest.read(True) if state == "running" else []
        counts = {sum(one.endswith(name) for one in found) for name in names}
        whole = len(found) == 2 + 2 * len(names) and counts == {2}
        return [] if whole and len(set(marks)) == 1 else [state, names, found, marks]

    chance = random.Random(28)
    kill_rounds(f"a VM on {kind}", site.rpc, "guest.snapshot", rounds, chance, lambda: ready(name="new"), wrong)
    kill_rounds(f"a VM on {kind}", site.rpc, "guest.rollback", rounds, chance, lambda: ready(snapshot="base"), wrong)

    def ready_to_clone():
        if site.rpc.guest("twin"):
            Guest(site, "twin").delete()
        return ready(name="twin")

    def wrong_after_clone():
        if site.rpc.guest("twin"):
            marks = Guest(site, "twin").read(False)
            if marks != guest.read(True):
                return [marks]
            Guest(site, "twin").delete()
        return wrong() or [name for name in guest.snapshots() if name != "base"]

    kill_rounds(f"a running VM on {kind}", site.rpc, "guest.clone", rounds, chance, ready_to_clone, wrong_after_clone)
    site.must("guest.stop", guest="web")
    guest.delete()


# ---- send and receive ----

def pipe(site, sender, receiver, between="cat"):
    catalog = json.dumps({kind: {"kind": kind, "parameters": more} for kind, more in site.parameters.items()})
    probe = f'{site.lab.build}/tests/e2e/volume-probe "$1"'
    script = f"{probe} send {sender} | tee /tmp/stream | {between} | {probe} {receiver}"
    return site.lab.try_run("bash", "-o", "pipefail", "-c", script, "bash", catalog)


def delete(site, storage):
    for volume in site.volumes(storage):
        if "copy" in volume:
            site.must("volume.delete", volume=f"{storage}:{volume}", confirm=f"{storage}:{volume}")


def transfer_disks(site, source, targets):
    """Between the snapshots a block changes, one becomes zeros, and the disk grows."""
    full = site.must("volume.create", storage=source, name="origin", size=32 * MIB)["result"]["volume"]
    volume = full.partition(":")[2]
    site.volume_io(source, volume, "write -P 1 1M 4k", "write -P 1 20M 64k")
    site.must("volume.snapshot", volume=full, snapshot="one")
    site.must("volume.resize", volume=full, size=40 * MIB)
    site.volume_io(source, volume, "write -P 2 1M 4k", "write -z 20M 64k", "write -P 2 36M 4k")
    site.must("volume.snapshot", volume=full, snapshot="two")
    site.volume_io(source, volume, "write -P 3 1M 4k")
    for target in targets:
        what, form = f"{source} to {target}", FORMATS.get(target, "raw")
        send, before = f"{source} {volume} {target} {form}", site.leftovers(target)

        def copy():
            return next(name for name in site.volumes(target) if "copy" in name)

        def content(*places):
            return first_bytes(site.volume_io(target, copy(), *(f"read -v {place}M 1" for place in places)))

        lib.fails(f"{what}: a stream that is cut off fails",
                  pipe(site, f"{send} history", f"receive {target} copy {form}", "head -c -30"))
        same(f"{what}: and leaves nothing", before, site.leftovers(target))
        lib.succeeds(f"{what}: with its history", pipe(site, f"{send} history", f"receive {target} copy {form}"))
        check(f"{what}: holes are not sent", int(site.lab.run("stat", "-c", "%s", "/tmp/stream")) < 4 * MIB)
        same(f"{what}: it has the present", [3, 0, 2], content(1, 20, 36))
        site.must("volume.rollback", volume=f"{target}:{copy()}", snapshot="one")
        same(f"{what}: and the past", [1, 1], content(1, 20))
        delete(site, target)
        lib.succeeds(f"{what}: one snapshot", pipe(site, f"{send} one", f"receive {target} copy {form}"))
        lib.fails(f"{what}: a damaged increment fails", pipe(
            site, f"{send} two one", f"increment {target} {copy()}", r"tr '\2' '\4'"))
        same(f"{what}: and leaves the base", [1, 1], content(1, 20))
        lib.succeeds(f"{what}: an increment", pipe(site, f"{send} two one", f"increment {target} {copy()}"))
        same(f"{what}: has what changed", [2, 0, 2], content(1, 20, 36))
        delete(site, target)
    site.must("volume.delete", volume=full, confirm=full)


if __name__ == "__main__":
    print(manual_table(), end="")
