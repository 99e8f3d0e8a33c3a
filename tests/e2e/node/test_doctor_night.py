#!/usr/bin/env python3
# plain: libfaketime and AddressSanitizer do not work together
# long: each fault waits for the agents' periodic checks, at their default intervals
"""test_doctor_night.py - things break behind Gantry's back, one at a time. Within two minutes it has mended the fault,
or a webhook has one message that names the object. The remedy works, the problem clears, and one message says so.

night.py explains the columns, and night.sh the scripts' words. No fault in a running cluster raises these kinds, so
they have no row: exposed-key and bad-update follow a failed command, and replica-plain, plain-http and backup-chunks
what an earlier release has left or the user has chosen. oom-node needs a node without memory, and a kill for oom-inner
stays a problem for an hour. unpatched takes a week."""
import lib
import night
import night_backups
import night_life
import night_paths
from night import Fault

API = "/var/lib/gantry-api"
ISO = "/var/lib/libvirt/images/template/iso"
FAKETIME = "LD_PRELOAD=/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1 FAKETIME_DONT_FAKE_MONOTONIC=1"
HA_GUEST = "ct --storage common --start; gantry ha add $it; await protected"
NO_HA_GUEST = "gantry ha remove $it"
REPLICA = "vm --storage local; gantry replica add $it node1 --every 10s; await replicated"
NO_REPLICA = "gantry replica rm $it node1"
VNET = "gantry vnet add $it --subnet 10.9.0.0/24 --nat"
NO_VNET = "gantry vnet rm $it"


def newest_backup(rpc, name):
    return {"backup": rpc.call("backup.list", of=name)["backups"][0]["id"], "storage": "common"}


def healthy(site):
    def boot():
        return site.lab.try_run("cat", "/proc/sys/kernel/random/boot_id", node="node3").stdout

    since, first_boot = len(site.received), boot()
    site.do("ct --storage common --onboot --start; job common; gantry guest migrate $it node3 --restart --yes",
            "healthy")
    site.lab.gantry("node", "reboot", "node3", "--yes")
    lib.until(lambda: boot() not in ("", first_boot), "node3 boots")
    lib.becomes("the guest runs after a backup, a migration and a planned reboot", "RUNNING",
                lambda: site.lab.lxc_state("healthy", node="node3"))

    lib.poll(lambda: site.complaints(since), night.PATIENCE)
    lib.same("and nothing was sent", [], site.complaints(since))


def second_guest(site):
    names = ("early", "late")
    for name in names:
        site.do("new_bridge; ct --storage local --start", name)

    for name in names:
        since = len(site.received)
        site.do("ip link set $(port) master $it", name)
        messages = lib.until(lambda at=since: site.complaints(at), "a message arrives", night.PATIENCE)
        lib.same(f"the {name} guest of one alarm is one message", [True], [name in one.text for one in messages])

    since = len(site.received)
    for name in names:
        site.do("gantry guest reconnect $it", name)
    lib.check("it clears", night.wait(lambda: not site.all_problems(), night.PATIENCE), site.all_problems())
    lib.check("and its end is sent", night.wait(lambda: site.endings(since), night.PATIENCE))


def warning_of_each_run(site):
    def runs():
        return sum(task["owner"] == "schedule unmatched" for task in site.lab.gantry_json("task", "ls"))

    since = len(site.received)
    site.do("vm --storage local --tags here; every_ten_seconds --storage common --tags here,nowhere",
            "unmatched")
    lib.until(lambda: site.complaints(since) and runs() >= 16, "each node has run it four times")
    site.do("gantry schedule remove $it", "unmatched")
    lib.same("the warning is one message", ["warning"], [one.severity for one in site.received[since:]])


def separate_networks(site):
    since = len(site.received)
    site.do("new_bridge", "apart", "node1")
    site.do("new_bridge; twin node1 --bridge $it; twin node2 --bridge $it; twin node3", "apart")
    night.wait(site.all_problems, night.HOLD)
    lib.same("one address on separate networks is no problem", [], site.all_problems() + site.received[since:])
    site.do("gantry guest stop $it-node1 $it-node2 $it-node3", "apart")


NODES = [
    Fault("agent-hung", "signal STOP gantryd", node="node1", names="node1", threshold=90, repair="signal CONT gantryd"),
    Fault("power-cut", ("fault", "off", "node3"), names="node3", repair=("fault", "on", "node3")),
    Fault("partition", ("fault", "partition", "node3"), names="node3", sides=2, repair=("fault", "heal", "node3")),
    Fault("corosync", ("fault", "kill", "node3", "corosync"), node="node3", names="node3", sides=2,
          remedy="cluster.restart"),
    Fault("second-link", "ip link set eth1 down", names="node2", repair="ip link set eth1 up"),
    Fault("clock", f"sed -i '$i export {FAKETIME} FAKETIME=+30' /etc/rc.gantryd; signal TERM gantryd", node="node3",
          names="node3", repair="sed -i /FAKETIME/d /etc/rc.gantryd; signal TERM gantryd"),
    Fault("libvirt-hung", "signal STOP libvirtd", given="vm --storage local", names="libvirt", repair="with_systemctl",
          remedy="node.restart", tidy="no_systemctl"),
    Fault("keeper-hung", "signal STOP gantry-keeper", given=HA_GUEST, node="node3", names="node3",
          repair="signal CONT gantry-keeper", tidy=NO_HA_GUEST),
    Fault("system-disk", ("fault", "diskfull", "node3"), names="node3", repair=("fault", "heal", "node3")),
    Fault("settings", "echo 'typo: 1' >>/etc/gantry/gantryd.yaml; signal HUP gantryd", names="gantryd.yaml",
          repair="sed -i /^typo/d /etc/gantry/gantryd.yaml; with_systemctl", remedy="node.service",
          tidy="no_systemctl"),
    Fault("certificate", f"mkdir -p {API}; cd {API}; {FAKETIME} FAKETIME=-20d openssl req -x509 -newkey ed25519 -nodes "
          "-subj /CN=node2 -days 10 -keyout api.key -out api.pem", names="api.pem", repair=f"rm {API}/api.pem"),
    Fault("program", "hide /usr/bin/qemu-img", names="qemu-img", repair="unhide /usr/bin/qemu-img"),
]

STORAGES = [
    Fault("filled", "fill /mnt/$it", given="storage; vm --storage $it", repair="rm /mnt/$it/filler"),
    Fault("remounted", "mount -o remount,ro /mnt/$it", given="storage; ct --storage $it --start",
          repair="mount -o remount,rw /mnt/$it"),
    Fault("unmounted", "umount /mnt/$it", given="storage; vm --storage $it --onboot; job",
          repair="mount /srv/local/$it.img /mnt/$it"),
    Fault("no-inodes", "inside 'mkdir /many; cd /many; seq 9000 | xargs touch; :'",
          given="ct --storage local --format raw --disk 32M --start", repair="gantry guest stop $it",
          remedy="guest.disk_resize", choice={"size": 256 << 20}, works="gantry guest start $it; inside 'touch /new'"),
    Fault("few-inodes", "mkdir /mnt/$it/many; cd /mnt/$it/many; ! seq 20000 | xargs touch 2>/dev/null", given="storage",
          repair="rm -r /mnt/$it/many"),
    Fault("no-room", "inside '! cat /dev/zero >/filler; sync -f /'",
          given="ct --storage local --format raw --disk 32M --start", repair="gantry guest stop $it",
          remedy="guest.disk_resize", choice={"disk": "/", "size": 128 << 20}),
]

GUESTS = [
    Fault("disk-deleted", "rm $(disk)", given="vm --storage local --onboot; gantry backup run $it --storage common",
          remedy="backup.restore", choice=newest_backup, works="test -e $(disk)"),
    Fault("disk-emptied", ": >$(disk)", given="vm --storage local; job common",
          remedy="backup.restore", choice=newest_backup, works="test -s $(disk)"),
    Fault("immutable", "chattr +i $(disk)", given="storage; vm --storage $it", repair="chattr -i $(disk)"),
    Fault("iso-deleted", f"rm {ISO}/$it.iso",
          given=f"cp {ISO}/tiny.iso {ISO}/$it.iso; vm --storage local --iso local:$it.iso", remedy="guest.eject"),
    Fault("share-gone", "rmdir /srv/$it",
          given="mkdir /srv/$it; ct --storage local; gantry guest device-add $it /srv/$it", repair="mkdir /srv/$it"),
    Fault("qemu-killed", "end $(cat /run/libvirt/qemu/$it.pid)",
          given="vm --storage local; virsh start $it --paused", remedy="guest.start", works="gantry guest stop $it"),
    Fault("qemu-halted", "kill -STOP $(cat /run/libvirt/qemu/$it.pid)", given="vm --storage local --start",
          repair="kill -CONT $(cat /run/libvirt/qemu/$it.pid)", tidy="gantry guest stop $it"),
    Fault("base-replaced", "hide $(disk); qemu-img create -q -f qcow2 $(disk) 4M", repair="unhide $(disk)",
          given="vm --storage local; gantry guest template $it; gantry guest clone $it $it-clone --linked --start",
          tidy="gantry guest stop $it-clone"),
    Fault("no-forks",
          "lxc-cgroup -n $it pids.max 12; ! inside 'for i in $(seq 20); do sleep 999 & done' >/dev/null 2>&1",
          given="ct --storage local --start", repair="lxc-cgroup -n $it pids.max 1000", works="inside true",
          tidy="gantry guest stop $it"),
    Fault("init-killed", "end $(init)", given="ct --storage local --start", remedy="guest.start",
          works="inside true"),
]

COPIES = [
    Fault("backups-gone", "rm -r /mnt/$it/backup/vm", given="storage; vm --storage local; job", remedy="schedule.run"),
    Fault("manifest", "truncate -s 20 /mnt/$it/backup/vm/*/*/index.json.blob", given="storage; vm --storage local; job",
          repair="gantry backup job-run $it"),
    Fault("chunk", "truncate -s 20 /mnt/$it/backup/.chunks/*/*; ! read_backup",
          given="storage; ct --storage local; job", repair="gantry backup job-run $it"),
    Fault("target-ro", "mount -o remount,ro /mnt/$it; gantry backup job-run $it --no-wait",
          given="storage; vm --storage local; job", repair="mount -o remount,rw /mnt/$it", remedy="schedule.run"),
    Fault("empty-tag", "every_ten_seconds --storage common --tags $it", repair="gantry schedule remove $it"),
    Fault("every-run", "gantry schedule add $it '*:*:0/10' guest.reboot --with guest=$it", given="vm --storage local",
          repair="gantry schedule remove $it"),
    Fault("source-lost", "hide $(disk)", given=REPLICA, repair="unhide $(disk)", tidy=NO_REPLICA),
]

NETWORKS = [
    Fault("one-address", "twin node2", given="twin node1", repair="gantry guest stop $it-node2",
          remedy="guest.nic_set", choice={"nic": "net0", "address": "192.0.2.8/24"},
          tidy="gantry guest stop $it-node1"),
    Fault("old-net", "gantry guest set $it --pool $it-new --accept former-network",
          given="gantry pool add $it-old; gantry pool add $it-new; "
                f"{VNET} --pool $it-old; vm --storage local --pool $it-old --bridge $it",
          repair="gantry guest nic-set $it net0 --bridge vmbr0", tidy=NO_VNET),
    Fault("bridge-gone", "ip link del $it", given="new_bridge; vm --storage local --bridge $it --onboot",
          remedy="guest.nic_set", choice={"bridge": "vmbr0"}),
    Fault("ifdown", "ifdown $it", given="configured_bridge; ct --storage local --bridge $it --start", repair="ifup $it",
          works="await test -e /sys/class/net/$it/brif/$(port)"),
    Fault("uplink", "ip link set $it-n nomaster", given="configured_bridge", repair="ip link set $it-n master $it"),
    Fault("bridge-down", "ip link set $it down", given="new_bridge; ct --storage local --bridge $it --start",
          repair="ip link set $it up"),
    Fault("port-moved", "ip link set $(port) master $it", given="new_bridge; ct --storage local --start",
          remedy="guest.reconnect", works="test -e /sys/class/net/vmbr0/brif/$(port)"),
]

MENDED = [
    Fault("new-bridge", "ip link del $it; new_bridge", given="new_bridge; ct --storage local --bridge $it --start",
          mended="test -e /sys/class/net/$it/brif/$(port)"),
    Fault("ha-killed", "end $(init)", given=HA_GUEST,
          mended="inside true", tidy=NO_HA_GUEST),
    Fault("replica-gone", "rm $(replica_files)", node="node1", given=REPLICA,
          mended="replica_files && replicated", tidy=NO_REPLICA),
    Fault("firewall", "nft flush ruleset", given="gantry firewall enable node2 --yes",
          mended="nft list table inet gantry | grep -q drop", tidy="gantry firewall disable node2 --yes"),
    Fault("nat", "nft flush table inet gantry", given=VNET, mended="nft list ruleset | grep -q masquerade",
          tidy=NO_VNET),
    Fault("dnsmasq", "end $(cat /run/gantry-vnets/*.pid)", given=VNET,
          mended="ss -Hlun sport 53 | grep -q 10.9.0.1", tidy=NO_VNET),
    Fault("gateway", "ip address flush dev $it", given=VNET, mended="ip address show $it | grep -q 10.9.0.1",
          tidy=NO_VNET),
    Fault("routing", "echo 0 >/proc/sys/net/ipv4/ip_forward", given=VNET,
          mended="grep -q 1 /proc/sys/net/ipv4/conf/$it/forwarding", tidy=NO_VNET),
]

WHOLE = [healthy, second_guest, warning_of_each_run, separate_networks]

night.run([*WHOLE, *COPIES, *night_backups.ROWS, *GUESTS, *night_life.ROWS, *NETWORKS, *night_paths.ROWS,
           *MENDED, *STORAGES, *NODES])
