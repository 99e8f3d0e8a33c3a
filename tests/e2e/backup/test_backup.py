#!/usr/bin/env python3
"""test_backup.py - guests are saved while they run, read again by a program that shares no code with
Gantry, and restored beside the old ones."""
import json
import subprocess

import lib
from lib import becomes, check, done, eventually, holds, note, refused, same

READER = "/opt/gantry/src/tests/lib/datastore.py"
STORE = "/var/lib/libvirt/images/backup"
IMAGES = "/var/lib/libvirt/images"


def reader(lab, *words):
    return lab.run("python3", READER, *words)


def in_guest(lab, name, script):
    """A shell script in the VM, by its agent; waits for its end."""
    words = {"execute": "guest-exec", "arguments": {"path": "/bin/sh", "arg": ["-c", script], "capture-output": True}}
    pid = json.loads(lab.virsh("qemu-agent-command", name, json.dumps(words)))["return"]["pid"]
    words = json.dumps({"execute": "guest-exec-status", "arguments": {"pid": pid}})

    def ended():
        status = json.loads(lab.virsh("qemu-agent-command", name, words))["return"]
        return status if status["exited"] else None
    status = eventually(ended)
    return status and status["exitcode"] == 0


def monitor(lab, name, command):
    return lab.run("virsh", "qemu-monitor-command", name, json.dumps({"execute": command}))


def disk_is(lab, what, backup, reference):
    """The disk in the backup against a raw image."""
    archive = "drive-virtio0.img.fidx"
    reader(lab, "image", STORE, backup, archive, "/srv/local/saved.raw")
    compared = lab.try_run("cmp", "/srv/local/saved.raw", reference)
    return check(what, compared.returncode == 0, compared.stdout + compared.stderr)


def first_disk(rpc, guest):
    return rpc.call("guest.disks", guest=guest)["disks"][0]["where"]


def copy_paused(lab, disk=f"{IMAGES}/v1.qcow2"):
    """The disk as it is while nobody writes."""
    lab.run("qemu-img", "convert", "-U", "-O", "raw", disk, "/srv/local/was.raw")


# A VM's disks are frozen and nothing of them is read yet: then a socket appears.
VM_FROZEN = 'glob.glob("/run/gantry-backup-*/nbd")'
# Somebody has connected to it: the reading begins.
VM_READ = 'any(" 03 " in line and "/run/gantry-backup-" in line for line in open("/proc/net/unix"))'
# Stops the process of the next backup at a moment. Prints the process.
HOLD = """
import glob, os, signal, time
def read(path):
    try: return open(path).read()
    except OSError: return ""
def tasks():
    return [name[:-5] for name in glob.glob("/proc/[0-9]*/comm") if read(name) == "gantryd-task\\n"]
def opened(end):
    try: return any(os.readlink(link).endswith(end) for task in tasks() for link in glob.glob(task + "/fd/*"))
    except OSError: return False
def runs(program):
    return any(read(name) == program + "\\n" for name in glob.glob("/proc/[0-9]*/comm"))
print("ready", flush=True)
os.nice(-20)
end = time.monotonic() + 240
while not (MOMENT) and time.monotonic() < end: time.sleep(0.002)
for task in tasks():
    os.kill(int(task[6:]), signal.SIGSTOP)
    print(task[6:], flush=True)
"""


def held(lab, rpc, guest="v1", moment=VM_FROZEN, **where):
    """A backup that is stopped at a moment: its task and its process."""
    holder = lab.popen("run", "node1", "python3", "-c", HOLD.replace("MOMENT", moment), stdout=subprocess.PIPE, text=True)
    holder.stdout.readline()
    task = rpc.call("backup.run", guest=guest, **where)["task"]
    process = holder.stdout.readline().strip()
    check("a backup is held", process)
    return task, process


def writes(lab, what):
    """The VM changes what it had, and none of that fails or waits for anybody."""
    return check(what, in_guest(lab, "v1", "dd if=/dev/urandom of=/data/new bs=1M count=20 conv=notrunc && sync"))


def left_in_qemu(lab):
    nodes = monitor(lab, "v1", "query-named-block-nodes")
    return [word for word in ("gantry-cbw", "gantry-scratch", "gantry-snap") if word in nodes]


def saves_a_moment(lab, rpc):
    """What the guest writes once the backup has begun is not in it."""
    lab.virsh("suspend", "v1")
    copy_paused(lab)
    task, process = held(lab, rpc)
    holds("with a filter above the disk", "gantry-cbw-vda", monitor(lab, "v1", "query-named-block-nodes"))
    lab.virsh("resume", "v1")
    writes(lab, "the guest writes meanwhile")
    lab.run("kill", "-CONT", process)
    ended = rpc.call("task.wait", task=task)
    if same("and the backup is good", "done", ended["state"]):
        disk_is(lab, "it is the disk as it was at its beginning", ended["result"]["backup"], "/srv/local/was.raw")
    else:
        note(ended)
    return ended["result"]


def vm(lab, rpc):
    lab.vm("v1", "--start", "--wait")
    first = saves_a_moment(lab, rpc)
    second = done("a second backup", rpc, "backup.run", guest="v1")["result"]
    check("reads only what changed", 0 < second["read"] < first["size"], (first, second))
    third = done("a third one, right after", rpc, "backup.run", guest="v1")["result"]
    check("reads next to nothing", third["read"] <= 8 << 20, third)
    lab.virsh("suspend", "v1")
    fourth = done("a paused VM is saved, too", rpc, "backup.run", guest="v1")["result"]
    copy_paused(lab)
    disk_is(lab, "and what was read piece by piece is the whole disk", fourth["backup"], "/srv/local/was.raw")
    same("it is still paused", "paused", lab.domstate("v1"))
    same("nothing of it is left in QEMU", [], left_in_qemu(lab))
    lab.virsh("resume", "v1")
    return fourth["backup"]


def small_chunks(lab, rpc):
    done("a VM is saved in small chunks", rpc, "backup.run", guest="v1", namespace="small", chunk_size="1M")
    lab.virsh("suspend", "v1")
    done("and again, paused", rpc, "backup.run", guest="v1", namespace="small")
    lab.virsh("qemu-monitor-command", "v1", "--hmp", 'qemu-io -d virtio-disk0/virtio-backend "write -P 7 61M 4k"')
    lab.virsh("qemu-monitor-command", "v1", "--hmp", 'qemu-io -d virtio-disk0/virtio-backend flush')
    copy_paused(lab, first_disk(rpc, "v1"))
    saved = done("and after one write", rpc, "backup.run", guest="v1", namespace="small")["result"]
    same("which costs one small chunk", 1 << 20, saved["read"])
    disk_is(lab, "the backup is the disk", saved["backup"], "/srv/local/was.raw")
    done("it is restored", rpc, "backup.restore", backup=saved["backup"], name="v9")
    same("byte by byte", 0, lab.try_run("qemu-img", "compare", first_disk(rpc, "v9"), "/srv/local/was.raw").returncode)
    saved = done("the chunks become large again", rpc, "backup.run", guest="v1", namespace="small", chunk_size="4M")["result"]
    disk_is(lab, "and that backup is the disk, too", saved["backup"], "/srv/local/was.raw")


def chunk_size(lab, backup):
    """As the header of the disk's index has it."""
    return int(lab.run("od", "-An", "-tu8", "-j72", "-N8", f"{STORE}/{backup}/drive-virtio0.img.fidx"))


def small_chunks_and_the_server(lab, rpc):
    """Proxmox Backup Server opens only indexes with chunks of 4 MiB."""
    def save(what, **params):
        return done(what, rpc, "backup.run", guest="v1", namespace="server", **params)["result"]

    usual = save("a first backup with the defaults")
    same("has the server's chunk size", 4 << 20, chunk_size(lab, usual["backup"]))
    save("one in small chunks", chunk_size="1M")
    same("a clean-up does not mind them", None, done("a clean-up", rpc, "backup.clean")["result"].get("shortfalls"))
    holds("but one for the server does", "--chunk-size 4M", rpc.task("backup.clean", complete=True)["result"].get("shortfalls"))


def disk_outgrows_small_chunks(lab, rpc):
    def save(what, **params):
        return done(what, rpc, "backup.run", guest="v1", namespace="grown", **params)["result"]

    save("a VM is saved in small chunks", chunk_size="1M")
    lab.virsh("blockresize", "v1", "vda", f"{(8 << 40) + (4 << 20)}B")
    grown = save("and again, with more of them than an index holds")
    same("so its disk gets large ones", 4 << 20, chunk_size(lab, grown["backup"]))
    lab.virsh("qemu-monitor-command", "v1", "--hmp", 'qemu-io -d virtio-disk0/virtio-backend "write -P 7 8T 4k"')
    same("its dirty bitmap goes on", 4 << 20, save("after one write")["read"])


def vm_comes_back(lab, rpc, backup):
    restored = done("the VM is restored beside the old one", rpc, "backup.restore", backup=backup, name="v2")
    same("it is there, and off", "stopped", rpc.state("v2"))
    lab.run("qemu-img", "convert", "-O", "raw", first_disk(rpc, "v2"), "/srv/local/v2.raw")
    same("its disk is that of the backup", 0, lab.try_run("cmp", "/srv/local/v2.raw", "/srv/local/was.raw").returncode)
    macs = [lab.sh("virsh dumpxml $1 | grep -o 'mac address=.*'", name) for name in ("v1", "v2")]
    check("it has a MAC of its own", macs[0] != macs[1], macs)
    done("it starts", rpc, "guest.start", guest="v2")
    refused("a name that is taken is refused", "state", "named v1 already", rpc, "backup.restore", backup=backup, name="v1")
    return restored


def vm_is_replaced(lab, rpc, backup):
    number, mac = rpc.guest("v1")["id"], lab.sh("virsh dumpxml v1 | grep -o 'mac address=.*'")
    holds("a VM that runs is not replaced", "not off", rpc.task("backup.restore", backup=backup, over="v1")["error"])
    done("it is off", rpc, "guest.stop", guest="v1")
    done("one of its disks comes back in its place", rpc, "backup.restore", backup=backup, over="v1", disks=["vda"])
    disk = lab.sh("virsh domblklist v1 | awk '$1 == \"vda\" {print $2}'").strip()
    lab.run("qemu-img", "convert", "-O", "raw", disk, "/srv/local/v1.raw")
    same("as it was saved", 0, lab.try_run("cmp", "/srv/local/v1.raw", "/srv/local/was.raw").returncode)
    same("the old disk is still there", 0, lab.try_run("test", "-s", f"{IMAGES}/v1.qcow2").returncode)
    done("then the whole VM", rpc, "backup.restore", backup=backup, over="v1")
    same("which is who it was", (number, mac), (rpc.guest("v1")["id"], lab.sh("virsh dumpxml v1 | grep -o 'mac address=.*'")))
    done("it starts again", rpc, "guest.start", guest="v1")


def container(lab, rpc):
    root = "/var/lib/lxc/c1/rootfs"
    lab.ct("c1", "--start", "--wait")
    lab.sh("mkdir -p $1/data; dd if=/dev/urandom of=$1/data/big bs=1M count=40 2>/dev/null; echo one >$1/data/small;"
           "ln $1/data/small $1/data/same; ln -s small $1/data/link; chown 33:44 $1/data/small; sync", root)
    eventually(lambda: rpc.state("c1") == "running")
    # A file that changed in the last second before a backup is read again by the next.
    eventually(lambda: int(lab.sh("echo $(( $(date +%s) - $(stat -c %Z $1/data/big) ))", root)) > 2)
    first = done("a container is saved while it runs", rpc, "backup.run", guest="c1")["result"]
    same("and runs on", "RUNNING", lab.lxc_state("c1"))
    lab.sh("echo two >$1/data/small", root)
    second = done("and again", rpc, "backup.run", guest="c1")["result"]
    check("only what changed is read", second["read"] < first["read"] / 2 and second["stored"] < 8 << 20, (first, second))
    files = {}
    for line in reader(lab, "tree", STORE, second["backup"], "root").splitlines():
        entry = json.loads(line)
        files[entry["path"]] = entry
    same("the file has its owner", (33, 44), tuple(files["/data/same"].get(k) for k in ("uid", "gid")))
    same("and its second name", "data/same", files["/data/small"].get("link"))
    done("the container is restored beside the old one", rpc, "backup.restore", backup=second["backup"], name="c2")
    same("it is there, and off", "stopped", rpc.state("c2"))
    there = lab.try_run("sh", "-c", "diff -r --no-dereference $0/data $1/data && cat $1/data/link", root, first_disk(rpc, "c2"))
    same("with the same files", "two", there.stdout.strip())
    done("it starts", rpc, "guest.start", guest="c2")
    same("and runs", "RUNNING", lab.lxc_state("c2"))


def container_elsewhere(lab, rpc):
    """Its files are not in its own directory: nobody restored may come to use them."""
    config, old = "/var/lib/lxc/c1/config", "/srv/local/files"
    lab.run("lxc-stop", "-n", "c1", "-k")
    lab.sh("mv /var/lib/lxc/c1/rootfs $2; sed -i 's|^lxc.rootfs.path.*|lxc.rootfs.path = dir:'$2'|' $1", config, old)
    becomes("a container is off", "stopped", lambda: rpc.state("c1"))
    backup = done("its files are saved", rpc, "backup.run", guest="c1")["result"]["backup"]
    done("and restored", rpc, "backup.restore", backup=backup, name="c3")
    holds("to a place of their own", f"dir:{IMAGES}/rootdir/ct-{rpc.guest('c3')['id'][3:]}-disk-0", lab.run("cat", "/var/lib/lxc/c3/config"))
    lab.sh("echo broken >$1/data/small", old)
    done("then in the place of the old ones", rpc, "backup.restore", backup=backup, over="c1")
    same("what was broken is whole", "two", lab.sh("cat $1/data/small", first_disk(rpc, "c1")).strip())
    same("the old files are still there", "broken", lab.sh("cat $1/data/small", old).strip())
    done("it starts with them", rpc, "guest.start", guest="c1")
    same("and runs again", "RUNNING", lab.lxc_state("c1"))


def shown(lab, rpc):
    backups = rpc.call("backup.list")["backups"]
    same("all are listed, and good", {"good"}, {backup["state"] for backup in backups})
    same("those of one guest alone", {"ct/"}, {b["guest"][:3] for b in rpc.call("backup.list", of="c1")["backups"]})
    listed = lab.run("gantry", "backup", "ls")
    holds("the command lists them", "v1", listed)
    last = backups[0]["id"]
    rpc.call("backup.set", backup=last, protected=True, notes="before the upgrade")
    refused("a protected one is kept", "state", "protected", rpc, "backup.delete", backup=last)
    rpc.call("backup.set", backup=last, protected=False)
    rpc.call("backup.delete", backup=last)
    check("a deleted one is gone", last not in [b["id"] for b in rpc.call("backup.list")["backups"]])
    checked = reader(lab, "check", STORE).splitlines()
    same("every chunk of the others is read by other code", len(backups) - 1, len(checked))


def test(lab):
    rpc = lab.rpc()
    backup = vm(lab, rpc)
    vm_comes_back(lab, rpc, backup)
    if lib.QUICK:
        return

    vm_is_replaced(lab, rpc, backup)
    container(lab, rpc)
    container_elsewhere(lab, rpc)
    shown(lab, rpc)
    small_chunks(lab, rpc)
    small_chunks_and_the_server(lab, rpc)
    disk_outgrows_small_chunks(lab, rpc)


if __name__ == "__main__":
    lib.run(test)
