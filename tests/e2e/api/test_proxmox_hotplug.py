#!/usr/bin/env python3
# long: a VM boots and migrates
"""test_proxmox_hotplug.py - what Proxmox VE changes in a running VM is changed there, or the call fails."""
import lib
from lib import becomes, done, holds, refused, same
from making import MIB, inside, monitor

ONLINE = """exec 2>/dev/null
            echo online_movable >/sys/devices/system/memory/auto_online_blocks
            for f in /sys/devices/system/memory/memory*/state; do grep -q offline $f && echo online_movable >$f; done
            for f in /sys/devices/system/cpu/cpu*/online; do echo 1 >$f; done
            echo $(grep -c ^processor /proc/cpuinfo) $(cat /sys/devices/system/memory/memory*/online | grep -c 1)"""
NICS = "for n in /sys/class/net/eth*; do echo $(cat $n/address $n/mtu); done | sort | xargs"


def size(lab):
    return (len(monitor(lab, "web", "query-cpus-fast")),
            sum(monitor(lab, "web", "query-memory-size-summary").values()) // MIB)


def test(lab):
    rpc = lab.rpc()
    lab.vm("web")
    number = lib.until(lambda: rpc.guest("web"), "the VM is known")["id"].split("/")[1]
    lab.run("qm", "set", number, "--hotplug", "network,disk,usb,memory,cpu", "--numa", 1, "--memory", 256, "--cores", 3,
            "--vcpus", 1, "--scsihw", "virtio-scsi-single", "--machine", "pc")
    done("a VM with hotplug starts", rpc, "guest.start", guest="web")
    becomes("with one CPU and two memory blocks", "1 2", lambda: inside(lab, "web", ONLINE))
    lab.run("qm", "set", number, "--memory", 512, "--vcpus", 2)
    same("qm set adds memory and a CPU", (2, 512), size(lab))
    # Debian 13's kernel keeps no room for further CPUs where it is emulated.
    cpus = 1 if inside(lab, "web", "cat /sys/devices/system/cpu/possible") == "0" else 2
    becomes("which the guest can use", f"{cpus} 4", lambda: inside(lab, "web", ONLINE))
    same("nothing is pending", ({}, False),
         (rpc.call("guest.fields", guest="web")["pending"], rpc.guest("web")["pending"]))
    lab.run("gantry", "guest", "set", "web", "memory=384M", "vcpus=3")
    same("guest set changes them too, and takes memory back", (3, 384), size(lab))
    refused("less than at the start fails", "state", "cannot be unplugged", rpc, "guest.configure", guest="web",
            memory=128 * MIB)
    ended = lab.try_run("qm", "set", number, "--memory", 400)
    lib.fails("and so does a part of a block", ended, 2)
    holds("with the reason", "steps of 128 MiB", ended.stderr + ended.stdout)
    lab.run("qm", "set", number, "--memory", 384)
    done("a snapshot with memory", rpc, "guest.snapshot", guest="web", name="grown", memory=True)
    done("is rolled back", rpc, "guest.rollback", guest="web", snapshot="grown")
    same("to the same size", (3, 384), size(lab))
    done("and deleted", rpc, "guest.snapshot_delete", guest="web", snapshot="grown")
    done("the grown VM migrates", rpc, "guest.migrate", guest="web", node="node2", with_disks=True)
    there = lab.rpc("node2")
    done("and grows there", there, "guest.configure", guest="web", memory=512 * MIB)
    done("it comes back", there, "guest.migrate", guest="web", node="node1", with_disks=True)
    lab.run("qm", "set", number, "--scsi3", "local:0.01,iothread=1", "--virtio4",
            "local:0.01,iothread=1")
    same("disks bring their I/O thread", (1, 2),
         (len(monitor(lab, "web", "query-iothreads")), lab.virsh("dumpxml", "web").count("iothread='1'")))
    same("and are not pending", [],
         [line for line in lab.run("qm", "pending", number).splitlines() if line[:3] != "cur"])
    lab.run("qm", "set", number, "--net1", "virtio=02:00:00:00:00:11,bridge=vmbr0")
    lab.run("qm", "set", number, "--net0", "virtio=02:00:00:00:00:10,bridge=vmbr0,mtu=1400")
    becomes("a NIC is replugged for a new MAC address and MTU", "02:00:00:00:00:10 1400 02:00:00:00:00:11 1500",
            lambda: inside(lab, "web", NICS))
    same("and keeps its key", [], [line for line in lab.run("qm", "pending", number).splitlines() if line[:3] != "cur"])
    lab.virsh("suspend", "web")
    ended = lab.try_run("qm", "set", number, "--delete", "net1")
    lib.fails("a NIC that the guest keeps fails the call", ended, 2)
    holds("which names it", "did not release the NIC 02:00:00:00:00:11", ended.stderr + ended.stdout)
    done("it stops", rpc, "guest.stop", guest="web")
    lab.run("qm", "set", number, "--vga", "std,clipboard=vnc")
    done("and starts with a clipboard", rpc, "guest.start", guest="web")
    holds("which QEMU has", "qemu-vdagent", monitor(lab, "web", "query-chardev"))
    becomes("and with its last size", "3 4", lambda: inside(lab, "web", ONLINE))
    if rpc.call("guest.spec", guest="web")["spec"].get("emulated"):
        refused("an emulated CPU stays", "state", "without KVM", rpc, "guest.configure", guest="web", vcpus=2)
    else:
        done("it gives a CPU back", rpc, "guest.configure", guest="web", vcpus=2)
        becomes("as the guest sees", "2 4", lambda: inside(lab, "web", ONLINE))


lib.run(test, nodes=2, cluster=True)
