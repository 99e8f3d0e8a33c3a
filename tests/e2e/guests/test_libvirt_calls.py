#!/usr/bin/env python3
"""test_libvirt_calls.py - a list or a change asks libvirt little, whatever the number of VMs and snapshots."""
import collections
import json
import re

import lib
from lib import becomes, check, same

LOG = "/run/libvirt-calls.log"
FILE = "/etc/libvirt/qemu/web.xml"
VMS, SNAPSHOTS = 20, 6


def prepare(lab):
    lab.gantry("guest", "create", "vm", "web", "--memory", "32M", "--disk", "4M")
    for number in range(SNAPSHOTS):
        lab.gantry("guest", "snapshot", "web", f"s{number}")


def count_calls(lab, *command):
    """The calls that libvirtd serves during a command, by function. A few are the agent's periodic ones."""
    lab.sh(f""": >{LOG}; virt-admin daemon-log-outputs 1:file:{LOG}; virt-admin daemon-log-filters '1:libvirt 4:*'
           gantry "$@"; virt-admin daemon-log-filters '4:*'""", *command)
    return collections.Counter(re.findall(r" : (vir\w+):\d+ : ", lab.run("cat", LOG)))


def at_most(what, limit, count):
    check(f"{what}: at most {limit}", 0 < count <= limit, count)


def cores(lab):
    return lab.gantry_json("guest", "fields", "web")["fields"]["cores"]


def one_change(lab):
    calls = count_calls(lab, "guest", "set", "web", "cores=2")
    at_most("the connections of a change", 7, calls["virConnectOpenAuth"])
    at_most("its readings of the definition", 9, calls["virDomainGetXMLDesc"])
    same("it does not fetch the snapshots' record", 0, calls["virDomainGetMetadata"])
    same("the snapshots stay", SNAPSHOTS, len(lab.gantry_json("guest", "snapshots", "web")))


def one_list(lab):
    lab.sh(f"""for i in $(seq {VMS}); do
        echo "<domain type='qemu'><name>vm$i</name><memory>32768</memory><os><type>hvm</type></os></domain>" >/run/vm$i
        echo define /run/vm$i
    done | virsh -q""")
    rpc = lab.rpc()
    becomes("all VMs are known", VMS + 1, lambda: len(rpc.call("guest.list")["guests"]))

    calls = count_calls(lab, "snapshot", "ls")
    check("the list asks about each VM", calls["virDomainListAllSnapshots"] > VMS, calls)
    check("but does not connect for each", calls["virConnectOpenAuth"] < VMS / 2, calls)


def changed_outside(lab):
    lab.gantry("guest", "set", "web", "cores=2")
    same("the agent has read the definition", 2, cores(lab))

    lab.sh(f"""sed -i "s/cores='2'/cores='3'/; s/>2<.vcpu>/>3<\\/vcpu>/" {FILE}""")
    same("a file that is edited by hand has no effect", 2, cores(lab))
    lab.fault("hup", "libvirtd")
    becomes("until libvirt reloads it", 3, lambda: cores(lab))

    lab.sh("""virsh dumpxml web | sed "s/cores='3'/cores='4'/; s/>3<.vcpu>/>4<\\/vcpu>/" | virsh define /dev/stdin""")
    same("a change by virsh shows at once", 4, cores(lab))


def forked_reader(lab):
    """HA's check of a VM's disks asks libvirt, and then forks the process that reads them."""
    lab.gantry("guest", "start", "web")
    request = {"pid": int(lab.run("cat", "/run/libvirt/qemu/web.pid")), "seconds": 100, "driver": "kvm",
               "settings": {}, "native": lab.virsh("domuuid", "web")}
    verdict = json.loads(lab.run("gantryd", "disk-check", input=json.dumps(request)))
    same("a child does not wait on its parent's connection, so no disk counts as lost", {}, verdict.get("result"))
    lab.gantry("guest", "stop", "web")


lib.run_cases([one_change, one_list, changed_outside, forked_reader], prepare=prepare)
