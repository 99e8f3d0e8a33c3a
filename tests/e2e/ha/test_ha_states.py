#!/usr/bin/env python3
"""test_ha_states.py - a guest under high availability that is down says why, is tried again with
pauses, and there is a way on whatever becomes of its node. Whoever places a guest names the same node."""
import json

import lib
from ha_site import NODES, Site
from lib import becomes, check, eventually, holds, same, until
from terminal import Terminal


def starts(site, node):
    return [task for task in site.call(node, "task.list")["tasks"] if task["method"] == "ha.start"]


def configure(lab, site, node, line):
    """Adds a line to the configuration of box, and waits until the cluster has it."""
    other = next(one for one in NODES if one != node)
    lab.sh('echo "$1" >>/var/lib/lxc/box/config', line, node=node)
    until(lambda: line in json.dumps(site.call(other, "guest.definition", guest="box")), "the cluster has it")


def settings(lab, site):
    site.run("node2", f"guest create ct box {site.container} --start")
    site.run("node2", "ha add box")
    until(lambda: site.row("box"), "node1 hears of it")
    site.run("node1", "ha set box --priority 7 --restarts 0")
    lab.run("pvesh", "set", "/cluster/ha/resources/" + site.row("box")["id"].replace("/", ":"), "--max_relocate", "3")
    becomes("ha set and Proxmox's API change settings", [7, 0, 3],
            lambda: [site.row("box")[key] for key in ("priority", "restarts", "moves")])
    site.run("node1", "ha set box --state stopped")
    becomes("ha set stops it", "", lambda: site.init_of("box", "node2"))
    for node, words in (("node2", "ha remove"), ("node3", "two nodes")):
        holds(f"{node} does not leave the cluster, and says why", words,
              site.attempt(node, f"cluster leave --confirm {node}").stderr)


def crashes(lab, site):
    configure(lab, site, "node2", "lxc.init.cmd = /bin/sleep 1")
    site.run("node1", "ha set box --state started")
    site.alarm_comes("a container that keeps ending is an alarm", "node2", "keeps stopping")
    check("after a few starts", len(starts(site, "node2")) <= 5, starts(site, "node2"))
    lib.succeeds("it can be stopped between two of them", site.attempt("node2", "guest stop box"))
    site.state_becomes("and then stays so", "box", "protected")
    becomes("as it is not to run", False, lambda: site.row("box")["wanted"])


def retries(lab, site):
    configure(lab, site, "node2", "lxc.init.cmd = /sbin/init")
    configure(lab, site, "node2", "lxc.hook.pre-start = /bin/false")
    before = len(starts(site, "node2"))
    site.run("node1", "ha set box --state started")
    site.state_becomes("one that starts nowhere has failed", "box", "failed", "did not start")
    same("after one try on each node", [1, before + 1, 1], [len(starts(site, node)) for node in NODES])
    site.alarm_comes("which is an alarm", site.row("box")["node"], "box has failed")
    holds("ha ls says why", "did not start", site.run("node1", "ha ls"))


def suggestions(lab, site, home, full, roomy):
    """What is said while home is still there. It has box, under high availability, and plain."""
    plans = json.loads(site.run(home, f"-o json node drain {home} --plan"))
    same("a drain plans for the node with the most free memory, and says so", {"box": roomy, "plain": roomy},
         {plan["name"]: plan["node"] for plan in plans if f"{roomy} has the most free memory" in plan["reason"]})
    with Terminal(home, size=(120, 30)) as console, lib.proves("the console names the same node, and creates there"):
        console.shows("3/3 nodes")
        console.go("2", "^╭─ Guests ", "plain")
        console.type("/", "plain", "Enter")
        console.lacks("large")
        console.go("m", "Target node for", f"{roomy} has the most free memory")
        console.go("Enter", f"Migrate to {roomy}")
        console.escape()
        console.go("+", f"Create a guest on {roomy}", f"{roomy} has the most free memory")
    made = site.attempt(home, f"guest create ct anywhere {site.container} --any-node")
    holds("so does the command line", f"{roomy} has the most free memory", made.stderr)
    same("where the guest then is", "STOPPED", lab.lxc_state("anywhere", node=roomy))
    site.run(full, f"storage add scarce dir --path /srv/local/scarce --nodes {full}")
    becomes("a new guest goes where its storage is", full,
            lambda: site.call(home, "guest.place_new", storage="scarce").get("node"))


def hardware(lab, site, home):
    lab.sh("""echo "<domain type='qemu'><name>picky</name><memory>65536</memory><os><type>hvm</type></os>
        <cpu mode='custom' check='partial'><model fallback='forbid'>Skylake-Server</model></cpu><devices>
        <interface type='bridge'><source bridge='nowhere'/></interface>
        <hostdev mode='subsystem' type='pci'><source><address domain='0' bus='0x7f' slot='0x1e' function='7'/></source>
        </hostdev></devices></domain>" | virsh define /dev/stdin""", node=home)
    until(lambda: site.attempt(home, "guest show picky").returncode == 0, "the VM is known")
    warning = site.call(home, "ha.add", guest="picky")["warning"]
    for words in ("could start on no other node", "the bridge nowhere", "the CPU", "0000:7f:1e.7"):
        holds("nodes say what they lack for a VM: " + words, words, warning)
    site.run(home, "ha remove picky")
    lab.run("virsh", "undefine", "picky", node=home)


def stopped_on_lost_node(lab, site):
    lab.sh("sed -i /bin.false/d /var/lib/lxc/box/config", node=(failed := site.row("box")["node"]))
    site.run(next(node for node in NODES if node != failed), "ha set box")
    site.state_becomes("ha set tries it again", "box", "protected")
    home = site.row("box")["node"]
    asker = next(node for node in NODES if node != home)
    site.run(asker, f"guest create ct large {site.container} --memory 20G --start")
    site.run(home, "guest stop box")
    until(lambda: not site.row("box", asker)["wanted"], "it is not to run")
    roomy = next(node for node in NODES if node not in (home, asker))
    site.run(home, f"guest create ct plain {site.container} --memory 4G --start")
    suggestions(lab, site, home, asker, roomy)
    hardware(lab, site, home)
    site.run(home, "guest create ct local " + site.container.replace("common", "local") + " --start")
    site.run(home, "ha add local")
    site.state_becomes("a guest on local storage is unprotected", "local", "unprotected", "does not reach", asker)
    lab("fault", "off", home)
    until(lambda: site.row("box", asker)["node"] != home, "box is given away")
    there = site.row("box", asker)["node"]
    check("the memory of guests without high availability counts", there != asker, there)
    holds("the failover's event says why", f"{roomy} has the most free memory",
          json.dumps([site.call(node, "event.list") for node in (asker, roomy)]))
    holds("a recovery names the same node", f"plain is on {roomy}",
          site.attempt(asker, f"guest recover {home} --confirm {home}").stdout)
    task = next(task for task in site.call(asker, "task.list")["tasks"] if task["method"] == "guest.recover")
    holds("and its log says why", f"{roomy} has the most free memory",
          site.attempt(asker, f"task log {task['id']}").stdout)
    becomes("a stopped guest of a lost node is moved, and stays stopped", "STOPPED",
            lambda: lab.lxc_state("box", node=there))
    check("it starts there", eventually(lambda: site.attempt(there, "guest start box").returncode == 0))
    site.state_becomes("one that can't move has failed", "local", "failed", f"{home} is not seen", asker)
    lib.succeeds("it can be taken out of high availability without its node", site.attempt(asker, "ha remove local"))
    site.run(asker, f"cluster remove {home} --confirm {home}")
    site.state_becomes("two nodes protect nobody, and say so", "box", "unprotected", "two nodes", asker)


def test(lab):
    site = Site(lab)
    settings(lab, site)
    crashes(lab, site)
    retries(lab, site)
    stopped_on_lost_node(lab, site)


lib.run(test, nodes=3, cluster=True)
