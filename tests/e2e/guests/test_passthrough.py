#!/usr/bin/env python3
"""test_passthrough.py - what guests get of their node, as they or QEMU report it: disks, directories and device files,
by path and by mapping; NUMA, pinning and limits; what is pending; protection. PCI and USB: tests/vmlab/hardware.sh."""
import lib
from lib import becomes, check, done, holds, refused, same
from making import MIB, inside, media, monitor

USER_DATA = "#cloud-config\nwrite_files:\n  - path: /etc/motd\n    content: <mine> & yours\n"
READ_RAW = "for disk in /dev/sd?; do head -c 3 $disk | grep raw; done; :"
PERL = ('lib=/host/lib/x86_64-linux-gnu; '
        'LC_ALL=C $lib/ld-linux-x86-64.so.2 --library-path $lib /host/bin/perl -e "$1"')
KEYCTL = 'print syscall(250, 0, -3, 1) > 0 ? "works" : $!'  # the identifier of the session's keyring, on amd64


def pending(rpc, guest):
    return sorted(one["item"] for one in rpc.call("guest.pending", guest=guest)["pending"])


def unchanged(what, rpc, guest):
    same(what, ([], {}), (pending(rpc, guest), rpc.call("guest.fields", guest=guest)["pending"]))
    becomes("nor does its row in the list", False, lambda: rpc.guest(guest)["pending"])


def words(task):
    return " ".join((task.get("result") or {}).get("warnings", []))


def stop(rpc, guest):
    done(f"{guest} stops", rpc, "guest.stop", guest=guest)
    same("and is seen so", "stopped", rpc.state(guest))


def obstacles(lab, guest, *options):
    """Of a migration that must be refused."""
    ended = lab.try_run("gantry", "guest", "migrate", guest, "node2", "--yes", *options)
    return ended.stdout + ended.stderr if ended.returncode else "it has migrated"


def new_disk(lab):
    """A block device of node1's; the lab detaches it in the end."""
    return lab.sh('file=$(mktemp -p /srv/local) && truncate -s 8M "$file" && losetup --find --show "$file"')


def mappings(lab, rpc, admin):
    lab.sh("mkdir -m 777 /srv/local/one && echo first >/srv/local/one/word")
    lab.sh("mkdir -m 777 /srv/local/two && echo second >/srv/local/two/word", node="node2")
    refused("only root adds a mapping", "not-allowed", "only root", admin, "mapping.add", mapping="media",
            source="/etc")
    refused("of something that is there", "not-found", "No such file", rpc, "mapping.add", mapping="media",
            source="/srv/local/two")
    lab.run("gantry", "mapping", "add", "media", "/srv/local/one")
    becomes("the other node knows it", True, lambda: "/srv/local/one" in lab.run("gantry", "mapping", "ls",
                                                                                 node="node2"))
    listed = {one["source"] for one in rpc.call("node.devices")["devices"] if one["kind"] == "pci"}
    same("the node's PCI devices are listed, but for bridges",
         set(lab.sh("cd /sys/bus/pci/devices && grep -L ^0x06 */class | cut -d/ -f1").split()), listed)


def vm(lab, rpc, admin):
    lab.sh('printf %s "$1" >/root/user.yaml', USER_DATA)
    lab.run("gantry", "guest", "create", "vm", "web", "--image", "tiny", "--memory", "256M", "--read-iops", "900",
            "--machine-type", "pc-q35-6.2", "--userdata", "/root/user.yaml", "--user", "anna")
    becomes("a VM is there", "stopped", lambda: rpc.state("web"))
    refused("an admin gives it no path", "not-allowed", "only root", admin, "guest.device_add", guest="web",
            source="/etc")
    spec = admin.call("guest.spec", guest="web")["spec"]
    for part in ({"devices": [{"kind": "directory", "source": "/etc"}]},
                 {"disks": spec["disks"] + [{"passthrough": True, "volume": "/dev/loop0"}]}):
        refused("nor by a spec", "not-allowed", "only root", admin, "guest.change", guest="web", spec=spec | part)
    done("but a mapping", admin, "guest.device_add", guest="web", source="media")
    done("it starts", rpc, "guest.start", guest="web")
    becomes("it reads the node's directory", "first",
            lambda: inside(lab, "web", "mkdir -p /m; mount -t virtiofs media /m; cat /m/word"), 600)
    same("and writes there", "back", inside(lab, "web", "echo back >/m/new") or lab.sh("cat /srv/local/one/new"))
    same("its machine has its version", "pc-q35-6.2-machine",
         monitor(lab, "web", "qom-get", path="/machine", property="type"))
    same("cloud-init gets its user data as it is", USER_DATA.strip(), inside(lab, "web", "cat /root/user-data"))
    holds("and the other settings beside it", '"anna"', inside(lab, "web", "cat /root/vendor-data"))
    same("a viewer does not read it", "**********",
         lab.rpc(user="viewer").call("guest.spec", guest="web")["spec"]["userdata"])
    unchanged("nothing is pending", rpc, "web")
    refused("its memory cannot be saved", "state", "while it has the node's /srv/local/one", rpc, "guest.save",
            guest="web")
    holds("nor migrate", "it shares a directory of this node (virtiofs0)", obstacles(lab, "web"))


def limits(lab, rpc):
    def found():
        disk = next(block["inserted"] for block in monitor(lab, "web", "query-block") if not block["inserted"]["ro"])
        return disk["iops_rd"], disk["bps_wr"]
    same("QEMU limits its disk", (900, 0), found())
    done("another limit is set", rpc, "guest.disk_set", guest="web", disk="sda", write_bps=5 * MIB)
    same("at once", (900, 5 * MIB), found())
    done("and the first removed", rpc, "guest.disk_set", guest="web", disk="sda", unset=["read_iops"])
    same("at once too", (0, 5 * MIB), found())
    unchanged("which leaves nothing pending", rpc, "web")


def waiting(lab, rpc):
    done("it is changed", rpc, "guest.configure", guest="web", scsi_controller="vmpvscsi", affinity="0")
    holds("a disk that has to wait says so", "pending until web is shut down and started again: sdc",
          words(done("it gets a SATA disk", rpc, "guest.disk_add", guest="web", size=MIB, bus="sata")))
    same("all that waits is listed", ["affinity", "scsi_controller", "sdc"], pending(rpc, "web"))
    holds("with both values", "virtio-scsi vmpvscsi", " ".join(lab.run("gantry", "guest", "pending", "web").split()))
    lab.run("gantry", "guest", "revert", "web", "sdc")
    same("one is discarded", ["affinity", "scsi_controller"], pending(rpc, "web"))
    refused("only what waits can be", "not-found", "no pending change of memory", rpc, "guest.revert", guest="web",
            items=["memory"])
    done("the rest is", rpc, "guest.revert", guest="web")
    unchanged("and nothing is pending", rpc, "web")


def host_disk(lab, rpc):
    disk, mounted = new_disk(lab), new_disk(lab)
    lab.sh('echo raw | dd of="$1" conv=fsync 2>&1 && mkfs.ext4 -q "$2" && mkdir /run/m && mount "$2" /run/m', disk,
           mounted)
    refused("a disk that the node has mounted is refused", "state", "the node uses the disk", rpc, "guest.device_add",
            guest="web", source=mounted)
    lab.sh('umount /run/m && losetup -d "$1"', mounted)
    name = done("another is added", rpc, "guest.device_add", guest="web", source=disk)["result"]["device"]
    becomes("the VM reads it", "raw", lambda: inside(lab, "web", READ_RAW))
    unchanged("with nothing pending", rpc, "web")
    refused("it is not moved", "state", "neither resizes nor moves", rpc, "guest.disk_move", guest="web", disk=name,
            storage="local")
    cpu = lab.sh("sed -n 's/^Cpus_allowed_list:.\\([0-9]*\\).*/\\1/p' /proc/self/status")
    done("a second VM is made", rpc, "guest.create", type="vm", name="other", disk=MIB, memory=64 * MIB,
         cpu="host-model", scsi_controller="lsisas1068", balloon=32 * MIB, sockets=2, numa=True, affinity=cpu)
    refused("which does not get it", "busy", "the running vm web has", rpc, "guest.device_add", guest="other",
            source=disk)
    holds("a snapshot says that it lacks it", f"{name} is the node's {disk}",
          words(done("a snapshot is taken", rpc, "guest.snapshot", guest="web", name="s")))
    done("the running VM gives it back", rpc, "guest.device_remove", guest="web", device=name)
    becomes("and no longer sees it", "", lambda: inside(lab, "web", READ_RAW))
    done("now the other gets it", rpc, "guest.device_add", guest="other", source=disk)
    done("and starts", rpc, "guest.start", guest="other", paused=True)
    holds("with its controller", "mptsas1068", monitor(lab, "other", "qom-list", path="/machine/peripheral"))
    cpus = monitor(lab, "other", "query-cpus-fast")
    same("each socket a NUMA node", [0, 1], [one["props"]["node-id"] for one in cpus])
    holds("its CPUs pinned", f"Cpus_allowed_list:\t{cpu}\n", lab.sh(f"cat /proc/{cpus[1]['thread-id']}/status"))
    unchanged("and nothing pending", rpc, "other")
    stop(rpc, "web")
    done("a rollback gives the disk back", rpc, "guest.rollback", guest="web", snapshot="s")
    refused("so the first cannot start", "state", "both write to", rpc, "guest.start", guest="web")
    stop(rpc, "other")
    holds("a disk that is not mapped does not migrate", "a device of this node is passed through",
          obstacles(lab, "other", "--with-disks"))
    backup = done("a backup is made", rpc, "backup.run", guest="other", storage="local")
    holds("without it", "is not in the backup: it is a disk of the node", words(backup))
    refused("which needs trust", "state", "a disk of the node", rpc, "backup.restore", storage="local",
            backup=backup["result"]["backup"])
    holds("a clone says that it shares it", f"is the node's {disk}",
          words(done("it is cloned", rpc, "guest.clone", guest="other", name="twin", accept=["shared-bind"])))
    done("the clone is deleted", rpc, "guest.delete", guest="twin", confirm="twin", all_disks=True)
    same("and the disk is as it was", "raw", lab.sh('head -c 3 "$1"', disk))
    done("huge pages are asked for", rpc, "guest.configure", guest="other", hugepages="1G", memory=1 << 40)
    refused("which the node lacks", "state", "huge pages of 1G", rpc, "guest.start", guest="other")
    refused("memory that does not fit them is refused", "params", "whole number of huge pages", rpc, "guest.configure",
            guest="other", memory=64 * MIB)
    return backup["result"]["backup"]


def protection(lab, rpc, backup):
    operator = lab.rpc(user="operator")
    operator.call("guest.set", guest="other", protection=True)
    volume = rpc.call("guest.disks", guest="other")["disks"][0]["volume"]
    spec = rpc.call("guest.spec", guest="other")["spec"]
    for method, params in (("guest.delete", dict(guest="other", confirm="other")),
                           ("guest.disk_detach", dict(guest="other", disk="sda")),
                           ("guest.change", dict(guest="other", spec=spec | {"disks": [], "boot": []})),
                           ("volume.delete", dict(volume=volume, confirm=volume)),
                           ("backup.restore", dict(storage="local", backup=backup, over="other"))):
        refused(f"protection refuses {method}", "state", "it is protected", rpc, method, **params)
    refused("an operator cannot switch it off", "not-allowed", "admin", operator, "guest.set", guest="other",
            protection=False)
    number = rpc.guest("other")["id"].split("/")[1]
    for change in (["--protection", "0"], ["--delete", "protection"]):
        holds("nor through Proxmox's API", "needs the role admin",
              lab.try_run("runuser", "-u", "operator", "--", "qm", "set", number, *change).stderr)
    lab.run("qm", "set", number, "--protection", "0")
    done("an admin can", rpc, "guest.delete", guest="other", confirm="other", all_disks=True)


def container(lab, rpc, admin):
    done("a container runs", rpc, "guest.create", type="ct", name="box", template="busybox", unprivileged=False,
         start=True)
    done("it gets a mapped directory", admin, "guest.device_add", guest="box", source="media", target="/media",
         readonly=True)
    same("at once, to read", "first", inside(lab, "box", "cat /media/word; ! touch /media/x 2>/dev/null"))
    done("and the node's programs", rpc, "guest.device_add", guest="box", source="/usr", target="/host", readonly=True)
    same("keyctl works", "works", inside(lab, "box", PERL, KEYCTL))
    done("which are taken away", rpc, "guest.device_remove", guest="box", device="/host")
    unchanged("with nothing pending", rpc, "box")
    done("it gets a device file", rpc, "guest.device_add", guest="box", source="/dev/net/tun")
    done("and FUSE, and loses keyctl", rpc, "guest.configure", guest="box", fuse=True, keyctl=False)
    same("all three wait", ["dev0", "fuse", "keyctl"], pending(rpc, "box"))
    holds("it does not migrate to a node without the mapping", "lacks the mapping media", obstacles(lab, "box"))
    lab.run("gantry", "mapping", "add", "media", "/srv/local/two", "--node", "node2")
    lab.run("gantry", "guest", "migrate", "box", "node2", "--yes")
    becomes("with it, it has that node's directory, and opens both devices", "second",
            lambda: inside(lab, "box", ": <>/dev/net/tun && : <>/dev/fuse && cat /media/word"))
    other = lab.rpc("node2")
    unchanged("with nothing pending", other, "box")
    done("it gets that node's programs", other, "guest.device_add", guest="box", source="/usr", target="/host",
         readonly=True)
    same("keyctl is gone", "Function not implemented", inside(lab, "box", PERL, KEYCTL))
    stop(other, "box")
    lab.run("mkdir", "/srv/local/gone", node="node2")
    done("it gets a directory", other, "guest.device_add", guest="box", source="/srv/local/gone", target="/gone")
    lab.run("rmdir", "/srv/local/gone", node="node2")
    refused("that vanishes, and the start names the remedy", "failed", "guest device-remove box /gone", other,
            "guest.start", guest="box")
    same("Settings marks it", ["/gone"], other.call("doctor.guest", guest="box")["missing"])
    lab.run("mkdir", "/srv/local/gone", node="node2")
    other.call("mapping.remove", mapping="media", node="node2")
    same("and a mapping that the node lacks", ["/media"], other.call("doctor.guest", guest="box")["missing"])
    refused("without it, it does not start", "not-found", "no mapping media on this node", other, "guest.start",
            guest="box")


def test(lab):
    media(lab)
    rpc = lab.rpc()
    lab.run("gantry", "role", "set", "outsider", "admin")
    lab.sh("usermod -aG gantry outsider")
    admin = lab.rpc(user="outsider")
    check("there is an admin who is not root", admin.hello["role"] == "admin")
    mappings(lab, rpc, admin)
    vm(lab, rpc, admin)
    limits(lab, rpc)
    waiting(lab, rpc)
    protection(lab, rpc, host_disk(lab, rpc))
    container(lab, rpc, admin)


lib.run(test, nodes=2, cluster=True)
