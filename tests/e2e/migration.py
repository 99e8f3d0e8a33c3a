"""migration.py - what tests of guests that move between two nodes share: both agents, what libvirt's
and LXC's own tools say of guests, and what must be so after a move."""
import base64
import json
from xml.etree import ElementTree

from lib import becomes, check, done, eventually, kill_task, note, same, succeeds

NODES = ("node1", "node2")
MOVE = 480.0  # until a move has ended, whatever broke
EMULATOR = "/opt/gantry/src/tests/lab/node/qemu"  # which says why
COUNTER = "(i=0; while /bin/sleep 1; do i=$((i+1)); echo $i >/run/counter; done) >/dev/null 2>&1 &"


def other(node):
    return NODES[1 - NODES.index(node)]


class Site:
    """Both agents, and what libvirt and LXC say of guests on both nodes."""

    def __init__(self, lab):
        self.lab = lab
        self.rpc = {node: lab.rpc(node) for node in NODES}

    def again(self, node):
        self.rpc[node] = self.lab.agent_session(node)

    def runs(self, name):
        """The nodes on which a VM is active, with its state."""
        found = {}
        for node in NODES:
            state = self.lab.try_run("virsh", "-q", "domstate", name, node=node).stdout.strip()
            if state and state != "shut off":
                found[node] = state
        return found

    def defined(self, name):
        return [node for node in NODES
                if name in self.lab.try_run("virsh", "-q", "list", "--all", "--name", node=node).stdout.split()]

    def images(self, node):
        return self.lab.sh("ls -A /var/lib/libvirt/images /srv/shared | grep -v : | sort | tr '\\n' ' '", node=node).split()

    def agent_exec(self, node, name, *words):
        ask = {"execute": "guest-exec", "arguments": {"path": words[0], "arg": words[1:], "capture-output": True}}
        began = self.lab.try_run("virsh", "qemu-agent-command", name, json.dumps(ask), node=node)
        if began.returncode:
            return None
        ask = {"execute": "guest-exec-status", "arguments": {"pid": json.loads(began.stdout)["return"]["pid"]}}

        def ended():
            text = self.lab.try_run("virsh", "qemu-agent-command", name, json.dumps(ask), node=node).stdout
            answer = json.loads(text)["return"] if text else {}
            return answer if answer.get("exited") else None
        answer = eventually(ended)
        return base64.b64decode(answer.get("out-data", "")).decode() if answer else None

    def count(self, node, name, above=0):
        """The counter in the guest, once it is above that. A guest that has started anew has none."""
        found = []

        def look():
            text = (self.agent_exec(node, name, "/bin/cat", "/run/counter") or "").strip()
            found[:] = [int(text)] if text.isdigit() else []
            return found and found[0] > above
        if not eventually(look):
            raise RuntimeError(f"{name} does not count: {self.agent_exec(node, name, '/bin/sh', '-c', 'dmesg | tail')}")
        return found[0]


def move(site, what, node, guest, **params):
    return done(what, site.rpc[node], "guest.migrate", guest=guest, node=other(node), **params)


def clean(site, what, images):
    """Nothing of a move is left on either node but these images."""
    for node in NODES:
        becomes(f"{what}: no socket of a move is left on {node}", "",
                lambda n=node: site.lab.try_run("sh", "-c", "ls -A /run/libvirt/gantry", node=n).stdout.strip())
        same(f"{what}: no file is left on {node}", sorted(images[node]), site.images(node))


def together(lab):
    """node1 and node2 become a cluster."""
    lab("gantry", "-H", "node1", "cluster", "create", "lab")
    one = lab.rpc()
    becomes("a cluster of one is quorate", True, lambda: one.call("cluster.status").get("quorate"))
    lab("gantry", "-H", "node1", "cluster", "join", "--yes", "node2")
    becomes("and one of two", (True, 2), lambda: tuple(
        one.call("cluster.status").get(key) for key in ("quorate", "members")))


def share(lab, name):
    """The disk of a new VM on node1 becomes one that both nodes have."""
    lab.sh("mv /var/lib/libvirt/images/$1.qcow2 /srv/shared/; virsh dumpxml $1 |"
           "sed s,/var/lib/libvirt/images/$1,/srv/shared/$1, >/tmp/x; virsh define /tmp/x", name)


def counting(lab):
    """A cluster of two; on node1 the VMs shared, whose disk both have, and local, which count while they run."""
    together(lab)
    for name in ("shared", "local"):
        lab("guest", "node1", "vm", name)
        lab.sh('virsh dumpxml $1 | sed "s,<emulator>[^<]*,<emulator>$2," | virsh define /dev/stdin', name, EMULATOR)
    share(lab, "shared")
    site = Site(lab)
    for name in ("shared", "local"):
        lab.run("virsh", "start", name)
        check(f"{name} counts", eventually(lambda n=name: site.agent_exec(
            "node1", n, "/bin/sh", "-c", COUNTER) is not None))
    return site


def wait_moving(site, what, node, task, words=("moving", "copying")):
    """Until the task says that it moves or copies something."""
    def doing():
        text = site.rpc[node].call("task.show", task=task)["doing"] or ""
        return any(word in text for word in words)
    return check(f"{what}: it is moving", eventually(doing), site.rpc[node].call("task.show", task=task))


def cut(site, source, target, task):
    """The target is cut off until the task has noticed: it cleans up, or has ended."""
    def noticed():
        shown = site.rpc[source].call("task.show", task=task)
        return shown["state"] not in ("queued", "running") or "cleaning up" in (shown["doing"] or "")
    site.lab("fault", "partition", target)
    check("the task notices that the network is cut", eventually(noticed, MOVE),
          site.rpc[source].call("task.show", task=task))
    site.lab("fault", "heal", target)


def wait_ended(site, what, node, task):
    """The task, once it has ended; the agents may have been killed meanwhile."""
    for one in NODES:
        site.again(one)

    def ended():
        return site.rpc[node].call("task.show", task=task)["state"] not in ("queued", "running")
    check(f"{what}: the task ends", eventually(ended, MOVE))
    end = site.rpc[node].call("task.show", task=task)
    note(f"{end['state']}: {end['error']}")
    return end


def no_task_left(site, what):
    becomes(f"{what}: no task is left", [], lambda: [
        t["id"] for n in NODES for t in site.rpc[n].call("task.list")["tasks"] if t["state"] in ("queued", "running")], MOVE)


class Guest:
    """A guest that Gantry has made, on whichever of two nodes it is. A VM has one disk and no system."""

    retries = 0

    def __init__(self, lab, rpc, name):
        self.lab, self.rpc, self.name, self.node = lab, rpc, name, "node1"

    @classmethod
    def vm(cls, lab, rpc, name, storage, size):
        done(f"{name} is made on {storage}", rpc["node1"], "guest.create", type="vm", name=name, storage=storage,
             disk=size, memory=32 << 20, vga="none", machine="pc")
        return cls(lab, rpc, name)

    def await_idle(self):
        eventually(lambda: (found := self.rpc[self.node].guest(self.name)) and not found.get("task"))

    def task(self, what, method, **params):
        self.await_idle()
        return done(what, self.rpc[self.node], method, guest=self.name, **params)

    def start(self, paused=True):
        self.task(f"{self.name} starts", "guest.start", paused=paused)

    def stop(self):
        self.task(f"{self.name} stops", "guest.stop")

    def snapshot(self, name, **params):
        self.task(f"{self.name} gets the snapshot {name}", "guest.snapshot", name=name, **params)

    def roll_back(self, name):
        self.task(f"{self.name} goes back to {name}", "guest.rollback", snapshot=name)

    def delete(self):
        self.task(f"{self.name} is deleted", "guest.delete", confirm=self.name, all_disks=True)

    def migrate(self, what, **params):
        def migrated():
            """In the kernel lab on a busy machine, a node may be too slow to answer in time."""
            self.await_idle()
            ended = self.rpc[self.node].task("guest.migrate", guest=self.name, node=other(self.node), with_disks=True,
                                             **params)
            if ended["state"] != "done":
                note(ended["error"])
                eventually(lambda: all(one["state"] not in ("queued", "running")
                                       for one in self.rpc[other(self.node)].call("task.list")["tasks"]))
            return ended
        task = migrated()
        for _ in range(self.retries):
            task = migrated() if "does not answer" in (task["error"] or "") else task
        check(what, task["state"] == "done", task["error"])
        if task["state"] != "done":
            raise RuntimeError(f"{self.name} has not migrated")
        self.node = other(self.node)
        return task

    def obstacles(self, **params):
        plan = self.task("it is planned", "guest.plan", node=other(self.node), with_disks=True, **params)
        return " | ".join(one["text"] for one in plan["result"]["obstacles"])

    def listing(self, storage, node=None):
        volumes = self.rpc[node or self.node].call("storage.show", storage=storage)["volumes"]
        return [one for one in volumes if one["name"].split("/")[-1][:3] in ("vm-", "ct-")]

    def volumes(self, storage, node=None):
        return [one["name"] for one in self.listing(storage, node)]

    def allocation(self, storage):
        return sum(one["allocation"] for one in self.listing(storage))

    def io(self, *commands):
        """qemu-io on the disk that the VM's definition names."""
        disk = ElementTree.fromstring(self.lab.run("virsh", "dumpxml", self.name, node=self.node)).find("devices/disk")
        source = disk.find("source")
        words = [word for command in commands for word in ("-c", command)]
        return self.lab.try_run("qemu-io", "-f", disk.find("driver").get("type"), *words,
                                source.get("file") or source.get("dev"), node=self.node)

    def write(self, byte):
        succeeds(f"{self.name} gets the data {byte}", self.io(f"write -P {byte} 1M 3M", f"write -P {byte} 60M 4k"))

    def has(self, what, byte):
        succeeds(what, self.io("read -P 0 0 1M", f"read -P {byte} 1M 3M", "read -P 0 4M 8M", f"read -P {byte} 60M 4k"))


def kill_while_copying(guest, storage, leftovers):
    """The task of either node is killed while a disk is sent: the guest stays, and the target keeps nothing.
    leftovers: a command that lists what the storage has, hidden things too."""
    source, target = guest.node, other(guest.node)

    def found():
        return [guest.lab.sh(leftovers, node=node) for node in NODES]
    before = found()
    for end in (source, target):
        task = guest.rpc[source].call("guest.migrate", guest=guest.name, node=target, with_disks=True, storage=storage,
                                      bandwidth=1)["task"]
        check("the target has begun a volume", eventually(lambda: found()[NODES.index(target)] != before[NODES.index(target)]))
        kill_task(next(one["id"] for one in guest.rpc[end].call("task.list")["tasks"] if one["state"] == "running"))
        ended = guest.rpc[source].call("task.wait", task=task)
        check(f"its task on {end} is killed, and it stays", f"stays on {source}" in (ended["error"] or ""), ended)
        becomes("both storages are as they were", before, found)
        eventually(lambda: all(one["state"] != "running" for one in guest.rpc[target].call("task.list")["tasks"]))
