#!/usr/bin/env python3
# long: guests start and stop some twenty times, in a cluster
"""test_proxmox_raw.py - the keys that reach into a node: lxc.*, devN, hookscript and args, and a VM's second UUID."""
import json

import lib
from lib import becomes, done, holds, refused, same
from making import inside, media, monitor

SCRIPT = "/srv/shared/nas/snippets/hook.sh"
HOOK = "nas:snippets/hook.sh"
# As published ones do, it asks about its guest.
TEXT = """#!/bin/sh
qm config $1 >/dev/null 2>&1 || pct config $1 >/dev/null 2>&1 || [ -e /srv/shared/moving ] || exit 9
[ ! -e /srv/shared/$2 ] || { echo the GPU is busy; exit 3; }
echo "$(hostname) $1 $2" >>/srv/shared/phases
[ ! -e /srv/shared/hang-$2 ] || exec sleep 3600
"""
LINES = [["lxc.cgroup2.devices.allow", "c 1:11 rwm"],
         ["lxc.mount.entry", "/dev/zero dev/mine none bind,create=file"], ["lxc.cap.drop", ""],
         ["lxc.environment", "WORD=secret"], ["lxc.mount.auto", "proc:rw"]]
RAW = "".join(f"{key}: {value}\n" for key, value in LINES)
UUID = "6a1b0e9a-0000-4000-8000-0123456789ab"
START, STOP = ["pre-start", "post-start"], ["pre-stop", "post-stop"]


def config(lab, kind, number, node="node1", *before):
    return json.loads(lab.run(*before, "pvesh", "get", f"/nodes/{node}/{kind}/{number}/config", "--output-format",
                              "json", node=node))


def pending(lab, kind, number):
    rows = json.loads(lab.run("pvesh", "get", f"/nodes/node1/{kind}/{number}/pending", "--output-format", "json"))
    return [row["key"] for row in rows if set(row) != {"key", "value"}]


def ran(lab, what, number, **phases):
    """These phases have run on each node since the last look."""
    def seen():
        lines = [line.split() for line in lab.try_run("cat", "/srv/shared/phases").stdout.splitlines()]
        return {node: [line[2] for line in lines if line[:2] == [node, str(number)]]
                for node in {line[0] for line in lines}}
    becomes(what, phases, seen)
    lab.sh("rm -f /srv/shared/phases")


def set_lines(lab, number, text):
    return lab.try_run("pvesh", "set", f"/nodes/node1/lxc/{number}/config", "--lxc", text)


def container(lab, rpc):
    lab.run("pct", "create", "310", "local:vztmpl/busybox.tar.gz", "--hostname", "box", "--rootfs", "local:0",
            "--features", "mknod=1", "--dev0", "/dev/loop7,gid=44,uid=5,mode=0640",
            "--dev1", "/dev/loop6,deny-write=1", "--hookscript", HOOK)
    task = next(task for task in rpc.call("task.list")["tasks"] if task["method"] == "guest.create")
    holds("mknod=1 is taken with a warning", "mknod=1 has no effect", lab.run("gantry", "task", "log", task["id"]))
    holds("a line that liblxc does not know is refused", "lxc.nonsense", set_lines(lab, 310, "lxc.nonsense: 1").stderr)
    lib.succeeds("raw lines are set", set_lines(lab, 310, RAW))
    same("and read back", LINES, config(lab, "lxc", 310)["lxc"])
    lab.run("pct", "set", "310", "--net0", "name=eth0,bridge=vmbr0,trunks=20-22;10")
    holds("trunks read back", "trunks=20-22;10", config(lab, "lxc", 310)["net0"])
    holds("and need a VLAN-aware bridge", "VLAN-aware", lab.try_run("pct", "start", "310").stderr)
    ran(lab, "a start that fails gives back what pre-start has taken", 310, node1=["pre-start", "post-stop"])
    lab.sh("pct set 310 --delete net0")
    lab.sh("gantry pool add red && gantry guest set box --pool red && pct snapshot 310 before && pct start 310")
    ran(lab, "a container's start runs its hookscript", 310, node1=START)
    same("the lines hold, and take no other device away", "1\nWORD=secret",
         inside(lab, "box", "head -c1 /dev/mine | wc -c 2>/dev/null; tr '\\0' '\\n' </proc/1/environ | grep WORD"))
    same("a device has its owner and mode inside", "5 44 640 7:7",
         inside(lab, "box", "stat -c '%u %g %a %t:%T' /dev/loop7"))
    same("but not on the node", "0 660", lab.run("stat", "-c", "%u %a", "/dev/loop7").strip())
    same("root inside cannot write to one with deny-write", "read", inside(
        lab, "box", "exec 2>&-; true </dev/loop6 && echo read; "
        "chmod 666 /dev/loop6; (true >>/dev/loop6) && echo written; true"))
    same("nothing is pending", [], pending(lab, "lxc", 310))
    set_lines(lab, 310, "lxc.idmap: u 0 100000 1000\nlxc.idmap: u 1000 165000 1\nlxc.idmap: g 0 100000 65536")
    same("other lines wait for the next start", ["lxc"], pending(lab, "lxc", 310))
    lab.run("pct", "stop", "310")
    ran(lab, "so does its stop", 310, node1=STOP)
    lab.run("pct", "start", "310")
    same("a raw map replaces the usual one", "0 100000 1000 1000 165000 1",
         inside(lab, "box", "echo $(cat /proc/1/uid_map)"))
    inside(lab, "box", "poweroff")
    ran(lab, "an end from inside runs post-stop", 310, node1=[*START, "post-stop"])
    becomes("it is off", "stopped", lambda: rpc.state("box"))


def hooks(lab, rpc):
    # Its root is a directory: only Gantry mounts an ext4.
    lab.run("pct", "create", "350", "local:vztmpl/busybox.tar.gz", "--hostname", "odd", "--rootfs", "local:0",
            "--dev0", "/dev/loop7,gid=44", "--hookscript", HOOK)
    lib.succeeds("hooks get no arguments", set_lines(lab, 350, "lxc.hook.version: 1"))
    lab.sh("pct start 350")
    same("and work all the same", "44", inside(lab, "odd", "stat -c %g /dev/loop7"))
    lab.sh("touch /srv/shared/hang-pre-stop")
    task = done("a hanging pre-stop does not use up a node's shutdown", rpc, "guest.shutdown", guest="odd", timeout=60,
                then="stop")
    holds("it is given up", "within 45 s", lab.run("gantry", "task", "log", task["id"]))
    lab.sh("rm /srv/shared/hang-pre-stop && pct start 350")

    def init():
        return lab.try_run("lxc-info", "-pH", "odd").stdout.strip()
    first, hook = init(), "/usr/local/lib/gantry/before-start"
    lab.sh(f"mv {hook} {hook}.away")
    inside(lab, "odd", "reboot")
    becomes("a container reboots when Gantry has been removed", True, lambda: init() not in ("", first))
    lab.sh(f"lxc-wait -n odd -s RUNNING && mv {hook}.away {hook} && lxc-stop -k -n odd")
    ran(lab, "the other phases have run", 350, node1=[*START, *STOP, *START, "post-stop"])


def guards(lab, rpc):
    lab.gantry("role", "set", "viewer", "admin", "--pool", "red")
    tenant = lab.rpc(user="viewer")
    becomes("a tenant may take a snapshot", True, lambda: lab.try_run(
        "runuser", "-u", "viewer", "--", "gantry", "guest", "snapshot", "box", "mine").returncode == 0)
    refused("but not roll back to other raw lines", "not-allowed", "lxc.* lines", tenant, "guest.rollback", guest="box",
            snapshot="before")
    lab.run("pct", "rollback", "310", "before")
    same("an admin gets them back", LINES, config(lab, "lxc", 310)["lxc"])
    lab.run("qm", "create", "300", "--name", "web", "--memory", "96", "--args", "-name secret", "--pool", "red",
            "--scsi0", "nas:0.01")
    for user in ("operator", "viewer"):
        become = ("runuser", "-u", user, "--")
        for path, *words in (("lxc/310", "--lxc", "lxc.cap.drop:"), ("lxc/310", "--delete", "lxc"),
                             ("lxc/310", "--delete", "hookscript"), ("qemu/300", "--hookscript", HOOK),
                             ("qemu/300", "--args", "-m 1"), ("qemu/300", "--delete", "args")):
            holds(f"{user} may not {' '.join(words)}", "needs the role",
                  lab.try_run(*become, "pvesh", "set", f"/nodes/node1/{path}/config", *words).stderr)
        same("and reads no secret", ([line for line in LINES if "secret" not in line[1]], "**********"),
             (config(lab, "lxc", 310, "node1", *become)["lxc"], config(lab, "qemu", 300, "node1", *become)["args"]))
    token = lab.rpc(hello=False)
    token.call("hello", major=1, minor=0, client="test",
               token=lab.run("gantry", "token", "add", "less", "--role", "operator").strip())
    box = rpc.call("guest.spec", guest="box")["spec"]
    for guest, change in (("box", {"lxc": "lxc.cap.drop ="}), ("web", {"args": "-S"}), ("web", {"hookscript": HOOK}),
                          ("box", {"devices": [one | {"mode": "0666"} for one in box["devices"]]})):
        refused(f"nor may root's token of that role change {next(iter(change))}", "not-allowed", "role admin", token,
                "guest.change", guest=guest, spec=token.call("guest.spec", guest=guest)["spec"] | change)
    lab.sh("runuser -u operator -- pct set 310 --tags a && runuser -u operator -- qm set 300 --tags a")
    same("an operator's change keeps them", (LINES, "-name secret"),
         (config(lab, "lxc", 310)["lxc"], config(lab, "qemu", 300)["args"]))
    for change, back, words in (("chmod -x", "chmod +x", "not executable"),
                                ("chown viewer", "chown root", "belong to root")):
        lab.sh(f"{change} {SCRIPT}")
        holds(f"after {change} a script is not set", words,
              lab.try_run("qm", "set", "300", "--hookscript", HOOK).stderr)
        holds("and not run", words, lab.try_run("pct", "start", "310").stderr)
        lab.sh(f"{back} {SCRIPT}")


def copies(lab, rpc):
    wanted = {key: config(lab, "lxc", 310)[key] for key in ("lxc", "hookscript", "dev0")}

    def has(what, number, node="node1"):
        same(what, wanted, {key: config(lab, "lxc", number, node).get(key) for key in wanted})
    lab.run("pct", "clone", "310", "311", "--hostname", "twin")
    has("a clone has the keys", 311)
    backup = done("a backup is made", rpc, "backup.run", guest="twin", storage="nas")["result"]["backup"]
    restore = dict(storage="nas", backup=backup, name="again", number=312)
    refused("its restore needs trust", "state", "--trust", rpc, "backup.restore", **restore)
    done("with that it is restored", rpc, "backup.restore", trust=True, **restore)
    has("with the keys", 312)
    lab.sh("pct start 312")
    ran(lab, "it starts", 312, node1=START)
    lab.sh("touch /srv/shared/moving && pct migrate 312 node2 --restart 1")
    ran(lab, "a migration stops it here and starts it there", 312, node1=STOP, node2=START)
    has("with the keys", 312, "node2")
    lab.sh("rm /srv/shared/moving")


def firmware(lab, script):
    return lab.sh(f"tr '\\0' '\\n' </proc/$(cat /run/libvirt/qemu/web.pid)/cmdline | {script}").strip()


def vm(lab, rpc):
    args = ("-cpu qemu64,model-id='My CPU' -fw_cfg name=opt/com.coreos/config,file=/srv/shared/web.ign "
            "-device usb-kbd -device virtio-rng-pci,id=mine -smbios type=2,manufacturer=Acme")
    lab.sh("umask 077; echo {} >/srv/shared/web.ign")
    lab.run("qm", "set", "300", "--args", args, "--hookscript", HOOK, "--smbios1", f"uuid={UUID}", "--onboot", "1")
    same("a VM's keys read back", [args, HOOK, f"uuid={UUID}"],
         [config(lab, "qemu", 300)[key] for key in ("args", "hookscript", "smbios1")])
    lab.sh("touch /srv/shared/pre-start")
    holds("a failing pre-start says why", "the GPU is busy", lab.try_run("qm", "start", "300").stderr)
    same("and stops the start", "shut off", lab.domstate("web"))
    lab.sh("rm /srv/shared/pre-start; qm start 300")
    ran(lab, "a VM's start runs its hookscript", 300, node1=START)
    same("the VM has the UUID and the CPU", (UUID, "My CPU"),
         (monitor(lab, "web", "query-uuid")["UUID"],
          monitor(lab, "web", "qom-get", path=monitor(lab, "web", "query-cpus-fast")[0]["qom-path"],
                  property="model-id")))
    holds("and the file that only root could read", "file=/srv/shared/web.ign", firmware(lab, "grep coreos"))
    same("nothing is pending", [], pending(lab, "qemu", 300))
    lab.sh("qm snapshot 300 warm --vmstate 1 && qm rollback 300 warm")
    ran(lab, "a rollback with memory tells of the new QEMU", 300, node1=["post-start"])
    lab.sh("qm delsnapshot 300 warm && touch /srv/shared/moving && qm migrate 300 node2 --online 1")
    ran(lab, "a live migration ends it here and starts it there", 300, node1=["post-stop"], node2=START)
    same("with its arguments", args, config(lab, "qemu", 300, "node2")["args"])
    lab.sh("qm migrate 300 node1 --online 1", node="node2")
    ran(lab, "and back", 300, node2=["post-stop"], node1=START)
    lab.sh("rm /srv/shared/moving; virsh destroy web")
    ran(lab, "an end without Gantry runs post-stop", 300, node1=["post-stop"])
    becomes("it is off", "stopped", lambda: rpc.state("web"))
    lab.sh("qm clone 300 301 --name copy")
    clone = config(lab, "qemu", 301)
    same("a clone has the arguments, and its own UUID", (args, False), (clone["args"], UUID in clone["smbios1"]))

    lab.sh("echo earlier >/var/lib/gantry/boot")
    holds("at boot libvirt leaves it to the agent", "hookscript", lab.try_run("virsh", "start", "web").stderr)
    rpc = lab.agent_restart()
    ran(lab, "which runs the script", 300, node1=START)
    rpc.await_tasks()
    lab.sh("qm stop 300")
    ran(lab, "and so does a stop", 300, node1=STOP)
    lab.sh("echo vm/999 >/run/gantry.sock.boot")
    lib.succeeds("a guest that still waits at boot holds up no other", lab.try_run("virsh", "start", "web"))
    becomes("it runs", "running", lambda: rpc.state("web"))
    lab.sh("rm /run/gantry.sock.boot; virsh destroy web")
    becomes("it is off", "stopped", lambda: rpc.state("web"))
    lab.sh("qm set 300 --machine q35 && qm start 300 && qm stop 300")


def high_availability(lab):
    lab.sh("rm -f /srv/shared/phases")
    lab.run("pct", "create", "340", "local:vztmpl/busybox.tar.gz", "--hostname", "kept", "--rootfs", "nas:1",
            "--hookscript", HOOK, "--start", "1")
    ran(lab, "a container that starts when it is made runs the script", 340, node1=START)
    lab.run("gantry", "ha", "add", "kept")
    rpc = lab.rpc()
    becomes("high availability has it", ["protected"],
            lambda: [one["state"] for one in rpc.call("ha.list")["guests"]])
    lab.sh("lxc-stop -k -n kept")
    ran(lab, "and runs the script when it restarts it", 340, node1=["post-stop", *START])
    lab.sh("LXC_CONFIG_FILE=$(lxc-config lxc.lxcpath)/kept/config gantryd guest-hook ended ct")
    lib.until(lambda: lab.try_run("pgrep", "-f", "^gantryd guest-hook").returncode, "the hook has ended")
    ran(lab, "but not again for a hook of LXC that comes late", 340)


def hardware(lab):
    keys = dict(vga="vmware,memory=64", audio0="device=ich9-intel-hda,driver=spice", usb0="spice",
                citype="configdrive2",
                cpu="qemu64,flags=+hv-tlbflush;-aes,hv-vendor-id=proxmox", machine="q35,viommu=intel")
    lab.run("qm", "create", "330", "--name", "mac", "--memory", "96", "--scsihw", "virtio-scsi-pci", "--ide2",
            "local:cloudinit", "--net0", "virtio,bridge=vmbr0", "--ipconfig0", "ip=192.0.2.5/24,gw=192.0.2.1",
            "--nameserver", "192.0.2.2", "--searchdomain", "example.org", "--ciuser", "anna", "--start", "1",
            "--scsi0", "local:0.01", "--boot", "order=scsi0",
            *(f"--{key}={value}" for key, value in keys.items()))
    same("a VM with rarer hardware starts, and reads back", (keys, []),
         ({key: config(lab, "qemu", 330).get(key) for key in keys}, pending(lab, "qemu", 330)))
    tree = lab.virsh("qemu-monitor-command", "--hmp", "mac", "info qtree")
    same("QEMU has it", [], [word for word in ("vmware-svga", "vgamem_mb = 64", "ich9-intel-hda", "intel-iommu")
                             if word not in tree])
    image = lab.run("pvesm", "path", config(lab, "qemu", 330)["ide2"].split(",")[0]).strip()
    said = lab.sh(f"blkid -o value -s LABEL {image}; xorriso -indev {image} -find / -type f 2>/dev/null")
    same("its seed is a configuration drive", ["config-2", "meta_data.json", "network_data.json", "user_data"],
         [line.strip("'").removeprefix("/openstack/latest/") for line in said.split()])
    lab.run("qm", "set", "330", "--scsi1", "local:0.01,wwn=0x5056432d49443031,mbps_rd=10,mbps_rd_max=20")
    holds("a disk is plugged in with its world wide name", "0x5056432d49443031",
          lab.virsh("qemu-monitor-command", "--hmp", "mac", "info qtree"))
    volume = config(lab, "qemu", 330)["scsi1"].split(",")[0]
    lab.run("qm", "set", "330", "--scsi1", f"{volume},wwn=0x5056432d49443031,mbps=5,iops_wr=10,iops_wr_max=30")
    disk = next(one["inserted"] for one in monitor(lab, "mac", "query-block") if "scsi1" in one["qdev"])
    same("its limits change at once", ([5 << 20, 0, 30], []),
         ([disk.get(name, 0) for name in ("bps", "bps_rd_max", "iops_wr_max")], pending(lab, "qemu", 330)))
    lab.sh("qm stop 330; qm set 330 --vga qxl,memory=64 --machine q35,viommu=virtio && qm start 330")
    same("so does other hardware at a start", [], pending(lab, "qemu", 330))
    lab.sh("qm stop 330")


def seed(lab):
    lab.sh("qm create 320 --name late --memory 96 --ide2 local:cloudinit --ciuser anna && qm start 320 && "
           "qm set 320 --machine q35 && qm set 320 --ciuser bert")
    same("a new seed replaces the old one while a chipset is pending", 1,
         lab.run("pvesm", "list", "local").count("vm-320-cloudinit"))


def names(lab):
    def listed(number):
        return next((one["name"] for one in lab.rpc().call("guest.list")["guests"] if one["id"][3:] == number), None)

    def told(number):
        image = lab.run("pvesm", "path", config(lab, "qemu", number)["ide2"].split(",")[0]).strip()
        return lab.sh(f"grep -ao 'same[-0-9]*' {image} | sort -u").strip()
    make = "qm create {} --name {} --memory 96 --ide2 local:cloudinit --ciuser anna"
    lab.sh(make.format(360, "same"))
    becomes("a VM has the name", "same", lambda: listed("360"))
    lab.sh(f"{make.format(361, 'same')} && {make.format(362, 'other')} && qm set 362 --name same && "
           "qm set 360 --template 1 && qm clone 360 363 --name same")
    same("so have a new one, a renamed one and a clone, for cloud-init too", [("same", "same")] * 3,
         [(config(lab, "qemu", number)["name"], told(number)) for number in (361, 362, 363)])
    same("a template's clone has no key template", False, "template" in lab.run("qm", "config", "363"))
    becomes("lists tell them apart", ["same-361", "other", "same-363"], lambda: [*map(listed, ("361", "362", "363"))])
    lab.sh("qm start 361 && qm stop 361 && qm destroy 363 && qm destroy 360")
    becomes("the first is gone", None, lambda: listed("360"))
    lab.sh("qm start 361 && qm stop 361")
    becomes("a start gives the free name", "same", lambda: listed("361"))
    lab.sh("pct create 364 local:vztmpl/busybox.tar.gz --hostname box --rootfs local:1 && "
           "pct clone 364 365 --hostname box && pct start 364 && pct start 365")
    same("containers share a name too", [("box", "box")] * 2,
         [(config(lab, "lxc", number)["hostname"], inside(lab, f"box-{number}", "hostname")) for number in (364, 365)])
    backup = done("one is saved", lab.rpc(), "backup.run", guest="ct/364", storage="nas")["result"]["backup"]
    lab.sh(f"pct restore 366 nas:backup/{backup} --hostname box && pct restore 367 nas:backup/{backup}")
    same("and restored beside itself", ["box"] * 2, [config(lab, "lxc", number)["hostname"] for number in (366, 367)])


def test(lab):
    media(lab)
    rpc = lab.rpc()
    lab.sh(f'mkdir -p /srv/shared/nas/snippets && printf %s "$1" >{SCRIPT} && chmod 755 {SCRIPT}', TEXT)
    rpc.call("storage.add", storage="nas", kind="dir", path="/srv/shared/nas", shared=True)
    for part in (container, hooks, guards, copies, vm):
        part(lab, rpc)
    hardware(lab)
    seed(lab)
    names(lab)
    high_availability(lab)


lib.run(test, nodes=3, cluster=True)
