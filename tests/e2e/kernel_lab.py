"""kernel_lab.py - end-to-end tests that need Debian's kernel; see tests/kernel-lab/README.md.

    def test(lab):
        lab.sh("ip link add bond0 type bond")
        rpc = lab.start_agent()
    kernel_lab.run(test)

run() starts the test's file again inside that kernel, so the test is root on the one node there is, and its files
are the node's. Of lib.Lab it has what runs commands and opens sessions: run, sh, try_run and rpc.
"""
import os
import shutil
import subprocess
import sys
import tempfile
import traceback

import lib

BOOT = os.path.join(lib.HERE, "../kernel-lab/boot")
LOG = os.path.join(os.environ.get("LAB_LOGS", "/var/log"), "gantryd.log")


class KernelLab(lib.Lab):
    def __init__(self):
        super().__init__()
        self.agent = None
        # lib enters a node by this script.
        os.makedirs(f"{lib.LAB_DIRECTORY}/node1")
        with open(f"{lib.LAB_DIRECTORY}/node1/enter", "w") as script:
            script.write('exec "$@"\n')
        # A copy, since this kernel does not notice when a build replaces a file that it has cached.
        programs = tempfile.mkdtemp(dir="/run")
        for program in ("agent/gantryd", "tui/gantry"):
            if os.path.exists(f"{lib.BUILD}/{program}"):
                shutil.copy(f"{lib.BUILD}/{program}", programs)
        os.chmod(programs, 0o755)
        os.environ["PATH"] = f"{programs}:{lib.BUILD}/agent:{lib.BUILD}/tui:{os.environ['PATH']}"

    def start_agent(self, config="{}"):
        """Starts gantryd with that text as its gantryd.yaml; a session with it."""
        self.run("groupadd", "--force", "--system", "gantry")
        os.makedirs("/etc/gantry", exist_ok=True)
        with open("/etc/gantry/gantryd.yaml", "w") as file:
            file.write(config)
        with open(LOG, "a") as log:
            self.agent = subprocess.Popen(["gantryd"], stdout=log, stderr=log)
        lib.until(lambda: os.path.exists("/run/gantry.sock") or self.agent.poll() is not None, "gantryd listens")
        if self.agent.poll() is not None:
            raise lib.Failed(f"gantryd has ended: {self.run('tail', LOG)}")
        return self.agent_session()

    def start_libvirt(self):
        """For VMs without a system. Their QEMU runs as root, since this kernel has no udev to say otherwise."""
        with open("/etc/libvirt/qemu.conf", "w") as file:
            file.write('security_driver = "none"\nnamespaces = []\ncgroup_controllers = []\nseccomp_sandbox = 0\n'
                       'stdio_handler = "file"\nuser = "root"\ngroup = "root"\n')
        # QEMU opens disks with O_DIRECT, which the root file system here does not have.
        self.sh('mkfs.ext4 -q "$1" && mount "$1" /var/lib/libvirt/images', self.disk("256M"))
        self.sh("rm -rf /etc/libvirt/qemu/*.xml /etc/libvirt/qemu/networks /etc/libvirt/nwfilter; libvirtd --daemon")
        lib.until(lambda: self.try_run("virsh", "version").returncode == 0, "libvirt answers")

    def thin_pool(self):
        """Makes fast/pool."""
        self.sh('modprobe dm-thin-pool && vgcreate -q fast "$1" && lvcreate -q --size 256M --thinpool pool fast',
                self.disk("512M"))

    def stop_agent(self):
        if self.agent:
            self.agent.terminate()
            self.agent.wait(lib.SLOW)
            self.agent = None

    def disk(self, size):
        """A new, empty block device of that size, as in "1G". What is written to it takes the kernel's memory."""
        self.run("modprobe", "loop")
        return self.sh('file=$(mktemp -p /run) && truncate -s "$1" "$file" && losetup --find --show "$file"', size)


def serve_nfs(lab, exports):
    """Each export is a file system of its own, with that mode and those options."""
    lab.sh("modprobe nfsd && mount -t nfsd nfsd /proc/fs/nfsd && rm -rf /etc/exports.d")
    with open("/etc/exports", "w") as file:
        file.write("/run/nfs 127.0.0.1(ro,fsid=0,no_subtree_check)\n")
        for number, (name, (mode, options)) in enumerate(exports.items(), 1):
            lab.sh('mkdir -p "$1" && mount -t tmpfs -o "mode=$2" export "$1"', f"/run/nfs/{name}", mode)
            file.write(f"/run/nfs/{name} 127.0.0.1(rw,fsid={number},no_subtree_check{options})\n")
    lab.sh("chmod 755 /run/nfs && exportfs -r && rpc.mountd -N 2 -N 3 && rpc.nfsd -N 3 --grace-time 10 2 && "
           "echo Y >/proc/fs/nfsd/v4_end_grace")


def run(test):
    if "KERNEL_LAB" not in os.environ:
        os.execv(BOOT, [BOOT, sys.executable, os.path.realpath(sys.argv[0])])
    lab = KernelLab()
    try:
        with lab.closing:
            test(lab)
        lab.stop_agent()
    except Exception:
        lib.check("the test came to its end", False, traceback.format_exc())
    print(f"1..{lib.Results.count}")
    sys.exit(1 if lib.Results.failed else 0)
