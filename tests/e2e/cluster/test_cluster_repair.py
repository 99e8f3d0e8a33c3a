#!/usr/bin/env python3
"""test_cluster_repair.py - what people do to a cluster by hand, and what an agent that was started anew
may and may not say: what is not known is said to be not known."""
import threading
import time

import lib
from cluster import CLUSTER, Node, gantry, together, works
from lib import Refused, becomes, check, refused, same

PAIR = ("node1", "node2")
WRITTEN = 100  # changes of each of some who write at once


class Writer(threading.Thread):
    """Gives roles, one after another, and keeps those that were acknowledged."""

    def __init__(self, node, name):
        super().__init__(daemon=True)
        self.rpc, self.name_, self.given = node.lab.rpc(node.name), name, []

    def run(self):
        for i in range(WRITTEN):
            while True:
                try:
                    self.rpc.call("role.set", who=f"{self.name_}{i}", role="viewer")
                    self.given.append(f"{self.name_}{i}")
                    break
                except Refused:  # too many a second
                    time.sleep(0.02)


def roles(node):
    return {row["who"] for row in node.rpc.call("role.list")["roles"]}


def audited(nodes):
    """Of many who change at once, each has its entry, and it is there with the change."""
    writers = [Writer(node, f"{node.name}{i}-") for node in nodes for i in range(2)]
    for writer in writers:
        writer.start()
    for writer in writers:
        writer.join()
    given = {who for writer in writers for who in writer.given}
    same("all were given", len(writers) * WRITTEN, len(given))
    for node in nodes:
        becomes(f"{node.name} knows them", True, lambda node=node: given <= roles(node))
        found = {e["object"] for e in node.rpc.call("audit.list", limit=1000)["entries"] if e["method"] == "role.set"}
        check("and its audit has an entry of each, whoever made it", given <= found, sorted(given - found))
    return sorted(given)


def refused_in_order(lab, nodes, given):
    """An agent that has just started is behind, and may not call missing what is acknowledged."""
    for node in nodes:
        lab.fault("kill", "gantryd", node.name)
    for node in nodes:
        node.again()
    wrong = []
    for i, who in enumerate(given[:40]):
        end = time.monotonic() + CLUSTER
        while time.monotonic() < end:
            refusal = nodes[i % 2].rpc.refusal("role.remove", who=who)
            if not refusal or refusal.code == "not-found":
                break
            time.sleep(0.02)
        if refusal:
            wrong.append((who, refusal.message))
    same("what is there can be removed, also right after a restart of all", [], wrong)
    refused("what is not there is refused", "not-found", "no such role", nodes[0].rpc, "role.remove",
            who="nobody")


def changed_by_hand(lab, nodes):
    one = nodes[0]
    lab.sh("sed -i 's/^totem {/totem {\\n    # changed by hand/' /etc/corosync/corosync.conf", node="node2")
    becomes("a file that was changed by hand is seen from the other node", True,
            lambda: "corosync.conf on node2 is not the same as on node1" in one.problems(), CLUSTER)
    said = gantry(lab, "-H", "node1", "cluster", "join", "node3", "--yes")
    check("who joins hears of it, and of no firewall", said.returncode != 0 and "not the same on node2" in said.stderr
          and "5405" not in said.stderr, said)
    version = one.status()["config_version"]
    lab.sh(f"sed -i 's/config_version: {version}/config_version: {version + 1}/' /etc/corosync/corosync.conf", node="node1")
    becomes("the one with a higher version is taken over", "", one.problems, CLUSTER)
    check("by the other node", "by hand" not in nodes[1].file(), nodes[1].file())
    works("then node3 joins", gantry(lab, "-H", "node1", "cluster", "join", "node3", "--yes"))


def unknown(lab, node):
    """A file that can't be read is no empty one."""
    lab("guest", node.name, "ct", "c9")
    becomes("a container has a number", True, lambda: (node.rpc.guest("c9") or {}).get("id", "").startswith("ct/1"))
    before = node.rpc.guest("c9")["id"]
    lab.sh("mv /etc/rc.gantryd /etc/rc.gantryd.off", node=node.name)
    lab.fault("kill", "gantryd", node.name)
    lab.sh("cd /var/lib/gantry && mkdir aside && mv store.db* aside && echo 'no database' >store.db", node=node.name)
    lab.sh("mv /etc/rc.gantryd.off /etc/rc.gantryd", node=node.name)
    node.again()
    said = gantry(lab, "-H", node.name, "role", "ls")
    check("what can't be read is not shown as empty", said.returncode != 0 and "store.db" in said.stderr, said)
    for method in ("cluster.guests", "cluster.settings", "token.list"):
        refused(f"{method} neither", "storage", "store.db", node.rpc, method)
    becomes("and a guest gets no number that another may have", True,
            lambda: (node.rpc.guest("c9") or {}).get("id", "").startswith("ct/9999"))
    lab.sh("mv /etc/rc.gantryd /etc/rc.gantryd.off", node=node.name)
    lab.fault("kill", "gantryd", node.name)
    lab.sh("cd /var/lib/gantry && rm store.db* && mv aside/* . && rmdir aside; mv /etc/rc.gantryd.off /etc/rc.gantryd",
           node=node.name)
    node.again()
    becomes("with the file it has its own again", before, lambda: (node.rpc.guest("c9") or {}).get("id"))


def test(lab):
    nodes = [Node(lab, name) for name in PAIR]
    together(lab, nodes)
    given = audited(nodes)
    refused_in_order(lab, nodes, given)
    changed_by_hand(lab, nodes)
    unknown(lab, Node(lab, "node3"))


lib.run(test, nodes=3)
