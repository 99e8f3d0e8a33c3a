#!/usr/bin/env python3
"""test_compat_0_3.py - what scripts of 0.3.0 rely on: with the setting compat, and where none is needed."""
import lib
from lib import becomes, check, same, until

IMAGE = "/srv/local/app.tar"
VM = ("--memory", "32M", "--node", "node1")


def prepare(lab):
    """The image's command is a shell, and its PATH lacks the program `tool`."""
    lab.sh("""set -e; cd /srv/local; umask 022; mkdir -p app/bin app/etc app/data app/usr/local/bin
        cp "$(command -v busybox)" app/bin; ln -s busybox app/bin/sh; chown 33 app/data
        printf '#!/bin/sh\\necho $PATH\\n' >app/usr/local/bin/tool; chmod +x app/usr/local/bin/tool
        umoci init --layout oci; umoci new --image oci:app; tar cf layer.tar -C app .
        umoci raw add-layer --image oci:app layer.tar
        umoci config --image oci:app --config.env PATH=/app/sbin:/bin --config.cmd /bin/sh
        tar cf $1 -C oci .""", IMAGE)


def follow(lab, release):
    lab.gantry("cluster", "settings", "--compat", release)


def container(lab, name, *options, template=None):
    lab.gantry("guest", "create", "ct", name, "--template", template or f"{lab('image').split()[-1]}/rootfs.tar",
               "--node", "node1", *options)


def application(lab, name, *options):
    container(lab, name, "--address", "10.9.0.2/24", *options, template=IMAGE)


def root_of(lab, name):
    return lab.sh("sed -n 's|^lxc.rootfs.path[^/]*||p' /var/lib/lxc/$1/config", name)


def drain_warnings(lab):
    lab.gantry("vnet", "add", "inner", "--subnet", "10.40.0.0/24")
    for name in ("inside", "neighbour"):
        lab.gantry("guest", "create", "vm", name, *VM, "--disk", 0, "--bridge", "inner")

    rpc = lab.rpc()
    alone = rpc.task("guest.plan", guest="inside", node="node2")["result"]["warnings"]
    plans = rpc.task("node.drain", plan=True, with_disks=True)["result"]["guests"]
    same("a drain's plan has the warnings of the guest's own", [alone],
         [plan.get("warnings") for plan in plans if plan["name"] == "inside"])
    printed = lab.try_gantry("node", "drain", "node1", "--with-disks", "--plan")
    lib.holds("and prints them", alone[0], printed.stdout + printed.stderr)


def exec_path(lab):
    follow(lab, "none")
    application(lab, "app", "--start")
    number = lab.rpc().guest("app")["id"][3:]
    for words in ("gantry", "guest", "exec", "app"), ("pct", "exec", number):
        same(f"{words[0]} searches the image's PATH, then the directories that it lacks",
             "/app/sbin:/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin",
             lab.try_run(*words, "--", "tool").stdout.strip())
    lab.gantry("guest", "stop", "app")


def host_names(lab):
    for release, has_domain in ("0.3", False), ("0.2", False), ("0.1", False), ("none", True):
        follow(lab, release)
        name = "box-" + release.replace(".", "")
        container(lab, name, "--searchdomain", "example.org")
        same(f"compat {release}: the domain in /etc/hosts", has_domain,
             "example.org" in lab.run("cat", f"{root_of(lab, name)}/etc/hosts"))
        shown = lab.rpc().call("cluster.settings")
        same("it reads back as older consoles know it", (release, release),
             (shown["settings"]["compat"], shown["compat_mode"]))


def detached_port(lab):
    follow(lab, "0.3")
    container(lab, "jailed", "--start")
    port = lab.sh("lxc-info -n jailed | awk '/^Link/ {print $2}'")
    lab.run("ip", "link", "set", port, "nomaster")

    def is_attached():
        return port in lab.run("ls", "/sys/class/net/vmbr0/brif").split()

    rpc = lab.rpc()
    alarms = until(lambda: [one for one in rpc.call("alarm.list")["alarms"] if one["id"] == "needs/port/vmbr0"],
                   "the port has an alarm")
    lib.holds("which offers to attach it", "guest.reconnect", str(alarms))
    lab.gantry("guest", "nic-set", "jailed", "net0", "--bridge", "vmbr0")
    check("neither the agent nor naming its bridge does", not is_attached())
    lab.gantry("guest", "reconnect", "jailed")
    check("the remedy does", is_attached())
    lab.gantry("guest", "stop", "jailed")


def removal_table(lab):
    lab.gantry("guest", "create", "vm", "moved", *VM, "--disk", "1M", "--onboot")
    rpc = lab.rpc()
    lab.gantry("guest", "disk-detach", "moved", rpc.call("guest.disks", guest="moved")["disks"][0]["disk"])
    lab.gantry("guest", "migrate", "moved", "node2", "--yes")
    same("the doctor remarks that a guest which has migrated waits for quorum", 1,
         len(lab.rpc("node2").call("doctor.check").get("advice", [])))

    for release, has_column in ("none", True), ("0.3", False), ("0.2", False):
        follow(lab, release)
        for options in ("--all-disks", "--unused"), ():
            becomes(f"compat {release}: NODE in guest removal {' '.join(options)}", has_column,
                    lambda: "NODE" in lab.gantry("guest", "removal", "moved", *options).split())


def applications(lab):
    for release, name, owner in ("0.3", "old", 0), ("none", "new", 33):
        follow(lab, release)
        application(lab, name)
        lab.gantry("guest", "disk-add", name, "16M", "--path", "/data")
        lab.gantry("guest", "set", name, "command=busybox sleep 999")
        lab.gantry("guest", "start", name)
        same(f"compat {release}: the owner of an empty volume", str(owner),
             lab.gantry("guest", "exec", name, "--", "busybox", "stat", "-c", "%u", "/data"))
        lab.gantry("guest", "stop", name)

    lab.gantry("guest", "set", "old", "--unset", "command")
    lab.gantry("guest", "update", "old", "--force")
    lab.try_gantry("guest", "start", "old")
    becomes("a shell that was created under 0.3 ends, also after an update", True,
            lambda: "exited status=0" in lab.run("cat", "/var/lib/lxc/old/console.log"))


def sector_size(lab):
    for release, name, has_size in ("0.3", "small", False), ("none", "large", True):
        follow(lab, release)
        device = lab.sh("truncate -s 8M /srv/local/$1; losetup --show -f -b 4096 /srv/local/$1", name)
        lab.gantry("guest", "create", "vm", name, *VM, "--disk", 0)
        lib.done("a 4Kn disk is passed through", lab.rpc(), "guest.device_add", guest=name, source=device)
        same(f"compat {release}: its sector size", has_size, "<blockio" in lab.virsh("dumpxml", name))


lib.run_cases([drain_warnings, exec_path, host_names, detached_port, removal_table, applications, sector_size],
              nodes=2, cluster=True, prepare=prepare)
