#!/usr/bin/python3
"""record.py TREE NAME PART - keep in NAME/ what the release that is built in TREE/build stores and answers.

It works in that release's own lab. The part `data` fills a cluster of three; the others run the module of that name.
Run once for each release; see README.md.
"""
import hashlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
TREE, NAME, PART = os.path.realpath(sys.argv[1]), sys.argv[2], sys.argv[3]
os.environ["BUILD"] = f"{TREE}/build"
sys.path.insert(0, str(HERE.parent / "e2e"))
import bucket  # noqa: E402
import files  # noqa: E402
import kernel_lab  # noqa: E402
import lib  # noqa: E402
import live_restore  # noqa: E402
import lost_nodes  # noqa: E402
import lvm  # noqa: E402
import second_site  # noqa: E402
from answers import APP_IMAGE, NODES, ask, must  # noqa: E402

lib.LAB_COMMAND = f"{TREE}/tests/lab/lab"

BY_HAND = r"""
vm() {
    qemu-img create -q -f qcow2 "$2/$1.qcow2" 8M
    virsh -q define /dev/stdin <<XML
<domain type='qemu'><name>$1</name><memory unit='MiB'>32</memory><os><type arch='x86_64'>hvm</type></os>
<devices><disk type='file'><driver type='qcow2'/><source file='$2/$1.qcow2'/><target dev='vda'/></disk></devices>
</domain>
XML
}
root() {
    mkdir -p "$1/sbin" "$1/etc" "$1/bin" "$1/srv"
    echo '#!/bin/sh' >"$1/sbin/init" && chmod 755 "$1/sbin/init"
    echo ID=debian >"$1/etc/os-release"
    echo precious >"$1/srv/data"
}
ct() {
    root "/var/lib/lxc/$1/rootfs"
    printf 'lxc.uts.name = %s\nlxc.rootfs.path = dir:/var/lib/lxc/%s/rootfs\n' "$1" "$1" >"/var/lib/lxc/$1/config"
}
"""
GUESTS = {"node1": "vm web /var/lib/libvirt/images; ct box; root /tmp/root; tar -C /tmp/root -czf /tmp/root.tar.gz .;"
                   "echo 'columns: {nodes: [name, cpu]}' >/srv/shared/console.yaml",
          "node2": "vm db /var/lib/libvirt/images; ct mail",
          "node3": "vm away /srv/shared"}

# What FILL needs: a key, a template that tenants may use, and an OCI image.
MEDIA = """
set -e; umask 022; cd /tmp
mkdir /srv/shared/bound
ssh-keygen -q -t ed25519 -N '' -C recorded -f key
install -D -m 644 root.tar.gz /var/lib/libvirt/images/template/cache/root.tar.gz
""" + APP_IMAGE

FILL = """
guest set web --tags prod,eu --notes 'Grüße: "quoted" text' --description 'the shop'
guest set mail --tags test
guest autostart box true
role set rita viewer
role set @ops operator
cluster settings --description 'a small cluster' --move-bandwidth 50 --drain-parallel 2
-H node2 guest start db
-H node2 guest stop db
storage add common dir --path /srv/shared --shared --content images,rootdir,backup
pool add shop --comment 'all of the shop'
guest create vm made --memory 32M --disk 8M --storage common --ostype l26
guest create ct tiny --template /tmp/root.tar.gz --storage local --address 192.0.2.7/24
guest create vm model --memory 32M --disk 8M --storage local
guest template model
guest set made --pool shop
guest autostart tiny true --order 3 --delay 2
guest snapshot web first --description 'before the change'
guest snapshot tiny first
backup run made --storage common --notes 'of {{guestname}}' --protected
backup run tiny --storage common
backup job-add nightly 02:30 --storage common --keep-daily 14 --guests web,made
schedule add weekly 'sun 04:00' backup.verify --with storage=common
notify add ops http://127.0.0.1:9/hook --severity warning
token add robot --role operator
ha add made --priority 3 --restarts 2
guest create vm mirrored --memory 32M --disk 8M --storage local --node node1
replica add mirrored node2 --every 1h
vnet add lan --subnet 10.9.0.0/24 --nat
vnet add red --kind vxlan --subnet 10.20.0.0/24
guest create ct inner --template /tmp/root.tar.gz --storage local --bridge lan --node node1
vnet forward lan 8080 inner:80
firewall alias-add cluster office 192.0.2.0/24
firewall ipset-add cluster admins office,!192.0.2.99
firewall group-add managed
firewall add group/managed 'IN SSH(ACCEPT) -source +admins'
firewall add inner 'GROUP managed'
firewall add inner 'IN Web(ACCEPT) # the shop'
firewall enable inner
rule add home prefer made --nodes node1:2,node2:1
rule add spread apart web db
storage add vault dir --path /srv/shared/vault --shared --content backup
backup key-create main
backup encrypt vault main
backup run inner --storage vault
backup run mirrored --storage vault
pool add team
pool set team --private --max-cores 3 --max-memory 256M --max-disk 64M --max-backups 5
vnet add teamnet --subnet 10.40.0.0/24 --nat --pool team
@root user add anna --sshkeys /tmp/key.pub --role operator --shell
@root user add ben --sshkeys /tmp/key.pub --role admin --pool team
role set anna admin --guest web
@ben guest create vm rented --memory 32M --cores 1 --disk 8M --storage local --bridge teamnet --node node1
@ben backup run rented --storage common
@ben token add deploy --role operator
guest create ct imaged --template local:root.tar.gz --storage local --format raw --disk 16M --node node1
backup run imaged --storage common
guest create ct app --template /tmp/app.tar --storage local --bridge none --node node1
guest create vm gone --number 150 --memory 32M --disk 8M --storage local --node node1
guest delete gone --confirm gone
guest create vm giver --number 151 --memory 32M --disk 8M --storage local --node node1
guest create vm taker --number 152 --memory 32M --disk 0 --node node1
guest disk-detach giver sda
guest disk-attach taker local:images/vm-151-disk-0.qcow2
guest create ct service --template /tmp/app.tar --storage local --bridge none --node node1 --volume /srv:16M
guest set service --env 'WORD=a, "b"' --workdir /srv --stop-signal SIGKILL --restart on-failure --run-as 0:44
guest set service --command "sh -c 'echo $WORD $PWD $(/bin/busybox id -g) >>starts; exec /bin/busybox sleep 9999'"
guest start service
guest exec service -- /bin/busybox sh -c 'until [ -s /srv/starts ]; do /bin/busybox sleep 0.1; done'
guest stop service
guest create vm diary --memory 32M --disk 8M --storage common --node node2
guest set diary --memory 48M
guest migrate diary node1 --yes
guest autostart diary false --without-quorum
guest snapshot diary mine
snapshot protect diary mine
snapshot job-add often 03:15 --guests diary --keep-last 1 --max-used 100 --expendable
snapshot job-run often
guest create vm moody --memory 64M --disk 8M --storage local --node node1
guest set moody --balloon-min 32M --check tcp:443
guest snapshot moody before
snapshot protect moody before --admin-only
guest set moody --bridge lan
guest create vm wide --memory 2T --disk 0 --node node1
guest set taker --pool team
guest device-add inner /srv/shared/bound --target /bound
backup run inner --storage common --notes 'by hand'
backup verify --storage common --quick
schedule add undo 05:30 guest.rollback --with guest=moody,snapshot=before
schedule add even 05:40 cluster.balance --node any
schedule add twice 06:00,18:00 backup.verify --with storage=common
@root user add eve --sshkeys /tmp/key.pub --role admin
@eve schedule add hers 05:50 guest.shutdown --with guest=moody
guest create ct noisy --template /tmp/app.tar --storage local --bridge none --node node1
guest set noisy --command "sh -c 'echo last $((1+1)) words; exit 3'"
cluster settings --http-proxy http://127.0.0.1:9 --no-proxy 127.0.0.1,example.org
-H node3 node drain node3 --targets node2 --yes
"""
# Answers that must come again, value for value.
SAME = """
cluster guests
cluster nodes
cluster settings
cluster console-settings show
role ls
audit ls
event ls
task ls
guest definition web
guest definition box
guest definition made
guest definition tiny
guest fields made
guest fields tiny
guest snapshots web
guest snapshots tiny
pool ls
storage ls
backup ls
backup jobs
schedule ls
notify ls
token ls
ha ls
replica ls
vnet ls
vnet forwards
vnet addresses lan
zone ls
firewall ls inner
firewall show cluster
rule ls
backup keys
user ls
pool usage team
volume ls
guest definition imaged
guest definition app
guest fields imaged
@ben backup ls
@ben token ls
guest definition service
guest spec service
snapshot jobs
snapshot ls
guest snapshots diary
guest history diary
guest history tiny
@ben guest history rented
@ben guest history taker
guest definition wide
guest spec moody
guest snapshots moody
"""
# A program, run afterwards: each line must end with the same status.
PROGRAM = """
whoami
node ls
node show
cluster status
guest ls
guest show web
guest show box
storage show local
link ls
alarm ls
guest show nosuch
guest start
guest start web
guest start web
guest pause web
guest resume web
guest stop web
guest set web --add-tags new
guest migrate db node1 --with-disks --plan
-H node3 node undrain node3 --yes
guest rename db db2
role remove rita
guest disks web
guest removal web
volume ls
guest rollback web first
guest rollback tiny first
guest clone model copy
backup verify --storage common
backup run tiny --storage common
backup job-set nightly --keep-daily 7
schedule run weekly
ha remove made
token remove robot
replica run mirrored
firewall check 192.0.2.7 inner tcp/22
firewall remove inner 0
vnet unforward lan 8080
rule remove spread
backup verify --storage vault
backup run inner --storage vault
@ben guest show rented
@ben guest show web
@ben guest set rented --memory 64M
@ben guest set rented --memory 512M
@anna guest set web --memory 48M
@anna guest set taker --memory 48M
guest disk-resize imaged / 24M
guest start app
user rm anna
guest start service
snapshot job-set often --keep-last 1
guest tune web --plan
"""


def commands(text):
    return text.strip().splitlines()


def save(name, value):
    (HERE / NAME / name).write_text(json.dumps(value, indent=1, ensure_ascii=False) + "\n")


def fill(lab):
    """Returns the load that node1's history has."""
    for node, guests in GUESTS.items():
        lab.sh(BY_HAND + guests, node=node)
    lib.until(lambda: len(must(lab, "cluster guests")) == 5, "the cluster knows the guests")
    lab.run("gantry", "cluster", "console-settings", "set", "/srv/shared/console.yaml")
    lab.sh(MEDIA)
    for line in commands(FILL):
        must(lab, line)
    ask(lab, "guest start noisy")
    lib.until(lambda: "last 2 words" in ask(lab, "event ls")[2], "an event quotes the application")
    lib.until(lambda: len(must(lab, "guest snapshots diary")) == 2, "the job has taken a snapshot")
    lib.until(lambda: must(lab, "snapshot jobs")[0]["state"] not in (None, "running"), "the job has ended")
    lab.rpc().await_tasks()
    load = must(lab, "node history hour")["series"]["load"][:-1]
    lab.agent_restart()  # which writes the history
    lib.until(lambda: must(lab, "cluster status").get("members") == len(NODES), "the cluster is whole")
    return [f"{value:.2f}" for value in load if value is not None]


class SmallVm(live_restore.Vm):
    def content(self, mebibytes):
        return b"".join(bytes([at]) * (1 << 20) for at in range(mebibytes))


def interrupt_live_restore(lab):
    """Leaves a VM whose writes are in an overlay, and whose other data is mostly still in its backup."""
    rpc = lab.rpc()
    vm = SmallVm(lab, rpc, "halfway", sizes=(61,))
    lab.sh(f"cd {live_restore.IMAGES}; : >halfway-vda.raw; truncate -s 61M halfway-vda.raw")
    lib.done("a live restore begins", rpc, "backup.restore", **vm.begin())
    vm.write()

    rpc.call("task.cancel", task=lib.until(lambda: live_restore.copying_task(rpc, vm.name), "the disk is being copied"))
    rpc.await_tasks()
    must(lab, "guest stop halfway")
    lib.same("it leaves its record and its overlay", 2, len(live_restore.leftovers(lab)))
    return vm


def record_data(lab):
    target = HERE / NAME
    load = fill(lab)
    same = {line: must(lab, line) for line in commands(SAME)}
    same["audit ls"] = [entry for entry in same["audit ls"] if "id" in entry]  # without the store's copies
    restoring = interrupt_live_restore(lab)
    packed = files.pack(lab, NODES, target / "data")
    restoring.finish(lab.rpc())
    restoring.verify(lab.rpc())

    program = []
    for line in commands(PROGRAM):
        status, _, said = ask(lab, line)
        lib.note(f"{status} {line} {said.splitlines()[-1] if status else ''}")
        program.append({"command": line, "status": status})
    restore = {"backup": restoring.backup, "md5": hashlib.md5(restoring.disks["vda"]).hexdigest()}
    save("answers.json", {**packed, "load": load, "same": same, "program": program, "live_restore": restore})


def record_lvm():
    """The kernel lab's files are gone with it, but for those in $LAB_LOGS."""
    if "KERNEL_LAB" in os.environ:
        kernel_lab.run(lambda lab: lvm.record(lab, f"{os.environ['LAB_LOGS']}/lvm.tar.xz"))
    with tempfile.TemporaryDirectory(dir="/var/tmp") as logs:
        subprocess.run([kernel_lab.BOOT, sys.executable, __file__, TREE, NAME, PART],
                       env={**os.environ, "LAB_LOGS": logs}, check=True)
        shutil.copy(f"{logs}/lvm.tar.xz", HERE / NAME)


def record_scene(module, cluster):
    lib.run(lambda lab: save(f"{PART}.json", module.record(lab, HERE / NAME / PART)), len(module.NODES), cluster)


(HERE / NAME).mkdir(exist_ok=True)
{"data": lambda: lib.run(record_data, nodes=3, cluster=True),
 "bucket": lambda: lib.run(lambda lab: save("bucket.json", bucket.record(lab, HERE / NAME / "bucket.tar.xz"))),
 "second_site": lambda: record_scene(second_site, cluster=False),
 "lost_nodes": lambda: record_scene(lost_nodes, cluster=True),
 "lvm": record_lvm}[PART]()
