#!/usr/bin/env python3
# long: libguestfs builds and boots its appliance, under emulation
"""test_backup_files_vm.py - single files come out of a VM's backup: from partitions, LVM and a second disk, by one
appliance that reads chunks as it needs them."""
import io
import json
import subprocess
import tarfile

import lib
from backup_servers import Server
from lib import becomes, check, done, eventually, holds, same
from making import IMAGES, MIB, inside

WORK = "/srv/local/work"
# A node has a kernel, which libguestfs takes for its appliance. Those of the lab have none.
KERNEL = f"""mkdir {WORK} && cd {WORK} && dpkg -x "$1" kernel && mkdir -p /lib/modules &&
modules=$(find kernel -type d -path '*/lib/modules' -prune) &&
cp -a kernel/boot/vmlinuz-* /boot && cp -a "$modules"/* /lib/modules && depmod "$(ls "$modules")" """
# libguestfs makes the disks too: this kernel has no device mapper.
DISKS = """
run
part-init /dev/sda mbr
part-add /dev/sda p 2048 32767
part-add /dev/sda p 32768 -1
mkfs ext2 /dev/sda1 label:boot
pvcreate /dev/sda2
vgcreate vg /dev/sda2
lvcreate root vg 32
mkfs ext4 /dev/vg/root
mkfs ext4 /dev/sdb label:data
mkfs ext4 /dev/sdc
mount /dev/vg/root /
mkdir /etc
mkdir /bin
mkdir /boot
mkdir /srv
mkdir /lost
mkdir /second
mkdir /third
mount /dev/sda1 /boot
mount /dev/sdb /srv
mount /dev/sdc /third
write /third/which third
write /etc/fstab "/dev/vg/root / ext4 defaults\\nLABEL=boot /boot ext2 defaults\\nLABEL=data /srv ext4 defaults\\n"
write-append /etc/fstab "/dev/vg/gone /lost ext4 defaults\\n"
write-append /etc/fstab "/dev/sdb /second ext4 defaults\\n/dev/sdc /third ext4 defaults\\n"
write /etc/hostname "web\\n"
write /boot/menu kernel
chown 33 44 /etc/hostname
chmod 0640 /etc/hostname
setxattr user.origin kept 4 /etc/hostname
write "/etc/odd\\x1b\\xff" odd
ln-s /srv/large /etc/link
upload large /srv/large
"""


def get(lab, backup, path):
    return lab.try_run("gantry", "backup", "get", backup, path, text=False)


def files(lab, backup, path):
    return {row["name"]: row for row in json.loads(lab.run("gantry", "backup", "files", backup, path, "--json"))}


def appliances(lab):
    return lab.sh("pgrep qemu-system; true").split()


def through_time(lab, backup):
    same("a search covers all file systems", ["/boot/menu"],
         [row["path"] for row in lab.gantry_json("backup", "find", "web", "men?")])
    same("a link has a version", ["/srv/large"],
         [row["target"] for row in lab.gantry_json("backup", "versions", "web", "/etc/link")])

    # The lab's VM has only busybox, so it gets GNU tar from a container's backup.
    lab.ct("giver", "--wait")
    programs = lab.sh("ldd /usr/bin/tar | grep -oE '/[^ ]*lib(acl|selinux|pcre)[^ ]*'").split() + ["/usr/bin/tar"]
    lab.run("cp", "-L", "--parents", "--remove-destination", *programs, "/var/lib/lxc/giver/rootfs")
    tools = lab.gantry("backup", "run", "giver").strip()
    lab.vm("taker", "--wait")
    eventually(lambda: inside(lab, "taker", "echo up"))
    for path in programs:
        lab.gantry("backup", "restore-file", tools, path, "--into", "taker")

    ended = lab.try_gantry("backup", "restore-file", backup, "/etc/hostname", "--into", "taker")
    check("a file goes into a VM, without a warning", ended.returncode == 0 and "arning" not in ended.stderr, ended)
    same("with its owner and mode", "640 33 44 web",
         inside(lab, "taker", "echo $(stat -c '%a %u %g' /etc/hostname; cat /etc/hostname)"))
    for name in ("taker", "giver"):
        lab.gantry("guest", "stop", name, "--yes")

    lib.succeeds("and a directory into a container",
                 lab.try_gantry("backup", "restore-file", backup, "/etc", "--into", "giver"))
    same("with its attributes", "kept",
         lab.run("getfattr", "--only-values", "-n", "user.origin", "/var/lib/lxc/giver/rootfs/etc/hostname"))
    lab.gantry("guest", "delete", "taker", "--confirm", "taker")


def off_site(lab, rpc):
    """Encrypted, on a server, and without the disk in the middle."""
    rpc.call("storage.add", storage="pbs", **Server(lab, lab("addr", "node1")).settings())
    rpc.call("backup.key_create", name="main")
    rpc.call("backup.encrypt", storage="pbs", key="main")
    backup = done("it is backed up off site, without a disk", rpc, "backup.run", guest="web", storage="pbs",
                  exclude_disks=["sdb"])["result"]["backup"]
    same("the disk after it is still the fstab's /dev/sdc", b"third", get(lab, backup, "/third/which").stdout)
    ended = get(lab, backup, "/second/which")
    check("and does not take its place", ended.returncode == 5 and b"mounted at /second" in ended.stderr, ended)


def test(lab):
    home = f"{lib.LAB_DIRECTORY}/ws/home"
    subprocess.run("apt-get -qq -o APT::Sandbox::User=root download "
                   "$(LC_ALL=C apt-cache depends linux-image-cloud-amd64 | awk '/Depends:/ {print $2; exit}') && "
                   "mv linux-image-*.deb kernel.deb", shell=True, check=True, cwd=home)
    with open(f"{home}/kernel.deb", "rb") as package:
        lab.run("sh", "-c", "cat >/srv/local/kernel.deb", stdin=package)
    lab.sh(KERNEL, "/srv/local/kernel.deb")
    rpc = lab.rpc()
    lab.run("gantry", "guest", "create", "vm", "web", "--disk", "64M", "--memory", "64M", "--storage", "local")
    eventually(lambda: rpc.guest("web"))
    for size in (64, 8):
        done("a VM gets another disk", rpc, "guest.disk_add", guest="web", size=size * MIB)
    first, second, third = (disk["where"] for disk in rpc.call("guest.disks", guest="web")["disks"]
                            if disk.get("where"))
    lab.sh(f"head -c 30M /dev/urandom >{WORK}/large")
    lab.run("sh", "-c", f"cd {WORK} && guestfish --format=qcow2 -a {first} -a {second} -a {third}", input=DISKS)
    backup = done("and is backed up", rpc, "backup.run", guest="web")["result"]["backup"]

    same("/etc is listed, from LVM", ["fstab", "hostname", "link", r"odd\x1b\xff"], list(files(lab, backup, "/etc")))
    first = appliances(lab)
    same("files come from each file system of its fstab", [b"web\n", b"kernel", b"odd"],
         [get(lab, backup, path).stdout for path in ("/etc/hostname", "/boot/menu", r"/etc/odd\x1b\xff")])
    lib.succeeds("a link leads to a large file on the second disk",
                 lab.try_run("sh", "-c", f"gantry backup get {backup} /etc/link | cmp - {WORK}/large"))
    with tarfile.open(fileobj=io.BytesIO(get(lab, backup, "/etc").stdout)) as tar:
        same("a directory is a tar", b"web\n", tar.extractfile("./hostname").read())
    same("@ lists the file systems", {"@sda1": "ext2", "@sdb": "ext4", "@sdc": "ext4", "@vg-root": "ext4"},
         {name: row["target"] for name, row in files(lab, backup, "@").items()})
    same("each of which can be read alone", b"kernel", get(lab, backup, "@sda1/menu").stdout)
    holds("a file system that is missing is told", "mounted at /lost",
          lab.try_run("gantry", "backup", "files", backup, "/lost").stderr)
    same("a missing file is not found", 5, get(lab, backup, "/etc/nosuch").returncode)
    lab.sh(f"gantry backup get {backup} /srv/large | head -c 1 >/dev/null")
    same("a reader that leaves early does no harm", b"web\n", get(lab, backup, "/etc/hostname").stdout)
    check("one appliance has done all that", len(first) == 1 and first == appliances(lab), (first, appliances(lab)))
    same("and is no guest", ["web"], lab.virsh("list", "--all", "--name").split())
    through_time(lab, backup)

    lab.sh(f"mv {IMAGES}/backup/.chunks/* {WORK}")
    ended = get(lab, backup, "@sdb/large")
    check("chunks are read when they are needed, and a missing one is named",
          ended.returncode and b"chunk" in ended.stderr, ended.stderr)
    off_site(lab, rpc)
    becomes("each appliance ends when it is idle, and leaves nothing", "",
            lambda: lab.sh("ls /var/lib/gantry/appliances; pgrep -a 'qemu-system|gantryd-applian'; true"), 400)


lib.run(test)
