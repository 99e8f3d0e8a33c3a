#!/bin/bash
# zfs.sh - in the machine of vmlab, as root: the rows of ZFS in tests/e2e/volume_matrix.py; see zfs.py.
set -uo pipefail
export LC_ALL=C DEBIAN_FRONTEND=noninteractive
. /root/check.sh

make_pool() {
    modprobe zfs && zpool create -f tank /dev/vdd && zfs create tank/guests && echo 'not a secret' >/root/zfs.key &&
        zfs create -o encryption=on -o keyformat=passphrase -o keylocation=file:///root/zfs.key tank/safe
}

make_template() {
    local cache=/var/lib/libvirt/images/template/cache
    mkdir -p "$cache" /root/box/{bin,dev,etc,proc,sbin,sys} && cd /root/box && cp /bin/busybox bin/ &&
        ln -s busybox bin/sh && ln -s busybox bin/cat && ln -s ../bin/busybox sbin/init && : >etc/inittab &&
        tar -czf "$cache/busybox.tar.gz" .
}

check "the packages are installed" install_packages || exit
check "the agent answers" answers || exit
check "there is a pool of ZFS" make_pool || exit
check "and a template" make_template || exit
python3 /root/zfs.py
