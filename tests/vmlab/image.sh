#!/bin/bash
# image.sh DIRECTORY SUITE - the system of a whole Debian machine, for vmlab, in DIRECTORY/root.
#
# What a node needs by packages.txt is installed, Gantry itself is not: the test does that.
set -euo pipefail
here=$(cd "$(dirname "$(readlink -f "$0")")" && pwd)
place=$1 suite=$2
mkdir -p "$place"
cd "$place"
[ -e key ] || ssh-keygen -q -t ed25519 -N '' -f key

packages=$(sed -n 's/^host  *\([^| ]*\).*/\1/p' "$here/../../packages.txt" | tr '\n' ',')
packages+=linux-image-amd64,initramfs-tools,systemd-sysv,systemd-container,udev,dbus,procps,iproute2,zstd,
packages+=apparmor,busybox-static,ca-certificates,libpam-systemd,python3-minimal,systemd-timesyncd,isc-dhcp-client,
packages+=e2fsprogs,ifupdown2,lvm2,thin-provisioning-tools,nfs-common,nfs-kernel-server

# Only what the root disk needs is loaded before it; a machine that is emulated reads slowly.
prepare=$(cat <<'END'
mkdir -p "$1/etc/initramfs-tools/conf.d" "$1/etc/dpkg/dpkg.cfg.d"
printf 'MODULES=list\nCOMPRESS=zstd\n' >"$1/etc/initramfs-tools/conf.d/vmlab"
printf 'virtio_pci\nvirtio_blk\nvirtio_net\next4\n' >"$1/etc/initramfs-tools/modules"
printf 'path-exclude=/usr/share/%s/*\n' doc man locale info >"$1/etc/dpkg/dpkg.cfg.d/vmlab"
END
)
finish=$(cat <<'END'
set -e
install -d -m 700 "$1/root/.ssh"
install -m 600 key.pub "$1/root/.ssh/authorized_keys"
echo '/dev/vda / ext4 defaults,noatime 0 0' >"$1/etc/fstab"
echo node1 >"$1/etc/hostname"
printf '127.0.0.1 localhost\n10.77.1.1 node1\n10.77.1.2 node2\n' >"$1/etc/hosts"
: >"$1/etc/machine-id"
printf 'auto lo\niface lo inet loopback\n\nauto eth0\niface eth0 inet static\n\taddress 10.0.2.15/24\n' \
    >"$1/etc/network/interfaces"
printf 'UseDNS no\nUsePAM no\n' >"$1/etc/ssh/sshd_config.d/vmlab.conf"
for unit in apt-daily.timer apt-daily-upgrade.timer man-db.timer e2scrub_all.timer fstrim.timer lxc-net.service; do
    ln -sf /dev/null "$1/etc/systemd/system/$unit"
done
END
)
rm -rf root build disk.raw
mmdebstrap --variant=minbase --components=main,contrib --include="$packages" \
    --aptopt='Acquire::Languages "none"' --dpkgopt=force-unsafe-io \
    --essential-hook="$prepare" --customize-hook="$finish" --skip=cleanup/apt/lists \
    "$suite" root

[ "${VMLAB_ZFS:-yes}" = yes ] || exit 0

# ZFS's modules are compiled for the machine's kernel, and kept without what has compiled them.
inside() { chroot root env DEBIAN_FRONTEND=noninteractive LC_ALL=C "$@"; }
kernel=$(basename root/lib/modules/*)
cp /etc/resolv.conf root/etc/resolv.conf
mount -t proc proc root/proc
trap 'umount root/proc' EXIT
inside apt-get -qq -y --no-install-recommends install "linux-headers-$kernel" zfs-dkms zfsutils-linux >zfs.log 2>&1
mkdir -p "root/lib/modules/$kernel/extra"
cp root/lib/modules/"$kernel"/updates/dkms/* "root/lib/modules/$kernel/extra/"
inside apt-get -qq -y purge --auto-remove zfs-dkms dkms "linux-headers-$kernel" >>zfs.log 2>&1
inside apt-get -qq -y --no-install-recommends install zfsutils-linux >>zfs.log 2>&1
inside depmod "$kernel"
