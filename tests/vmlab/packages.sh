#!/bin/bash
# packages.sh - in the machine of vmlab, as root: packages that are upgraded, removed and purged while a guest runs.
set -uo pipefail
export LC_ALL=C DEBIAN_FRONTEND=noninteractive
. /root/check.sh

guest_runs() { test "$(lxc-info -pHn c1)" = "$guest"; }
apt() { apt-get -qq -y -o Dpkg::Options::=--force-confdef "$@"; }

check "the packages are installed" install_packages || exit
check "the machine's own screen says how it is reached" within 120 says "gantry root@" cat /dev/vcs1
check "there is a container" sh -c "lxc-create -n c1 -t busybox && sed -i '/^lxc.net/d' /var/lib/lxc/c1/config &&
    echo 'lxc.net.0.type = empty' >>/var/lib/lxc/c1/config"
check "it starts" within 60 gantry -H local guest start c1
guest=$(lxc-info -pHn c1)
gantry -H local guest set c1 --notes "keep me" >/dev/null 2>&1
systemctl start gantry-api
check "the packages are upgraded" apt install --reinstall /root/packages/*.deb
check "the API's server still runs" systemctl is-active gantry-api
systemctl stop gantry-api
check "the agent answers" answers
check "the guest has run on" guest_runs
check "the agent's package is removed" apt remove gantry-agent
check "the guest has run on" guest_runs
check "nothing of it runs but what carries the guest" sh -c '! systemctl is-active gantryd gantry-keeper'
check "and installed again" install_packages
check "the agent answers" answers
check "and has what it knew of the guest" within 60 says "keep me" gantry -H local guest show c1
check "it is purged without a question" apt purge gantry-agent gantry </dev/null
check "the guest has run on" guest_runs
check "and its files are there" test -e /var/lib/lxc/c1/rootfs/bin
check "and installed once more" install_packages
check "the agent answers" answers
