#!/usr/bin/env python3
# long: it builds the earlier releases
"""test_upgrade_compat.py - the setting compat starts on after an upgrade from 0.1.0, unless 0.2.0 has run."""
import json

import lib
from lib import becomes, same, until
from releases import COMMITS, build


def attempt(lab, node, line):
    return lab.try_run("gantry", "-o", "json", *line.split(), node=node)


def setting(lab, node):
    ended = attempt(lab, node, "cluster settings")
    return not ended.returncode and json.loads(ended.stdout)["settings"].get("compat")


def await_record(lab, node, version):
    """The store says which agent the node has."""
    until(lambda: any(row["name"] == node and row["agent"] == version
                      for row in json.loads(attempt(lab, node, "cluster nodes").stdout or "[]")),
          f"{node} has {version}")


def link(lab, node, release):
    lab.sh('[ -L /opt/gantry/today ] || cp -P /opt/gantry/build /opt/gantry/today; ln -sfn "$1" /opt/gantry/build',
           f"/srv/lab/releases/{COMMITS[release]}/build" if release else "today", node=node)


def install(lab, node, release):
    """The node is new, and has never had another release."""
    lab("fault", "off", node)
    link(lab, node, release)
    lab.sh("find /var/lib/gantry -mindepth 1 -delete", node=node)
    lab("fault", "on", node)
    await_record(lab, node, release)


def switch(lab, node, release=None):
    """As the package does. Without a release: to today's build."""
    link(lab, node, release)
    lab.fault("term", "keeper", node)
    lab.fault("term", "launcher", node)
    await_record(lab, node, lab.agent_restart(node=node).hello["agent"])


def memory_of_new_vm(lab, node, number):
    """In MiB, of a VM whose creation names none."""
    lab.run("qm", "create", number, node=node)
    return int(lab.sh(f"virsh -q dominfo VM{number} | awk '/^Max memory/ {{print $3}}'", node=node)) // 1024


def cluster(lab, release):
    lab("up", "--apart", 3)
    for node in ["node1", "node2"]:
        install(lab, node, release)
    old = f"{build(COMMITS[release])}/tui/gantry"
    lab("ws", old, "-H", "node1", "cluster", "create", "lab")
    lab("ws", old, "-H", "node1", "cluster", "join", "node2", "--yes")
    await_record(lab, "node2", release)


def rolling(lab):
    cluster(lab, "0.1.0")
    same("a new node follows today's release", ("none", 512),
         (setting(lab, "node3"), memory_of_new_vm(lab, "node3", 300)))
    lab.run("qm", "destroy", 300, node="node3")
    switch(lab, "node1")
    same("the first upgraded node turns it on", "0.1", setting(lab, "node1"))
    same("old and upgraded nodes make the same VM", [2048, 2048],
         [memory_of_new_vm(lab, "node1", 301), memory_of_new_vm(lab, "node2", 302)])
    lab.run("gantry", "cluster", "settings", "--drain-parallel", 2, node="node2")
    switch(lab, "node2")
    same("it stays on when the last node is upgraded", ["0.1", "0.1"], [setting(lab, "node1"), setting(lab, "node2")])
    lab("gantry", "-H", "node1", "cluster", "join", "node3", "--yes")
    becomes("a new node that joins takes it over", "0.1", lambda: setting(lab, "node3"))
    same("and behaves so", 2048, memory_of_new_vm(lab, "node3", 303))
    lab.run("gantry", "cluster", "settings", "--compat", "none")
    lab.agent_restart(node="node2")
    becomes("it is turned off for all nodes, also after a restart", ["none"] * 3,
            lambda: [setting(lab, node) for node in ["node1", "node2", "node3"]])
    same("which then behave so", 512, memory_of_new_vm(lab, "node3", 304))


def beside_0_2(lab):
    cluster(lab, "0.1.0")
    switch(lab, "node2", "0.2.0")
    switch(lab, "node1")
    same("a node that comes from 0.1.0 leaves it off beside one of 0.2.0", "none", setting(lab, "node1"))
    lab("guest", "node2", "ct", "box", "--wait")
    before = lab.run("lxc-info", "-n", "box", "-pH", node="node2")
    switch(lab, "node2")
    same("it stays off when that one is upgraded", ("none", 512),
         (setting(lab, "node2"), memory_of_new_vm(lab, "node2", 301)))
    same("whose container runs on", before, lab.run("lxc-info", "-n", "box", "-pH", node="node2"))

    install(lab, "node3", "0.1.0")
    switch(lab, "node3")
    lab.agent_restart(node="node3")
    same("a single node of 0.1.0 turns it on", ("0.1", 2048),
         (setting(lab, "node3"), memory_of_new_vm(lab, "node3", 302)))
    lab.run("qm", "destroy", 302, node="node3")
    lab("gantry", "-H", "node1", "cluster", "join", "node3", "--yes")
    becomes("and does not bring it into a cluster that it joins", ["none", "none"],
            lambda: [setting(lab, "node1"), setting(lab, "node3")])
    same("but behaves as the cluster does", 512, memory_of_new_vm(lab, "node3", 303))


def single_0_2(lab):
    lab("up", "--apart", 1)
    install(lab, "node1", "0.1.0")
    switch(lab, "node1", "0.2.0")
    switch(lab, "node1")
    same("a single node that went through 0.2.0 leaves it off", "none", setting(lab, "node1"))


def test(lab):
    for release in ["0.1.0", "0.2.0"]:
        build(COMMITS[release])
    for scenario in [rolling, beside_0_2, single_0_2]:
        scenario(lab)
        lab.closing.close()
        lab("down")


lib.run(test, nodes=0)
