#!/bin/bash
# guests.sh - in the machine of vmlab, as root: VMs on the kinds of storage that only it has are saved to an export
# of an NFS server and restored, by the agent in its shipped unit, with AppArmor and Debian 13's libvirt. And the
# fields of network cards for which the lab's kernel has no modules.
set -uo pipefail
export LC_ALL=C DEBIAN_FRONTEND=noninteractive

. /root/check.sh
gantry() { command gantry -H local "$@"; }
available() { gantry storage ls | grep -E "^$1 .* available"; }
is_whole() { qemu-img compare -U /root/image.raw "$(virsh domblklist "$1" | awk '/disk-/ {print $2}')"; }
newest() { gantry backup ls --of "$1" | grep -o 'vm/[0-9]*/[^ ]*Z' | sort | tail -n 1; }
lose() { gantry guest delete "$1" --confirm "$1" --all-disks; }

round() { # STORAGE
    check "$1: it is there" within 120 available "$1" || return
    check "$1: a VM is made" gantry guest create vm "$1" --image /root/image.raw --memory 64M --storage "$1" --bridge none || return
    check "$1: cloud-init gets a new seed" gantry guest set "$1" user=anna
    check "$1: the VM is saved while it is off" gantry backup run "$1" --storage nas
    check "$1: it starts" gantry guest start "$1" --paused
    check "$1: and is saved while QEMU has its disk" gantry backup run "$1" --storage nas
    gantry guest stop "$1"
    check "$1: it is lost" lose "$1"
    check "$1: it comes back" gantry backup restore "$(newest "$1")" --storage nas --name "$1"
    check "$1: where it was" says "disk-0" gantry volume ls --storage "$1"
    check "$1: byte by byte" is_whole "$1"
    check "$1: and starts" gantry guest start "$1" --paused
    gantry guest stop "$1" && lose "$1" 2>/dev/null
}

check "the packages are installed" install_packages || exit
head -c 8M /dev/urandom >/root/image.raw && truncate -s 32M /root/image.raw
mkdir -p /srv/export && echo '/srv/export *(rw,no_root_squash,no_subtree_check)' >/etc/exports && systemctl restart nfs-server
gantry storage add nas nfs --server=127.0.0.1 --export=/srv/export
round nas
vgcreate -qq fast /dev/vdc && lvcreate -qq --size 1G --thinpool pool fast && gantry storage add lvm lvmthin --group=fast --pool=pool
round lvm
if modprobe zfs 2>/dev/null; then
    zpool create -f tank /dev/vdd && gantry storage add tank zfs --pool=tank
    round tank
else
    echo "# this machine has no ZFS"
fi
check "all backups are whole" gantry backup verify --storage nas

ip link add vmbr0 up type bridge vlan_filtering 1
check "a VM with a rate and a VLAN is made" gantry guest create vm card --disk 0 --memory 64M --rate 5 --vlan 7 --bios ovmf
check "it starts" gantry guest start card --paused
tap=$(virsh domiflist card | awk '/vmbr0/ {print $1}')
check "the kernel limits its card" says "rate 39" tc class show dev "$tap"
check "and has it in that VLAN" says "7 PVID" bridge vlan show dev "$tap"
gantry guest stop card
check "it gets Secure Boot" gantry guest set card secureboot=yes
check "and starts with its keys" sh -c 'gantry -H local guest start card --paused && grep -q "Microsoft Corporation UEFI" /var/lib/libvirt/qemu/nvram/card_VARS-*'
