# /etc/gantry/gantryd.yaml - what the agent is told. Each line that begins with
# "#" and a key shows a default. See gantryd.yaml(5); check a change with
#   gantryd --check /etc/gantry/gantryd.yaml
# and put it into use with
#   systemctl reload gantryd

# This node's name; the host name up to its first dot when absent.
#node: node1

# The Unix socket that the agent listens on, and the group that may open it.
#socket: /run/gantry.sock
#group: gantry

# The directory of the agent's database, tasks and history.
#state: /var/lib/gantry

# Who may do what. A viewer sees everything, an operator also starts and stops
# guests and uses their consoles, an admin does everything. root is always an
# admin. Who is in none of these lists may do nothing, also in the group that may
# open the socket.
roles:
  viewer:
    users: []
    groups: []
  operator:
    users: []
    groups: []
  admin:
    users: []
    groups: []

# Virtual machines.
#libvirt:
#  uri: qemu:///system

# Containers: the directories that hold them.
#lxc:
#  paths: [/var/lib/lxc]

# How corosync, and the daemon of a quorum device, are started and ended where systemd
# does not run: a program and its arguments. Through systemctl when absent.
#cluster:
#  start: []
#  stop: []
#  device_start: []
#  device_stop: []
# The TCP port, on the ring addresses of corosync.conf, on which the agents of a
# cluster reach each other, encrypted; the same on all nodes. The keepers of high availability
# use the next UDP port.
#  port: 5440

# How `gantry api enable` and `disable` start and end gantry-api where systemd does not run.
#api:
#  start: []
#  stop: []

# High availability. A node that can't reach the majority of the cluster for as long as the lease
# (5 to 60 seconds) ends its guests under high availability, and they start elsewhere.
# `gantry cluster settings ha_lease=SECONDS` sets the lease for all nodes at once, in place of this one.
# If the guests do not end, softdog resets the machine. Known hardware watchdogs are armed beside it:
# see `gantry ha watchdogs`. Name a watchdog only to use another one.
#ha:
#  lease: 10
#  watchdog: /dev/watchdog

# Directories that hold disks and images.
#storages:
#  - name: local
#    path: /var/lib/libvirt/images

# Tasks that run at once: short ones, those that move much data, and those that wait for a
# guest, as shutdowns. And the days that ended ones are kept.
#tasks:
#  parallel: 8
#  bulk: 4
#  patient: 64
#  keep_days: 30

# Sessions open at once, a console's and each of its streams, and how many of
# them one Unix user may have; root has 1024 more than max. And how many changes of
# what the cluster's store holds a user may make a second, and at once.
#sessions:
#  max: 64
#  max_per_user: 32
#  changes: 200
#  changes_at_once: 1000

# The least important message that is logged: error, warning, notice, info or
# debug.
#log:
#  level: info
