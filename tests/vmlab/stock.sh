#!/bin/bash
# stock.sh DIRECTORY SUITE - Debian as its installer leaves a server, in DIRECTORY/root: the standard system with what
# it recommends, an SSH server, and one network card that asks DHCP. Root logs in with DIRECTORY/key.
set -euo pipefail
place=$1 suite=$2
mkdir -p "$place"
cd "$place"
[ -e key ] || ssh-keygen -q -t ed25519 -N '' -f key

# Only what the root disk needs is loaded before it; a machine that is emulated reads slowly.
prepare=$(cat <<'END'
mkdir -p "$1/etc/initramfs-tools/conf.d" "$1/etc/dpkg/dpkg.cfg.d"
printf 'MODULES=list\nCOMPRESS=zstd\nCOMPRESSLEVEL=1\n' >"$1/etc/initramfs-tools/conf.d/vmlab"
printf 'virtio_pci\nvirtio_blk\next4\n' >"$1/etc/initramfs-tools/modules"
printf 'path-exclude=/usr/share/%s/*\n' doc man locale info >"$1/etc/dpkg/dpkg.cfg.d/vmlab"
END
)
finish=$(cat <<'END'
set -e
install -d -m 700 "$1/root/.ssh"
install -m 600 key.pub "$1/root/.ssh/authorized_keys"
echo '/dev/vda / ext4 errors=remount-ro 0 0' >"$1/etc/fstab"
echo node1 >"$1/etc/hostname"
printf '127.0.0.1\tlocalhost\n127.0.1.1\tnode1\n' >"$1/etc/hosts"
printf '%s\n' 'source /etc/network/interfaces.d/*' '' 'auto lo' 'iface lo inet loopback' '' \
    '# The primary network interface' 'allow-hotplug eth0' 'iface eth0 inet dhcp' >"$1/etc/network/interfaces"
for unit in apt-daily.timer apt-daily-upgrade.timer man-db.timer e2scrub_all.timer fstrim.timer; do
    ln -sf /dev/null "$1/etc/systemd/system/$unit"
done
END
)
rm -rf --one-file-system root.new
mmdebstrap --variant=standard --include=linux-image-amd64,openssh-server,zstd \
    --aptopt='APT::Install-Recommends "true"' --aptopt='Acquire::Languages "none"' --dpkgopt=force-unsafe-io \
    --essential-hook="$prepare" --customize-hook="$finish" --skip=cleanup/apt/lists \
    "$suite" root.new
mv root.new root
