"""other_host.py - a lab node laid out as a Proxmox VE or an ESXi host, and a workstation that imports from it over a
wire that can be cut. Neither product runs in the lab: other_tools.py stands in for their commands."""
import json
import os
import pathlib
import shlex
import struct
import subprocess

import lib
from terminal import GANTRY

TOOLS = os.path.join(lib.HERE, "other_tools.py")
IMAGES = "/srv/local/vz/images"
ONE = "/vmfs/volumes/datastore1"
MIB = 1 << 20


class Host:
    def __init__(self, lab, node, *tools):
        self.lab, self.node = lab, node
        self.put("/opt/other_tools", pathlib.Path(TOOLS).read_text())
        self.sh('chmod 755 /opt/other_tools; mkdir -p -m 1777 /run/guests; '
                'for tool; do ln -sfn /opt/other_tools "/usr/local/bin/$tool"; done', "in-vm", *tools)

    def sh(self, script, *words):
        return self.lab.sh("set -e\n" + script, *words, node=self.node)

    def put(self, path, text):
        self.lab.run("sh", "-c", 'mkdir -p "${1%/*}" && cat >"$1"', "sh", path, input=text, node=self.node)

    def boot(self, number, *drives, user="root"):
        """The lab's VM, whose /data is the last drive."""
        built = self.lab("image").split()[-1]
        kernel = subprocess.check_output(["bash", "-c", '. "$0"; echo $KERNEL_WORDS tsc=unstable',
                                          f"{lib.HERE}/../lab/lib/image.sh"], text=True).strip()
        words = [word for drive in drives[:-1] for word in ("-drive", drive + ",if=none")]
        self.sh('exec "$@" </dev/null >/dev/null', "setpriv", f"--reuid={user}", "qemu-system-x86_64", "-accel",
                "tcg,tb-size=32", "-m", "96", "-nodefaults", "-display", "none", "-daemonize", "-pidfile",
                f"/run/guests/{number}.pid", "-kernel", f"{built}/vmlinuz", "-initrd", f"{built}/initrd", "-append",
                kernel, *words, "-drive", drives[-1] + ",if=virtio", "-chardev",
                f"socket,id=agent,path=/run/guests/{number}.agent,server=on,wait=off", "-device", "virtio-serial",
                "-device", "virtserialport,chardev=agent,name=org.qemu.guest_agent.0")

    def in_vm(self, number, script):
        """What it says; None while the VM does not answer."""
        ended = self.lab.try_run("in-vm", number, script, node=self.node)
        return ended.stdout.strip() if ended.returncode == 0 else None

    def serve(self, number, *image):
        """A VM without a system: qemu-nbd holds the image, and write() writes to it as a guest would."""
        self.sh('number=$1; shift; qemu-nbd --fork -t --pid-file /run/guests/$number.pid '
                '-k /run/guests/$number.nbd "$@" </dev/null >/dev/null 2>&1', number, *image)

    def write(self, number, *commands):
        self.sh('exec qemu-io -f raw "$@"', *[word for command in commands for word in ("-c", command)],
                f"nbd+unix://?socket=/run/guests/{number}.nbd")


def proxmox(lab, node, storages=""):
    host = Host(lab, node, "qm", "pct", "pvesm")
    host.sh("! mountpoint -q /etc/pve || gantry-pvefs --unmount")
    host.put("/etc/pve/storage.cfg", "dir: local\n\tpath /srv/local/vz\n\tcontent images,rootdir\n\n" + storages)
    host.sh(f"mkdir -p /etc/pve/nodes/pve1/qemu-server /etc/pve/nodes/pve1/lxc {IMAGES}; cd /etc/pve; "
            "ln -s nodes/pve1/qemu-server nodes/pve1/lxc .")
    return host


def esxi(lab, node, table):
    """Its user, outsider, has busybox for a shell, and can't read the files that a running VM writes to, as on VMFS."""
    host = Host(lab, node, "vim-cmd", "esxcli")
    host.put("/opt/esxi/sh", '#!/bin/sh\nPATH=/opt/esxi exec /usr/bin/busybox sh "$@"\n')
    host.put("/etc/vmware/getallvms", table)
    host.sh(f"""cd /opt/esxi; chmod 755 sh; ln -s /usr/local/bin/vim-cmd /usr/local/bin/esxcli .
        for applet in dd md5sum stat which; do ln -s /usr/bin/busybox $applet; done
        usermod -s /opt/esxi/sh outsider; mkdir -p /vmfs/volumes /srv/local/one; ln -s /srv/local/one {ONE}""")
    return host


def vmx(name, network, mac, *disks):
    keys = {".encoding": "UTF-8", "config.version": "8", "virtualHW.version": "19", "displayName": name,
            "guestOS": "debian12-64", "memSize": "128", "scsi0.present": "TRUE", "scsi0.virtualDev": "pvscsi",
            "ethernet0.present": "TRUE", "ethernet0.virtualDev": "vmxnet3", "ethernet0.networkName": network,
            "ethernet0.addressType": "generated", "ethernet0.generatedAddress": mac}
    for unit, disk in enumerate(disks):
        keys |= {f"scsi0:{unit}.present": "TRUE", f"scsi0:{unit}.fileName": disk,
                 f"scsi0:{unit}.deviceType": "scsi-hardDisk"}
    return "".join(f'{key} = "{value}"\n' for key, value in keys.items())


def descriptor(size, extent, parent=None):
    kind, ids = ("vmfs", "CID=11111111\nparentCID=ffffffff") if not parent else (
        "vmfsSparse", f'CID=22222222\nparentCID=11111111\nparentFileNameHint="{parent}"')
    return (f'# Disk DescriptorFile\nversion=1\nencoding="UTF-8"\n{ids}\ncreateType="{kind}"\n\n'
            f'# Extent description\nRW {size // 512} {kind.upper()} "{extent}"\n\n#DDB\nddb.adapterType = "lsilogic"\n')


def snapshot(host, base, size):
    """What vim-cmd vmsvc/snapshot.create leaves on VMFS 5: an empty delta, with grains of one sector. It has all its
    tables already, since QEMU, which runs the VM here, adds none."""
    name = base.rpartition("/")[2]
    tables = range(5, 5 + 32 * -(-size // 512 // 4096), 32)
    head = struct.pack("<4s7I", b"COWD", 1, 3, size // 512, 1, 4, len(tables), tables.stop).ljust(2048, b"\0")
    host.put(f"{base}-000001.vmdk", descriptor(size, f"{name}-000001-delta.vmdk", f"{name}.vmdk"))
    host.sh('printf "$2" >"$1"; truncate -s "$3" "$1"', f"{base}-000001-delta.vmdk",
            "".join(f"\\{byte:03o}" for byte in head + struct.pack(f"<{len(tables)}I", *tables)), tables.stop * 512)


def lock(host, number, *files):
    host.put(f"/run/guests/{number}.locked", "\n".join(files))
    host.sh('chmod 0 "$@"; chown outsider /run/guests/*', *files)


class Wire:
    """The way from the workstation to a node, as a name of its ssh configuration; or to a Unix socket."""

    def __init__(self, lab, name, node, user="root", socket=None):
        self.lab, self.name = lab, name
        home = pathlib.Path(lib.LAB_DIRECTORY, "ws/home")
        self.control = home / f"wire-{name}"
        if not (home / "wire").exists():
            (home / "wire").write_text(pathlib.Path(TOOLS).read_text())
            (home / "wire").chmod(0o755)
        config = home / ".ssh/config"
        config.write_text(f"Host {name}\nHostName {node}\nUser {user}\nStrictHostKeyChecking accept-new\n"
                          f"ProxyCommand {home}/wire {socket or '%h'} %p {self.control}\nHost *\n" + config.read_text())

    def hold_after(self, size):
        """Of the next connection; counting begins anew."""
        self.control.with_suffix(".bytes").write_text("")
        self.control.write_text(str(size))

    def await_held(self, running=None):
        held = self.control.with_suffix(".held")
        lib.until(lambda: held.exists() or running and running.poll() is not None, "the wire stands still")
        if not held.exists():
            raise lib.Failed(f"the import has ended before that: {finish(running)}")

    def cut(self):
        held = self.control.with_suffix(".held")
        pid = held.read_text()
        held.unlink()
        self.lab("ws", "sh", "-c", f"kill {pid}")

    def passed(self):
        return sum(map(int, self.control.with_suffix(".bytes").read_text().split()))


def begin(lab, line, node="node1"):
    return lab.popen("ws", GANTRY, "-H", node, "import", *shlex.split(line), stdin=subprocess.DEVNULL,
                     stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def finish(running):
    said, complained = running.communicate(timeout=lib.TASK)
    return subprocess.CompletedProcess(running.args, running.returncode, said, complained)


def run(lab, line):
    return finish(begin(lab, line))


def listed(lab, source):
    """The rows by their ids."""
    ended = run(lab, f"{source} --json")
    if ended.returncode:
        raise lib.Failed(ended)
    found = json.loads(ended.stdout)
    return {row["id"]: row for row in (found["guests"] if isinstance(found, dict) else found)}


def last_task(rpc):
    return max((task for task in rpc.call("task.list")["tasks"] if task["method"] == "import.guest"),
               key=lambda task: task["id"])


def last_log(lab, rpc):
    return lab.run("gantry", "task", "log", last_task(rpc)["id"])


def disk_of(rpc, guest, index=0):
    """Its path on the node."""
    return rpc.call("guest.disks", guest=guest)["disks"][index]["where"]


def content(lab, *image, node="node1"):
    """The SHA-256 sum of what a guest sees of an image."""
    return lab.sh('raw=$(mktemp -p /srv/local) && qemu-img convert -U "$@" "$raw" && sha256sum <"$raw" && rm "$raw"',
                  *image, node=node)
