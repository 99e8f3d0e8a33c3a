#!/bin/bash
# machine.sh RESETS - in the machine of vmlab, as root: networks that nobody confirms, also over a reset of
# the machine. It is run again after each reset, with their number.
#
# Prints "ok ..." or "not ok ..." for each thing that it proves, and "# ..." for people.
set -uo pipefail
export LC_ALL=C DEBIAN_FRONTEND=noninteractive
. /root/check.sh

address_is() { says "inet $1/" ip -4 -o addr show dev "${2:-eth0}"; }
interfaces() { md5sum </etc/network/interfaces; }

# What is not confirmed here is on trial for a minute.
trial() { # WORDS...: the change is in force, and nobody says that it is good
    setsid gantry -H local api network.set "$1" >/root/trial.log 2>&1 </dev/null
}

networks() {
    local before
    before=$(interfaces)
    check "a gateway is mistyped" trial '{"network":"eth0","options":["gateway=10.0.2.99"]}'
    check "it is in force" within 60 says 10.0.2.99 ip route
    check "and gone again by itself" within 180 sh -c '! ip route | grep -q 10.0.2.99'
    check "the file is as it was" within 60 sh -c "[ '$before' = \"\$(md5sum </etc/network/interfaces)\" ]"
    check "the log says so" within 60 says "earlier network is back" gantry -H local task ls
    ip link add nic0 type dummy
    setsid gantry -H local api network.add '{"network":"nic0","options":["method=dhcp"]}' >/dev/null 2>&1 </dev/null
    check "a network is to be told its address, and nobody answers" within 60 grep -q nic0 /etc/network/interfaces
    check "it is gone again by itself" within 300 sh -c '! grep -q nic0 /etc/network/interfaces'
    check "and the file is as it was" test "$before" = "$(interfaces)"
}

# Until then another change is refused.
is_idle() { ! gantry -H local task ls | grep -q running; }

reset() {
    interfaces >/root/before
    sync /root/before
    check "no change is under way" within 120 is_idle
    # From here on nobody reaches the machine, until it is reset.
    nohup setsid sh -c 'gantry -H local api network.set "{\"network\":\"eth0\",\"options\":[\"address=10.0.2.77/24\"]}"
        until ip -4 addr show dev eth0 | grep -q 10.0.2.77; do sleep 0.2; done
        sleep 3; echo b >/proc/sysrq-trigger' >/dev/null 2>&1 </dev/null &
    sleep 600
}

clock() {
    check "the machine gets a time zone and a time server" gantry -H local node time --zone=Europe/Berlin --servers=10.0.2.2
    check "which the system asks" within 60 says 10.0.2.2 timedatectl show-timesync
    check "and the zone is in force" says CE date
}

after_reset() {
    check "the machine was reset in the middle of a change: it is reached at its old address" address_is 10.0.2.15
    check "the change was undone before the network came up" says "was undone" journalctl -q -b -u gantry-network
    check "the file is as it was" test "$(cat /root/before)" = "$(interfaces)"
    check "the agent answers" answers
    check "nothing is on trial" says '"trial": null' gantry -H local -o json api network.list
}

if [ "$1" = 0 ]; then
    check "the packages are installed" install_packages || exit
    networks
    reset
else
    after_reset
    clock
fi
