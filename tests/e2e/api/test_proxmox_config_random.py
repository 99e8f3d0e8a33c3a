#!/usr/bin/env python3
# long: it makes, starts and changes two dozen guests
"""test_proxmox_config_random.py - configurations by chance, through libvirt and LXC: each reads back as it was
given, and the same request again changes no digest, no volume, and leaves nothing pending. SEED=N gives others.

test_proxmox_config.c does the same with every row of the schema, but without what libvirt rewrites."""
import json
import os
import random
import re

import lib
from lib import same
from making import IMAGES, media
from terraform import parts

GUESTS = 12
DEVICE = re.compile(r"(scsi|virtio|sata|ide|net|mp)\d+|rootfs")
SWITCH = "0|1"
# Values with | between; a list has the options of one key, of which the first is always given.
BOTH = dict(memory="64|96|128", cpulimit="0|1|0.5", cpuunits="100|1024|50", tags="a|a;b", onboot=SWITCH, cores="1|2",
            startup="order=2|order=1,up=3,down=9", nameserver="192.0.2.1|192.0.2.1 192.0.2.2",
            searchdomain="example.org", description="one\n|two\nlines: 100%\n")
DISK = ["local:0.01", "cache=none|cache=writeback", "discard=on|discard=ignore", "backup=0|backup=1", "replicate=0",
        "iothread=0|iothread=1", "serial=S1", "mbps_rd=10|iops_wr=300", "format=raw|format=qcow2", "aio=threads"]
VM = BOTH | dict(
    ostype="l26|other|win10|l24", machine="pc|q35|pc-q35-6.2|pc-i440fx-5.0", sockets="1|2", numa=SWITCH, acpi="1",
    tablet=SWITCH, localtime=SWITCH, balloon="0|64", agent="1|0|enabled=1,fstrim_cloned_disks=1", keyboard="de|en-us",
    cpu="kvm64|qemu64,flags=+aes;-pcid|x86-64-v2-AES,hidden=1|cputype=x86-64-v2-AES,flags=+aes", serial0="socket",
    vga="std|virtio|none|type=std,memory=16", rng0="source=/dev/urandom", watchdog="i6300esb|i6300esb,action=none",
    scsihw="lsi|virtio-scsi-pci|virtio-scsi-single|pvscsi", hotplug="0|network,disk", boot="order=scsi0;net0|c",
    vmgenid="0|6a1b0e9a-0000-4000-8000-0123456789ab", ciuser="anna", cipassword="secret", ciupgrade=SWITCH,
    smbios1="base64=1,serial=QUJD|product=box,sku=7", ipconfig0="ip=dhcp|ip=192.0.2.5/24,gw=192.0.2.1,ip6=auto",
    ide2="local:cloudinit", ide0="none,media=cdrom|local:iso/tiny.iso,media=cdrom", scsi0=DISK + ["ssd=1"],
    virtio1=DISK, net0=["virtio,bridge=vmbr0|e1000,bridge=vmbr0", "firewall=0|firewall=1", "link_down=1", "mtu=1400"])
CT = BOTH | dict(
    swap="0|64", ostype="debian|unmanaged", cmode="tty|shell", tty="0|2", timezone="host|UTC",
    features="nesting=1|keyctl=1,nesting=1|keyctl=0", mp0=["local:1,mp=/srv", "backup=0|backup=1", "ro=1", "acl=1"],
    net0=["name=eth0,bridge=vmbr0|name=lan,bridge=vmbr0", "ip=dhcp|ip=192.0.2.5/24", "firewall=1", "mtu=1400"])


def choose(chance, table):
    def one(values):
        if isinstance(values, str):
            return chance.choice(values.split("|"))
        return ",".join(one(option) for option in values[:1] + [more for more in values[1:] if chance.random() < 0.4])
    return {key: one(values) for key, values in table.items() if chance.random() < 0.5}


def differences(keys, config):
    """A device also gets its volume, size and address. Without KVM, a VM says so."""
    found = {key: (None, config[key])
             for key in set(config) - {*keys, "digest", "smbios1", "kvm", "arch", "ostype", "vmgenid"}}
    for key, text in keys.items():
        shown = str(config.get(key))
        if DEVICE.fullmatch(key):
            wanted, got = parts(text), parts(shown)
            del wanted["file" if "file" in wanted else "name"]
            good = wanted.items() <= got.items() and \
                set(got) <= {*wanted, "file", "size", "media", "virtio", "e1000", "name", "hwaddr", "type"}
        elif key == "description" and "name" in keys:
            good = shown == text.rstrip()
        elif key == "smbios1":
            good = re.sub(",uuid=.*", "", shown) == text
        else:
            good = shown == ("*" * 10 if key == "cipassword" else text)
        if not good:
            found[key] = (text, shown)
    return found


def test(lab):
    def api(verb, path, keys=None):
        words = [f"--{key}={value}" for key, value in (keys or {}).items()]
        said = lab.run("pvesh", verb, path, *words, *(["--output-format", "json"] if verb == "get" else []))
        return json.loads(said) if verb == "get" else None

    def state(path):
        waiting = [row for row in api("get", f"{path}/pending") if set(row) != {"key", "value"}]
        return api("get", f"{path}/config"), waiting, sorted(lab.sh(f"find {IMAGES} -name '*-300-*' -prune").split())

    media(lab)
    chance = random.Random(int(os.environ.get("SEED", 1)))
    for kind, table in [("qemu", VM), ("lxc", CT)] * GUESTS:
        path = f"/nodes/node1/{kind}/300"
        fixed = dict(name="web") if kind == "qemu" else dict(hostname="web", rootfs="local:1", unprivileged="1")
        keys = choose(chance, table) | fixed
        change = {key: text for key, text in choose(chance, table).items() if not DEVICE.fullmatch(key)}
        # A seed's bus suits the chipset that the VM had when it got it.
        change = {key: text for key, text in change.items() if key != "machine" or "ide2" not in keys}
        if "win10" in (keys.get("ostype"), change.get("ostype")):  # Windows takes no password
            for some in (keys, change):
                some.pop("cipassword", None)
        with lib.proves(f"{kind}: every request succeeds"):
            lib.note(f"{keys}\nthen {change}")
            source = dict(ostemplate="local:vztmpl/busybox.tar.gz") if kind == "lxc" else {}
            api("create", f"/nodes/node1/{kind}", keys | source | dict(vmid=300))
            same("it reads back", {}, differences(keys, api("get", f"{path}/config")))
            api("set", f"{path}/config", change)
            keys |= change
            api("create", f"{path}/status/start")
            config, waiting, volumes = state(path)
            same("and so does a change, with nothing pending after a start", ({}, []),
                 (differences(keys, config), waiting))
            api("set", f"{path}/config", {key: config[key] if DEVICE.fullmatch(key) else keys[key] for key in keys})
            same("the same again changes nothing", (config, [], volumes), state(path))
        lab.try_run("pvesh", "delete", path, "--force=1")


lib.run(test)
