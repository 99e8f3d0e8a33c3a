#!/bin/bash
# node.sh - in the machine of vmlab, as root: the packages and units as they are shipped, under systemd.
#
# A second node is a container of systemd-nspawn with the same system, so that a guest can move.
# Prints "ok ..." or "not ok ..." for each thing that it proves, and "# ..." for people.
set -uo pipefail
export LC_ALL=C DEBIAN_FRONTEND=noninteractive

. /root/check.sh
on2() { ssh -o BatchMode=yes node2 "$@"; }

# ---- install, start ----

check "the packages are installed" install_packages || exit
check "which starts the agent" systemctl is-active gantryd
check "and its launcher" systemctl is-active gantry-launcher
check "it answers" says admin gantry -H local whoami
check "the machine's own screen says how it is reached" within 120 says "gantry root@" cat /dev/vcs1
check "and how it is" within 120 says "standalone node" cat /dev/vcs1
exposure=$(systemd-analyze security --no-pager gantryd.service | sed -n 's/.*level for gantryd.service: \([0-9.]*\).*/\1/p')
check "systemd-analyze security says $exposure, under 4.0" awk "BEGIN {exit !(${exposure:-10} < 4)}"

# ---- a container, and all ways into it ----

ip link add br0 type bridge && ip addr add 10.77.1.1/24 dev br0 && ip link set br0 up
container() { # NAME
    lxc-create -n "$1" -t busybox && sed -i '/^lxc.net/d' "/var/lib/lxc/$1/config" &&
        echo 'lxc.net.0.type = empty' >>"/var/lib/lxc/$1/config"
}
check "there is a container" container c1
check "the agent sees it" within 60 says c1 gantry -H local guest ls
check "it starts by a task" gantry -H local guest start c1
check "a program runs in it" says uid=0 gantry -H local guest exec c1 -- id
check "its state is seen" within 60 says running gantry -H local guest ls
check "and its processes" says init gantry -H local guest show c1
check "the node's log is read" says systemd gantry -H local node syslog

# ---- a task and a container outlive the agent's restart ----

# It does not shut down, so the task waits until its time is over.
container deaf >/dev/null 2>&1
rm -f /var/lib/lxc/deaf/rootfs/sbin/init
printf '#!/bin/sh\ntrap "" PWR INT TERM USR1 USR2\nwhile :; do sleep 1000; done\n' >/var/lib/lxc/deaf/rootfs/sbin/init
chmod 755 /var/lib/lxc/deaf/rootfs/sbin/init
within 60 says deaf gantry -H local guest ls >/dev/null 2>&1
check "another one starts" gantry -H local guest start deaf
task=$(gantry -H local guest shutdown deaf --timeout 90 --no-wait)
check "a task runs" within 60 says running gantry -H local task show "$task"
check "the agent restarts meanwhile" systemctl restart gantryd
check "the task goes on" says running gantry -H local task show "$task"
check "both containers too" says "RUNNING RUNNING" sh -c 'echo $(lxc-info -sHn c1) $(lxc-info -sHn deaf)'
check "and the task ends as it would have" within 180 says failed gantry -H local task show "$task"
check "one is stopped by the new agent" gantry -H local guest stop deaf

# ---- a second node, a cluster, a guest that moves ----

second_node() {
    mkdir -p /run/node2 && mount -t tmpfs node2 /run/node2 && mkdir /run/node2/{upper,work,root} &&
        mount -t overlay node2 -o lowerdir=/,upperdir=/run/node2/upper,workdir=/run/node2/work /run/node2/root &&
        echo node2 >/run/node2/root/etc/hostname && : >/run/node2/root/etc/machine-id && : >/run/node2/root/etc/fstab &&
        rm -rf /run/node2/root/var/lib/{lxc,gantry}/* /run/node2/root/etc/ssh/ssh_host_* &&
        ln -sf /dev/null /run/node2/root/etc/systemd/system/networking.service &&
        ln -sf /dev/null /run/node2/root/etc/systemd/system/libvirtd.service && # it has no VMs, and looking costs minutes
        systemd-run -q --unit=node2 -p Delegate=yes -p KillMode=mixed systemd-nspawn -q -bD /run/node2/root -M node2 \
            --network-bridge=br0 --capability=all --system-call-filter=@keyring --link-journal=no
}
ready2() {
    local leader
    leader=$(machinectl show -p Leader --value node2 2>/dev/null) && [ "$leader" -gt 0 ] &&
        nsenter -t "$leader" -n sh -c 'ip addr replace 10.77.1.2/24 dev host0; ip link set host0 up' &&
        nsenter -t "$leader" -a ssh-keygen -A >/dev/null && nsenter -t "$leader" -a systemctl start ssh &&
        ssh-keyscan node1 node2 2>/dev/null >/root/.ssh/known_hosts && on2 systemctl is-active gantryd
}
ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
cat /root/.ssh/id_ed25519.pub >>/root/.ssh/authorized_keys
check "a second node starts" second_node
check "and answers" within 300 ready2 || exit
# A machine that is emulated takes longer to end corosync than a cluster waits for it.
on2 systemctl stop corosync
check "a cluster of one" gantry -H local cluster create lab --link0 10.77.1.1
check "and of two" gantry -H local cluster join --yes node2 --link0 10.77.1.2
port_is_open() { ss -Htln "sport = :5440" | grep -q .; }
check "the agent has its own port" within 60 port_is_open
check "a guest moves away" gantry -H local guest migrate c1 node2 --yes
check "it is there" on2 test -e /var/lib/lxc/c1/config
check "and comes back, by this node's port" gantry -H node2 guest migrate c1 node1 --yes
check "it is here again" test -e /var/lib/lxc/c1/config
check "the cluster gets a new key" gantry -H local cluster rekey --yes

# ---- stop ----

check "the agent stops" systemctl stop gantryd
check "without a failure" test "$(systemctl is-active gantryd)" = inactive
check "the containers run on" says RUNNING lxc-info -sHn c1
check "and it starts again" systemctl start gantryd
refused=$(journalctl -q -b -u gantryd --no-pager | grep -iE 'not permitted|permission denied|read-only file' | sort -u | head)
check "nothing that the unit forbids was missed" test -z "$refused" || echo "$refused" | sed 's/^/# /'
