#!/usr/bin/env python3
"""zfs_replica.py [--packages DIRECTORY] [STAGE...] - a VM and a container on OpenZFS migrate, fail over and come back.

The two machines and the arguments are those of cluster.py. Each guest has one disk in a plain storage with records
of 1 MiB, and one in an encrypted storage. That has little data, since an emulated machine encrypts 100 KiB a second.
Stages: boot join pools guests migrate replicate outage grow outage_again down.
"""
import json
import shlex
import sys

import cluster
from cluster import NODES, PATIENCE, ask, check, everywhere, lib, same

GUESTS = ("db", "box")
# The VM is a boot sector. Each second it writes the next number into the sector of that number, on its second disk
# and then on its first. After a restart it continues behind the last number of the first disk.
WRITER = bytes.fromhex(
    "31c0 8ed8 8ed0 bc007c fb"               # ds = ss = 0; sp = 0x7c00; sti
    "be0005 66c70410000100 66c7440400060000"  # si = a request for one sector at 0x600,
    "66c7440800000000 66c7440c00000000"      # whose number is at si + 8
    "ff4408 b80042 b280 cd13"                # scan: read the next sector of the first disk
    "833e000600 75ef"                        # cmp word [0x600], 0; jne scan
    "f4 30c0 e670 e471 38d8 74f5 88c3"       # again: wait for the clock's next second
    "8b4408 a30006"                          # [0x600] = the sector's number
    "c6440201"                               # one sector; the BIOS leaves 0 there after an error
    "b80043 b281 cd13 72e0"                  # write to the second disk; jc again
    "b80043 b280 cd13 72d7"                  # write to the first disk; jc again, as a resize fails one write
    "ff4408 ebd2"                            # inc word [si + 8]; jmp again
).ljust(510, b"\0") + b"\x55\xaa"
POOL = """modprobe zfs; zpool create -O compression=off tank /dev/vdb; zfs create -o recordsize=1M tank/plain
head -c 32 /dev/urandom >/root/key
zfs create -o encryption=aes-128-ccm -o keyformat=raw -o keylocation=file:///root/key tank/safe
mkdir -p box/bin box/sbin; cp /bin/busybox box/bin; ln -s ../bin/busybox box/sbin/init; tar -C box -cf box.tar ."""
ROOT = "/tank/plain/ct-*"
FILES = f"cat {ROOT}/data* /tank/safe/ct-*/data | md5sum"


def gantry(node, line):
    return cluster.gantry(f"{node}: gantry {line}", "-H", node, *shlex.split(line))


def script(node, text):
    printed = ask(node, f"bash -ec {shlex.quote(text)} 2>&1 && echo done")
    if not printed.endswith("done"):
        raise lib.Failed(f"{text} failed on {node}: {printed}")


def replicas():
    return {row["name"]: row for row in json.loads(ask("node1", "sleep 5; gantry replica ls --json") or "[]")}


def replicas_become(what, holder, state):
    def states():
        return {name: (row["node"], row["state"]) for name, row in replicas().items()}
    if not lib.becomes(what, dict.fromkeys(GUESTS, (holder, state)), states, PATIENCE):
        raise lib.Failed("the following steps need the replicas")


def numbers(node, storage):
    """What the VM has written to its disk in that storage."""
    first_words = "import sys; print(*memoryview(sys.stdin.buffer.read()).cast('H')[256::256])"
    dump = ask(node, f"sleep 4; dd if=$(echo /dev/zvol/tank/{storage}/vm-*-disk-*) bs=2M count=1 iflag=direct "
                     f"status=none | python3 -Sc {shlex.quote(first_words)}")
    return [int(word) for word in dump.split() if word != "0"]


def writes_on(node, at_least=0):
    """Returns how many numbers the VM has written."""
    before = len(numbers(node, "plain"))
    lib.until(lambda: len(numbers(node, "plain")) > before, f"the VM writes on {node}", PATIENCE)
    first, second = numbers(node, "plain"), numbers(node, "safe")
    check(f"the VM writes on {node}, and neither disk lacks a write",
          len(second) >= len(first) > at_least and first == second[:len(first)] == list(range(1, len(first) + 1)),
          (first, second))
    return len(first)


def pools(_):
    for node in NODES:
        script(node, POOL)
    for storage in ("plain", "safe"):
        gantry("node1", f"storage add {storage} zfs --pool tank/{storage}")
    gantry("node1", "node zfs-cache 256M --node node2")
    same("ZFS has that limit", str(256 << 20), cache_limit())


def cache_limit():
    return ask("node2", "awk '$1 == \"c_max\" {print $3}' /proc/spl/kstat/zfs/arcstats")


def guests(_):
    script("node1", f"python3 -c 'open(\"db.raw\", \"wb\").write(bytes.fromhex(\"{WRITER.hex()}\"))'; "
                    "truncate -s 32M db.raw")
    gantry("node1", "vm create db --image /root/db.raw --storage plain --memory 32M --vga none --bridge none")
    gantry("node1", "guest disk-add db 8M --storage safe")
    gantry("node1", "guest set db --boot sda,sdc")  # SeaBIOS sees only the disks that it may boot from
    gantry("node1", "guest start db")
    writes_on("node1")
    gantry("node1", "ct create box --template /root/box.tar --storage plain --disk 32M --bridge none")
    gantry("node1", "guest disk-add box 16M --storage safe --path /more")
    script("node1", 'for root in /tank/*/ct-*; do head -c 64K /dev/urandom >"$root/data"; done')


def migrate_both(source, target, options=""):
    written, files = len(numbers(source, "plain")), ask(source, FILES)
    for guest in GUESTS:
        gantry(source, f"guest migrate {guest} {target} --yes {options}")
    writes_on(target, written)
    same("the container has its files", files, ask(target, FILES))


def migrate(_):
    migrate_both("node1", "node2", "--with-disks")
    same("no volume stays behind", "tank tank/plain tank/safe", ask("node1", "zfs list -Ho name -t all | xargs"))


def write_to_vm(offset, length):
    """Through QEMU on node2, which tracks the change."""
    script("node2", "virsh qemu-monitor-command db --hmp "
                    f"'qemu-io -d scsi0-0-0-0 \"write -P 120 {offset} {length}\"'")


def write_to_container(mebibytes):
    script("node2", f"dd if=/dev/vda of=$(mktemp -p {ROOT} dataXXXX) bs=1M skip=64 count={mebibytes}")


def replicate(_):
    """Each first copy is cut once 8 MiB have arrived. Each guest has more than 20 MiB."""
    write_to_vm("8M", "24M")
    write_to_container(20)
    for guest, prefix in zip(GUESTS, ("vm", "ct")):
        gantry("node2", f"replica add {guest} node1 --every 1h --bandwidth 1 --no-wait")
        script("node1", f"until zfs list -Hpo name,used | awk '/plain.{prefix}-.*disk/ && $2 > 8e6' | grep .; "
                        "do sleep 1; done")
        script("node1", "kill -KILL $(pgrep -x gantryd-replica)")
        row = lib.until(lambda: replicas().get(guest, {}).get("state") == "ready" and replicas()[guest],
                        "the first copy resumes by itself", PATIENCE)
        check(f"the rest of {guest} is sent", 1 << 20 < row["bytes"] < 19 << 20, row)
        gantry("node2", f"replica set {guest} --bandwidth 0")
    same("what is encrypted stays so, and the container has large records", ["aes-128-ccm aes-128-ccm 1048576"] * 2,
         everywhere("{ zfs list -Ho encryption -r tank/safe | tail -n +2; "
                    f"zfs list -Hpo recordsize {ROOT}; }} | xargs"))
    gantry("node2", "guest snapshot box first")


def outage(_):
    """node2 loses power. Its guests continue on node1, and migrate back once it has returned."""
    write_to_container(2)
    written, files = len(numbers("node2", "plain")), ask("node2", FILES)
    for guest in GUESTS:
        gantry("node2", f"replica run {guest}")
    lib.until(lambda: len(numbers("node2", "plain")) > written + 10, "the VM writes what will be lost", PATIENCE)
    cluster.power_off("node2")
    script("node1", "until corosync-quorumtool -s | grep -q '^Nodes: *1'; do sleep 2; done")
    gantry("node1", "cluster expected 1 --confirm node2")
    gantry("node1", "guest recover node2 --confirm node2")
    writes_on("node1", written)
    same("the container has its files", files, ask("node1", FILES))
    lib.holds("and its snapshot", "first", gantry("node1", "guest snapshots box"))

    cluster.power_on("node2")
    cluster.await_boot("node2")
    same("the cache's limit outlasts a boot", str(256 << 20), cache_limit())
    lib.until(lambda: "run 'zfs load-key tank/safe'" in ask("node2", "sleep 5; gantry alarm ls"),
              "an alarm says how to unlock the storage", PATIENCE)
    script("node2", "zfs load-key -a")
    replicas_become("the old node keeps what the guests wrote", "node2", "kept")
    for guest in GUESTS:
        gantry("node1", f"replica drop {guest} node2 --confirm {guest}")
    replicas_become("they are replicated back", "node2", "ready")
    migrate_both("node1", "node2")
    replicas_become("the direction has turned round", "node1", "ready")


def grow(_):
    """Both guests get data beyond the size of their replicas."""
    gantry("node2", "guest disk-resize db sda 64M")
    gantry("node2", "guest disk-resize box / 64M")
    write_to_container(20)
    write_to_vm("60M", "64k")


def outage_again(_):
    outage(_)
    same("the grown disk has its size and data on both nodes", [f"{64 << 20} {(24 << 20) + (64 << 10)}"] * 2,
         everywhere("disk=$(echo /dev/zvol/tank/plain/vm-*-disk-*); echo $(blockdev --getsize64 $disk) "
                    "$(dd if=$disk bs=1M skip=8 iflag=direct status=none | tr -cd x | wc -c)"))
    same("the container has its size", str(64 << 20), ask("node2", f"zfs list -Hpo refquota {ROOT}"))
    gantry("node2", "guest stop db")
    for guest in GUESTS:
        gantry("node2", f"guest rm {guest} --all-disks --confirm {guest}")
    lib.becomes("deleting the guests leaves no volume", ["tank tank/plain tank/safe"] * 2,
                lambda: everywhere("sleep 5; zfs list -Ho name -t all | xargs"), PATIENCE)


if __name__ == "__main__":
    cluster.SPARE_DISKS = 1
    sys.exit(cluster.main(__doc__, cluster.join, pools, guests, migrate, replicate, outage, grow, outage_again))
