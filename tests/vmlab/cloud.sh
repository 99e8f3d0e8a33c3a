#!/bin/bash
# cloud.sh - a cloud image of Debian 13 with cloud-init and netplan as Debian ships them; prints its
# path. It is made once, in some minutes, and kept beside vmlab's machines. Needs mmdebstrap.
set -euo pipefail
. "$(dirname "$(readlink -f "$0")")/../lab/lib/image.sh"
place=${VMLAB:-/var/tmp/gantry-vmlab}
echo "$place/cloud.qcow2"
[ ! -e "$place/cloud.qcow2" ] || exit 0
exec >&2

mkdir -p "$place"
work=$(mktemp -d "$place/cloud.XXXXXX")
trap 'rm -rf --one-file-system "$work"' EXIT
root=$work/root
mirror=$(sed -n 's/^URIs: *//p' /etc/apt/sources.list.d/debian.sources 2>/dev/null | head -n 1)
packages=systemd-sysv,systemd-resolved,udev,dbus,iproute2,openssh-server,sudo,e2fsprogs,zstd,locales
packages+=,cloud-init,cloud-guest-utils,netplan.io,linux-image-cloud-amd64,initramfs-tools,qemu-guest-agent
mmdebstrap --variant=minbase --include="$packages" --dpkgopt=force-unsafe-io trixie "$root" "$mirror"
echo 'LABEL=root / ext4 defaults 0 1' >"$root/etc/fstab"
echo debian >"$root/etc/hostname"
: >"$root/etc/machine-id"
rm -f "$root"/etc/ssh/ssh_host_*
mkdir -p "$root/boot/grub"
# In a machine that is emulated itself, systemd would give up on the serial port, and with it on the login.
patience='systemd.default_timeout_start_sec=3600 systemd.default_device_timeout_sec=3600 systemd.service_watchdogs=0'
printf '%s\n' "linux /vmlinuz root=LABEL=root $KERNEL_WORDS $patience" 'initrd /initrd.img' boot >"$root/boot/grub/grub.cfg"
image_bootable "$root" 1000 "$work/cloud.qcow2"
mv "$work/cloud.qcow2" "$place"
