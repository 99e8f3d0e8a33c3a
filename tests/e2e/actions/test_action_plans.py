#!/usr/bin/env python3
"""test_action_plans.py - a plan is true: for calls and states drawn at random, it is compared with its act.

Each method that has a plan has a row in ROWS, or is in ELSEWHERE. $METHODS names those to draw from."""
import collections
import itertools
import os

import lib
import selftest
from acting import act, calls, container, create, vm, wait_for_init
from lib import Reason, check, refused, same
from making import MIB

VM, CT = "vm", "ct"
STATES = {VM: ["stopped", "stopped", "running", "paused", "saved", "template"],
          CT: ["stopped", "stopped", "running", "running", "paused", "template"]}
UNCHECKED = "some checks run only when it is carried out"
ISO, IMAGE = "second:template/iso/blank.iso", "/srv/local/blank.raw"
APPLICATION = "/srv/local/app{}.tar"
SERIAL = itertools.count(1)

# What no dry run may change, and no refused call. A container writes to its own files.
FILES = """cd /
cat etc/libvirt/qemu/*.xml var/lib/lxc/*/config var/lib/lxc/*/snaps/*/comment run/libvirt/qemu/*.pid 2>/dev/null
ls etc/libvirt/qemu/autostart var/lib/libvirt/qemu/save var/lib/lxc/*/snaps 2>/dev/null
lxc-ls -f -F name,state,pid
find "$@" -mindepth 2 -maxdepth 2 -type f -printf '%p %m %s\\n' -o -printf '%p\\n' | sort"""
LISTS = {"replica.list": "replicas", "schedule.list": "schedules", "storage.list": "storages", "rule.list": "rules",
         "backup.list": "backups", "backup.keys": "keys", "network.list": "networks"}
STORAGES = ["/var/lib/libvirt/images", "/srv/local/second"]

# params(draw) returns the call's parameters without the guest. kinds: the guests that it is drawn for; with none, the
# call gets no guest. states: those in which it mostly works. after(draw) takes back what would spoil later rounds.
# plans: the ways to ask for its plan, which must all be true: ACTION, a boolean parameter, or another method.
# goes_on: an obstacle leaves out only a part of the work.
ACTION = "action.run"
Row = collections.namedtuple("Row", "method params kinds states after plans goes_on",
                             defaults=[lambda draw: {}, (VM, CT), ("stopped", "running"), None, (ACTION,), False])


def plain(method, params=lambda draw: {}, *plans, **more):
    """The row of a call that takes no drawn guest."""
    return Row(method, params, (), plans=plans or ("dry_run",), **more)


def firewall(verb, params=lambda draw: {}):
    return plain(f"firewall.{verb}", lambda d: {"target": d.rarely("bystander", "nosuch"), **params(d)})


def network(verb, params):
    return plain(f"network.{verb}", params, "network.plan")


OFF, ON = ("stopped",), ("running",)
ROWS = [
    Row("guest.start", lambda d: d.rarely({}, {"paused": True}), states=OFF),
    # A VM without a system does not hear the power button.
    Row("guest.shutdown", lambda d: {"then": "stop", "timeout": 1}, states=ON),
    Row("guest.stop", lambda d: d.rarely({}, {"if_running": True}), states=ON),
    Row("guest.reboot", lambda d: d.rarely({"apply": d.pick(True, False)}, {"pause": True}), [CT], ON),
    Row("guest.reset", states=ON),
    Row("guest.pause", states=ON),
    Row("guest.resume", states=["paused"]),
    Row("guest.save", states=ON),
    Row("guest.discard", kinds=[VM], states=["saved"]),
    Row("guest.nmi", states=ON),
    Row("guest.updates_refresh", kinds=[CT]),
    Row("guest.sendkey", lambda d: {"keys": [d.rarely("KEY_A", "KEY_NOSUCH")]}, [VM], ON),
    Row("guest.autostart", lambda d: {"enable": d.pick(True, False)}),
    Row("guest.template", lambda d: {"off": d.pick(True, False)}, states=["stopped", "template"]),
    Row("guest.rename", lambda d: {"name": d.rarely(d.new_name(), "bystander")}),
    Row("guest.delete", lambda d: {"confirm": d.rarely(d.name, "other"), "all_disks": True, "unused": True},
        states=OFF),
    Row("guest.define", lambda d: {"text": d.rarely(d.ask("guest.definition", saved=True)["text"], "lxc.no = 1")}),
    Row("guest.change", lambda d: {"spec": {**d.spec, **d.pick({"memory": 48 * MIB}, {"name": d.new_name()})}}),
    Row("guest.configure", lambda d: d.pick({"memory": d.pick(40, 56) * MIB}, {"cores": 2}, {"unset": ["nosuch"]},
                                            {"nameserver": "192.0.2.1"}, {"hookscript": "second:snippets/nosuch"})),
    Row("guest.revert", states=ON),
    Row("guest.tune", plans=[ACTION, "plan"]),
    Row("guest.enroll_keys"),
    Row("guest.nic_add", lambda d: {"bridge": d.rarely("plans0", "nosuch0")}, states=OFF),
    Row("guest.nic_set", lambda d: {"nic": d.rarely("net0", "net9"), "mtu": 1400}, states=OFF),
    Row("guest.nic_remove", lambda d: {"nic": d.rarely("net0", "eth")}, states=OFF),
    Row("guest.device_add", lambda d: {"source": d.rarely("/srv/local/bound", "/nosuch"), "target": f"/{d.new_name()}"},
        [CT]),
    Row("guest.device_set", lambda d: {"device": d.device(), "readonly": True}, [CT], OFF),
    Row("guest.device_remove", lambda d: {"device": d.device()}, [CT]),
    Row("guest.disk_add", lambda d: {"size": 32 * MIB, "storage": d.storage(), **d.mount_point()}),
    Row("guest.disk_import", lambda d: {"image": d.rarely(IMAGE, "nosuch"), "storage": d.storage()}),
    Row("guest.disk_attach", lambda d: {"volume": d.rarely("unused0", "second:nosuch")}, [VM]),
    Row("guest.disk_detach", lambda d: {"disk": d.disk(first=1)}, states=OFF),
    Row("guest.disk_set", lambda d: {"disk": d.disk(), **d.pick({"cache": "writeback"}, {"bus": "virtio"})}, [VM]),
    Row("guest.disk_backup", lambda d: {"disk": d.disk(), "state": d.pick("on", "off")}),
    Row("guest.disk_replicate", lambda d: {"disk": d.disk(), "state": "on"}),
    Row("guest.disk_resize", lambda d: {"disk": d.disk(), "size": 4 * MIB, "grow": d.rarely(True, False)}, states=OFF),
    Row("guest.disk_move", lambda d: {"disk": d.disk(), "storage": d.storage(), "drop_snapshots": d.pick(True, False)}),
    Row("guest.drive_add", lambda d: d.pick({}, {"iso": ISO}, {"iso": "nosuch.iso"}), states=OFF),
    Row("guest.insert", lambda d: {"iso": d.rarely(ISO, "nosuch.iso")}, [VM], OFF),
    Row("guest.eject", lambda d: d.rarely({}, {"drive": "sdz"})),
    Row("guest.snapshot", lambda d: {"name": d.rarely(d.new_name(), "first"), "memory": d.rarely(False, True)}),
    Row("guest.snapshot_set", lambda d: {"snapshot": d.snapshot(), "description": d.new_name()}),
    Row("guest.snapshot_delete", lambda d: {"snapshot": d.snapshot()}),
    Row("guest.rollback", lambda d: {"snapshot": d.snapshot(), "start": d.rarely(False, True)},
        plans=[ACTION, "guest.rollback_plan"]),
    Row("snapshot.protect", lambda d: {"snapshot": d.snapshot(), "off": d.pick(True, False)}),
    Row("snapshot.drop"),
    Row("guest.set", lambda d: d.rarely({"tags": [d.new_name()]}, d.pick({"tags": ["a b"]}, {"pool": "nosuch"})),
        plans=[ACTION, "guest.set_plan"]),
    Row("guest.clone", lambda d: {"name": d.rarely(d.new_name(), "bystander"),
                                  **d.pick({}, {"snapshot": d.snapshot()}, {"storage": d.storage()})},
        plans=[ACTION, "guest.clone_plan"]),
    # Its plan names the clone's migration as unchecked, so the guest is one that can migrate.
    plain("guest.clone_to", lambda d: {"guest": d.new_vm(), "name": d.rarely(d.new_name(), "bystander"),
                                       "target": d.rarely("node2", "nosuch")}),
    plain("guest.update", lambda d: {"guest": d.rarely("app", "neighbour"), "template": APPLICATION.format(d.rarely(
        d.pick(1, 2), 3))}, ACTION, "guest.update_plan"),
    Row("guest.create", lambda d: {"type": VM, "name": d.rarely(d.new_name(), "bystander"), "disk": MIB,
                                   "storage": d.storage(), "bridge": d.rarely("none", "nosuch0")}, kinds=()),
    Row("backup.run", lambda d: {"storage": d.storage()}),
    Row("backup.restore", lambda d: {"backup": d.rarely(d.backup(), "vm/999/2020-01-01T00:00:00Z"),
                                     **d.pick({"name": d.new_name()}, {"name": "bystander"}, {"over": d.id})},
        kinds=(), plans=[ACTION, "backup.restore_plan"]),
    Row("backup.restore_file", lambda d: {"backup": d.backup(),
                                          "path": d.rarely("/etc/profile", d.pick("/nosuch", "/"))}, [CT], OFF),
    plain("backup.delete", lambda d: {"backup": d.rarely(d.backup(protected=d.rarely(False, True)),
                                                         "vm/999/2020-01-01T00:00:00Z")}),
    plain("backup.prune", lambda d: {"storage": d.storage(), "last": d.rarely(1, 0)}, "preview"),
    plain("backup.adopt", lambda d: {"cluster": "5f0c9a2e7b31d648"}, "preview"),
    plain("backup.restore_settings", lambda d: {"backup": d.rarely(d.backup(), "vm/999/2020-01-01T00:00:00Z")},
          "preview"),
    plain("backup.key_remove", lambda d: {"name": d.rarely(d.made("backup.key_create"), "nosuch")}, "preview"),
    plain("backup.encrypt", lambda d: {"storage": d.storage(), "key": d.rarely("none", "nosuch")}),
    plain("import.guest", lambda d: {**d.imported(), "storage": d.storage()}),

    Row("guest.migrate", lambda d: {"node": d.rarely("node2", d.pick("node1", "nosuch")),
                                    "with_disks": d.rarely(True, False)}, states=OFF,
        after=lambda d: d.abandon(), plans=[ACTION, "plan", "guest.plan"]),
    plain("node.drain", lambda d: {"guests": [d.new_vm()], "with_disks": d.rarely(True, False)}, "plan",
          after=lambda d: d.rpc.task("node.undrain", stay=True)),
    plain("node.undrain", lambda d: {}, "plan"),
    plain("cluster.balance", lambda d: {"tolerance": d.pick(1, 100)}, "plan", goes_on=True),
    plain("rule.mend", lambda d: {}, "plan", goes_on=True),
    plain("rule.move", lambda d: {"name": d.rarely(d.group(), "nosuch"), "node": "node2",
                                  "with_disks": d.rarely(True, False)}, "plan"),
    plain("rule.add", lambda d: {"name": d.rarely(d.new_name(), "-"), "kind": "prefer", "guests": [d.new_vm()],
                                 "nodes": [d.rarely("node1", "nosuch")]}),
    plain("rule.set", lambda d: {"name": d.rarely(d.group(), "nosuch"), "comment": d.new_name()}),
    plain("rule.remove", lambda d: {"name": d.rarely(d.group(), "nosuch")}),
    # Two nodes have no HA, so these are refused.
    Row("ha.add"),
    Row("ha.set", lambda d: {"priority": 1}),
    Row("ha.remove"),

    plain("undo.run", lambda d: d.changed()),
    Row("undo.guest", lambda d: {"change": {"before": {"cores": 3}, "after": {"cores": d.rarely(d.spec["cores"], 9)}}},
        [VM], OFF),
    Row("undo.file", lambda d: {"path": "/etc/profile", **d.rarely({}, {"kept": "/nosuch"})}, [CT]),
    plain("undo.job", lambda d: {**d.job_undo(), **d.rarely({}, {"digest": "0" * 40})}),

    firewall("add", lambda d: {"rule": d.rarely("IN ACCEPT -p tcp -dport 80", "IN NOSUCH")}),
    firewall("set", lambda d: {"pos": d.rarely(0, 99), "enabled": d.pick(True, False)}),
    firewall("remove", lambda d: {"pos": d.rarely(0, 99)}),
    firewall("option", lambda d: {"options": [d.rarely("policy_in=ACCEPT", "nosuch=1")]}),
    firewall("enable"),
    firewall("disable"),
    firewall("import", lambda d: {"text": d.rarely("[RULES]\nIN ACCEPT -p tcp -dport 22\n", "[RULES]\nnosuch\n")}),
    firewall("alias_add", lambda d: {"name": "office", "address": d.rarely("192.0.2.0/24", "nosuch")}),
    firewall("alias_remove", lambda d: {"name": "office"}),
    firewall("ipset_add", lambda d: {"name": "friends", "addresses": [d.rarely("192.0.2.1", "a b")]}),
    firewall("ipset_remove", lambda d: {"name": "friends"}),
    plain("firewall.group_add", lambda d: {"name": d.rarely("servers", "-")}),
    plain("firewall.group_remove", lambda d: {"name": "servers"}),
    plain("firewall.confirm", lambda d: d.rarely(d.firewall_trial, dict)()),
    plain("firewall.revert", lambda d: d.rarely(d.firewall_trial, dict)()),

    network("add", lambda d: {"network": d.rarely(f"vmbr{next(SERIAL)}", "spare0"), "options": ["bridge-ports=none"]}),
    network("set", lambda d: {"network": d.rarely(d.link(), "nosuch"), "options": [f"mtu={1300 + next(SERIAL) % 99}"]}),
    network("bridge", lambda d: {"network": d.rarely(d.link(), "nosuch")}),
    network("remove", lambda d: {"network": d.rarely(d.link(), "nosuch")}),
    plain("network.setup", lambda d: d.rarely({"search": f"{d.new_name()}.test"}, {"dns": "nosuch"}),
          "network.setup_plan"),
    plain("network.restore", lambda d: {}, "network.restore_plan"),
    plain("guest.may_run", lambda d: {"id": d.id, "name": d.name}, "plan"),
    plain("vnet.assign", lambda d: {"guest": d.id, "nics": {}}, "plan"),

    plain("cluster.test", lambda d: {"nodes": ["node1"], **d.pick(
        {"storages": ["nosuch"]}, {"storages": ["tapes"]}, {"storages": ["local"], **d.quick_test()})}, "plan"),
    plain("storage.drain", lambda d: {"storage": d.filled_storage(), "to": d.rarely("second", "tapes")}, goes_on=True),
    plain("storage.remove", lambda d: dict.fromkeys(["storage", "confirm"], d.rarely(d.new_storage(), "nosuch"))),
    Row("storage.add", lambda d: {"storage": d.new_name(), "kind": "dir", "path": f"/srv/local/{d.new_name()}",
                                  "nodes": [d.rarely("node1", "nosuch")]}, kinds=()),
    Row("backup.job_add", lambda d: {"name": d.new_name(), "when": d.rarely("yearly", "never ever"),
                                     "guests": [d.rarely("bystander", "nosuch")], "storage": d.storage()}, kinds=()),
    Row("snapshot.job_add", lambda d: {"name": d.new_name(), "when": "yearly", "keep_last": 1,
                                       "guests": [d.rarely("bystander", "nosuch")]}, kinds=()),
    Row("replica.add", lambda d: {"node": d.rarely("node2", "node1"), "every": 3600},
        after=lambda d: d.run("replica.remove", node="node2")),
    plain("replica.remove", lambda d: {"guest": d.rarely(d.replicated, lambda: "bystander")(), "node": "node2"}),
    plain("backup.job_set", lambda d: {"name": d.job("backup"), "when": d.rarely("monthly", "never ever")}),
    plain("snapshot.job_set", lambda d: {"name": d.job("snapshot"), "keep_last": 2}),
    plain("snapshot.job_remove", lambda d: {"name": d.job("snapshot")}),
    plain("backup.copy_add", lambda d: {"name": d.new_name(), "when": "yearly", "from": "local", "to": d.storage()}),
    plain("backup.copy_set", lambda d: {"name": d.rarely(d.made("backup.copy_add", when="yearly", to="second",
                                                                **{"from": "local"}), "nosuch"), "enabled": False}),
    plain("schedule.add", lambda d: {"name": d.new_name(), "when": "yearly",
                                     "method": d.rarely("backup.verify", "no.such")}),
    plain("schedule.set", lambda d: {"name": d.job("backup"), "enabled": False}),
    plain("schedule.remove", lambda d: {"name": d.job("backup")}),
]

# The tests that compare the plans which need Ceph, a kernel of their own, a node that goes down, or a second site.
ELSEWHERE = {
    "storage/test_ceph.py": "ceph.init",
    "../vmlab/ceph.py": "ceph.add ceph.replace",
    "../vmlab/installer.py": "disk.replace",
    "node/test_updates.py": "node.upgrade node.reboot node.shutdown cluster.shutdown",
    "updates/test_patch_rules.py": "guest.update_all",
    "backup/test_backup_partial_cluster.py": "guest.recover",
    "sites/test_sites.py": "cluster.site_recover",
    "access/test_access_sites.py": "guest.handover",
}


class Draw:
    """A guest of one kind, and random parameters that mostly suit it."""

    def __init__(self, lab, rpc, chance, kind):
        self.lab, self.rpc, self.chance, self.kind = lab, rpc, chance, kind
        self.id = None

    def pick(self, *values):
        return self.chance.choice(values)

    def rarely(self, usual, unusual):
        return unusual if self.chance.random() < 0.2 else usual

    def ask(self, method, **params):
        return self.rpc.call(method, guest=self.id, **params)

    def run(self, method, **params):
        answer = self.ask(method, **params)
        task = self.rpc.call("task.wait", task=answer["task"]) if "task" in answer else {"state": "done"}
        if task["state"] != "done":
            raise lib.Failed(f"{method} of {self.id} failed: {task['error']}")

    @property
    def name(self):
        return self.ask("guest.show", brief=True)["name"]

    @property
    def state(self):
        return self.ask("guest.show", brief=True)["state"]

    @property
    def spec(self):
        return self.ask("guest.spec")["spec"]

    def new_name(self):
        return f"{self.kind}-{next(SERIAL)}"

    def one_of(self, names):
        return self.rarely(self.pick(*names), "nosuch") if names else "nosuch"

    def disk(self, first=0):
        own = [one["name"] for one in self.spec["disks"] if not any(map(one.get, ("cdrom", "seed", "passthrough")))]
        return self.one_of(own[first:])

    def device(self):
        return self.one_of([one["device"] for one in self.ask("guest.devices")["devices"]])

    def snapshot(self):
        return self.one_of([one["name"] for one in self.ask("guest.snapshots")["snapshots"]])

    def backup(self, **params):
        self.enter("stopped")
        return self.rpc.task("backup.run", guest=self.id, **params)["result"]["backup"]

    def made(self, method, **params):
        """Returns the name of something new."""
        name = self.new_name()
        self.rpc.call(method, name=name, **params)
        return name

    def new_vm(self, **params):
        return vm(self.lab, self.new_name(), **params)

    def abandon(self):
        self.id = None

    def job(self, kind):
        return self.rarely(self.made(f"{kind}.job_add", when="yearly", keep_last=1, guests=["bystander"]), "nosuch")

    def job_undo(self):
        self.job("backup")
        return self.rpc.call("undo.last")["last"]["undo"]["params"]

    def changed(self):
        """Returns the parameters of an undo. A later change may be in its way."""
        guest = self.new_vm()
        self.rpc.task("guest.configure", guest=guest, cores=2)
        if self.rarely(False, True):
            self.rpc.task("guest.template", guest=guest)
        return {"of": guest}

    def group(self):
        return self.made("rule.add", kind="together", guests=[self.new_vm(), self.new_vm()])

    def replicated(self):
        guest = self.new_vm()
        self.rpc.task("replica.add", guest=guest, node="node2", every=3600)
        return guest

    def imported(self):
        plan = self.rpc.task("import.plan", source=IMAGE, name=self.new_name(), bridge="none")
        return plan["result"]["guests"][0]["params"]

    def firewall_trial(self):
        return {"trial": self.rpc.call("firewall.enable", target="cluster")["trial"]}

    def link(self):
        name = f"spare{next(SERIAL)}"
        self.lab.sh("""ip link add $1 type veth peer name $1p
                       printf 'auto %s\\niface %s inet manual\\n' $1 $1 >>/etc/network/interfaces""", name)
        return name

    def quick_test(self):
        return {**selftest.options(self.lab), "types": ["ct"]}

    def new_storage(self):
        name = self.new_name()
        self.lab.gantry("storage", "add", name, "dir", "--path", f"/srv/local/{name}", "--nodes", "node1")
        return name

    def filled_storage(self):
        name = self.new_storage()
        guest = self.new_vm(storage=name)
        if self.rarely(False, True):
            self.rpc.task("guest.snapshot", guest=guest, name="one")
        return name

    def storage(self):
        return self.one_of(["local", "second"])

    def mount_point(self):
        if self.kind == VM:
            return self.rarely({}, {"format": "tree"})
        return {"format": self.pick("tree", "raw"),
                **self.pick({"path": f"/{self.new_name()}"}, {"path": "/tmp", "copy": True})}

    def create_if_gone(self):
        if self.id and not self.rpc.refusal("guest.show", guest=self.id, brief=True):
            return
        self.id = (vm if self.kind == VM else container)(self.lab, self.new_name(), bridge="plans0")
        if self.kind == VM:
            for _ in range(2):
                self.run("guest.disk_add", size=MIB)
            self.run("guest.disk_detach", disk=self.spec["disks"][-1]["name"])
        else:
            self.run("guest.disk_add", size=MIB, format="tree", path="/srv")
            self.run("guest.device_add", source="/dev/null", target="/dev/spare")
        self.run("guest.snapshot", name="first")
        self.run("snapshot.rotate", job="plans", keep_last=1, max_used=100)

    def enter(self, wanted):
        state = self.state
        if state == wanted:
            return
        if (state, wanted) not in {("running", "paused"), ("running", "saved")}:
            leave = {"template": ("guest.template", {"off": True}), "saved": ("guest.discard", {})}
            if state != "stopped":
                method, params = leave.get(state, ("guest.stop", {}))
                self.run(method, **params)
            if wanted in ("running", "paused", "saved"):
                self.run("guest.start")
        if wanted not in ("stopped", "running"):
            self.run({"paused": "guest.pause", "saved": "guest.save", "template": "guest.template"}[wanted])

    def enter_state_for(self, row):
        self.create_if_gone()
        if not row.kinds:
            return
        usual = self.state if self.state in row.states else self.pick(*row.states)
        self.enter(self.rarely(usual, self.pick(*STATES[self.kind])))
        if self.kind == CT and self.state == "running":
            wait_for_init(self.lab, self.name)
        if self.chance.random() < 0.15:
            self.ask("guest.set", protection=self.pick(True, False))


def observe(lab, rpc):
    guests = [(one["id"], one["name"], one["state"]) for one in rpc.call("guest.list")["guests"]]
    names = [[one.get("id", one.get("name")) for one in rpc.call(method)[key]] for method, key in LISTS.items()]
    rules = [rpc.call("firewall.list", target=target).get("digest") for target in ("cluster", "bystander")]
    return guests, names, rules, lab.sh(FILES, *STORAGES).splitlines()


def confirm_network(rpc, task):
    def is_in_force():
        return (rpc.call("network.list")["trial"] or {}).get("in_force")

    lib.until(lambda: rpc.call("task.show", task=task).get("ended") or is_in_force(), "the change is tried")
    rpc.refusal("network.confirm", task=task)


def call_to_end(rpc, method, params):
    """Returns the call's result and its error as an obstacle. One of them is None."""
    try:
        answer = rpc.call(method, **params)
    except lib.Refused as error:
        return None, {"code": error.code, "reason": error.reason, "text": error.message}
    if "task" not in answer:
        return answer, None

    if method.startswith("network."):
        confirm_network(rpc, answer["task"])
    task = rpc.call("task.wait", task=answer["task"])
    if task["state"] == "done":
        return task["result"] or {}, None
    return None, {"code": task["code"], "reason": task.get("reason"), "text": task["error"]}


def ask_for_plan(rpc, method, way, params, accept):
    """Returns the plan. A refusal is its obstacle."""
    if way == ACTION:
        method, params = way, {"work": {"calls": calls(method, **params)}, "dry_run": True}
    elif way == "network.plan":
        method, params = way, {**params, "act": method.split(".")[1]}
    elif "." in way:
        method = way
    else:
        params = {**params, way: True}

    plan, error = call_to_end(rpc, method, {**params, "accept": accept})
    if error and way == ACTION:
        raise lib.Failed(f"an action has no plan for {params}: {error}")
    return {"obstacles": [error]} if error else plan


def has_one_shape(plan, method):
    """The steps of a test are a table, as in its result."""
    lists = ["loses", "warnings", "remarks", "unchecked"] + ["steps"] * (method != "cluster.test")
    texts = [text for name in lists for text in plan.get(name, [])]
    texts += [obstacle["text"] for obstacle in plan.get("obstacles", [])]
    return all(isinstance(text, str) for text in texts)


def compare(lab, rpc, row, draw):
    """Returns whether the call was carried out."""
    params, what = row.params(draw), row.method
    if row.kinds:
        params["guest"] = draw.id
        what = f"{row.method} of a {draw.state} {draw.kind}"
    accept = ["downtime"] if draw.kind == CT and draw.pick(True, False) else []

    before = observe(lab, rpc)
    plans = {way: ask_for_plan(rpc, row.method, way, params, accept) for way in row.plans}
    same(f"{what}: the plan changes nothing", before, observe(lab, rpc))

    error = call_to_end(rpc, row.method, {**params, "accept": accept})[1]
    for way, plan in plans.items():
        check(f"{what}: by {way}, it has the one shape", has_one_shape(plan, row.method), plan)
        check(f"{what}: its own checks have run", UNCHECKED not in str(plan.get("unchecked")), plan)
        if not plan.get("obstacles"):
            check(f"{what}: without an obstacle, it is done", not error, (params, accept, error))
            continue

        first = plan["obstacles"][0]
        lib.note(first["text"])
        # A plan looks beyond the downtime, and may find an obstacle that the act has yet to meet.
        has_code = way in (ACTION, "dry_run") and not row.goes_on
        is_alike = error and (not has_code or error["code"] == first["code"] or error["reason"] == "downtime")
        check(f"{what}: with an obstacle, it is refused alike", is_alike, (params, accept, plan["obstacles"], error))

    if error and not row.goes_on:
        same(f"{what}: refused, it changes nothing", before, observe(lab, rpc))
    if row.after and not error:
        row.after(draw)

    # A trial that ran out would change the rules under a later row.
    if row.method.startswith("firewall."):
        rpc.refusal("firewall.revert")
    return not error


def prepare(lab):
    lab.gantry("storage", "add", "second", "dir", "--path", "/srv/local/second")
    lab.sh("""ip link add plans0 up type bridge; cd /srv/local; mkdir -p bound second/template/iso
              truncate -s 1M blank.raw second/template/iso/blank.iso""")
    vm(lab, "bystander")
    container(lab, "neighbour")

    lab.gantry("storage", "add", "tapes", "dir", "--path", "/srv/local/tapes", "--content", "backup")
    lab.sh("printf 'iface spare0 inet manual\\n' >>/etc/network/interfaces")

    lab.sh("""set -e; cd /srv/local; mkdir -p app/bin; cp "$(command -v busybox)" app/bin; umoci init --layout oci
        for tag in 1 2; do
            echo $tag >app/version; tar cf layer.tar -C app .
            umoci new --image oci:$tag; umoci raw add-layer --image oci:$tag layer.tar
            umoci config --image oci:$tag --config.entrypoint /bin/busybox --config.cmd yes
            skopeo copy -q oci:oci:$tag oci-archive:app$tag.tar
        done""")
    create(lab, "node1", type=CT, name="app", template=APPLICATION.format(1))


def has_plan(method):
    parameters = {one["name"] for one in method["parameters"]}
    return method["dry_run"] or parameters & {"plan", "preview"} or method["name"].endswith("plan")


def coverage(lab):
    # Methods for other agents serve the plans of those that are compared. import.plan gives a row its parameters.
    methods = [one for one in lab.rpc().call("session.methods")["methods"] if one["role"] != "peer"]
    compared = {name for row in ROWS for name in (row.method, *row.plans) if "." in name} | {"import.plan"}
    named = {name for names in ELSEWHERE.values() for name in names.split()}
    planned = {one["name"] for one in methods if has_plan(one)}

    same("every plan is compared with its act", set(), planned - compared - named)
    same("only plans without a row are left to other tests", set(), named - (planned - compared))
    same("which exist", [], [name for name in ELSEWHERE if not os.path.exists(os.path.join(lib.HERE, name))])


def at_random(lab):
    rpc, chance = lab.rpc(), lib.chance()
    draws = {kind: Draw(lab, rpc, chance, kind) for kind in STATES}
    rows = [row for row in ROWS if row.method in os.environ.get("METHODS", row.method).split()]
    outcomes = collections.Counter()
    for _ in range(lib.rounds(10, 1)):
        for row in chance.sample(rows, len(rows)):
            draw = draws[chance.choice(row.kinds or [VM])]
            try:
                draw.enter_state_for(row)
                outcomes[compare(lab, rpc, row, draw)] += 1
            except (lib.Failed, lib.Refused, KeyError, TypeError) as error:
                check(f"{row.method} is compared", False, repr(error))
    check("some calls were done, and some refused", outcomes[True] and outcomes[False], outcomes)


def downtime(lab):
    rpc = lab.rpc()
    guest = container(lab, "box", start=True)
    for method, params in (("guest.snapshot", {"name": "one"}),
                           ("guest.disk_add", {"size": 32 * MIB, "format": "tree", "path": "/tmp", "copy": True}),
                           ("guest.rename", {"name": "crate"})):
        wait_for_init(lab, "box")
        refused(f"{method} asks for a stop", "state", Reason("downtime"), rpc, method, guest=guest, **params)
        task = rpc.task(method, guest=guest, accept=["downtime"], **params)
        same("accepted, it is done and the guest runs", ("done", None, "running"),
             (task["state"], task.get("error"), rpc.call("guest.show", guest=guest)["state"]))
    same("under its new name", "RUNNING", lab.lxc_state("crate"))

    plan = act(rpc, [guest], "guest.disk_resize", plan=True, disk="/", size=999 * MIB)["result"]
    same("no stop is offered where none helps", ["a storage of the kind dir can't resize a tree volume"],
         [one["text"].split(":")[0] for one in plan["obstacles"]])

    rpc.task("guest.pause", guest=guest)
    plan = act(rpc, [guest], "guest.snapshot", plan=True, accept=["downtime"], name="two")["result"]
    check("nor to a guest that would not hear it", "it is paused" in str(plan["obstacles"]), plan)
    rpc.task("guest.stop", guest=guest)


def losses(lab):
    rpc = lab.rpc()
    guest = vm(lab, "doomed")
    volume = rpc.call("guest.disks", guest=guest)["disks"][0]["volume"]
    rpc.task("guest.snapshot", guest=guest, name="one")
    rpc.task("guest.configure", guest=guest, memory=48 * MIB)

    asked = rpc.call("guest.rollback_plan", guest=guest, snapshot="one")
    plan = rpc.task("guest.rollback", guest=guest, snapshot="one", dry_run=True)["result"]
    members = "changes", "discards", "starts"
    same("a rollback's dry run has its plan's members", [*map(asked.get, members)], [*map(plan.get, members)])
    check("with the change, and the loss", plan["changes"] and "since the snapshot 'one'" in plan["loses"][0], plan)

    deletion = {"guest": guest, "confirm": "doomed", "all_disks": True, "dry_run": True}
    asked = rpc.call("guest.removal", guest=guest, all_disks=True)
    plan = rpc.task("guest.delete", **deletion)["result"]
    same("a deletion's has those of guest.removal", asked, {name: plan.get(name) for name in asked})
    check("and loses the disk", volume.split("/")[-1] in str(plan["loses"]), plan)
    rpc.call("guest.set", guest=guest, protection=True)
    check("it is refused as the deletion is", "protect" in rpc.refusal("guest.delete", **deletion).message)


def agree(rpc, what, is_refused, method, **params):
    plan = ask_for_plan(rpc, method, ACTION, params, [])
    error = call_to_end(rpc, method, params)[1]
    same(what, [is_refused] * 2, [bool(plan["obstacles"]), bool(error)])


def missing_disks(lab):
    rpc = lab.rpc()
    for guest in (vm(lab, "robbed"), container(lab, "emptied")):
        disk = rpc.call("guest.disks", guest=guest)["disks"][0]
        lab.run("mv", disk["where"], "/srv/local/away")
        agree(rpc, "a guest without its disk does not start", True, "guest.start", guest=guest)
        agree(rpc, "and has no backup", True, "backup.run", guest=guest)
        agree(rpc, "and no snapshot", True, "guest.snapshot", guest=guest, name="one")
        lab.run("mv", "/srv/local/away", disk["where"])

    lab.run("mount", "-m", "-t", "tmpfs", "-o", "mode=755", "none", "/srv/local/usb")
    lab.gantry("storage", "add", "usb", "dir", "--path", "/srv/local/usb", "--mountpoint", "--nodes", "node1")
    guest = vm(lab, "split")
    rpc.task("guest.disk_add", guest=guest, size=MIB, storage="usb")
    disk = rpc.call("guest.disks", guest=guest)["disks"][-1]["disk"]
    lab.sh("mount -m --bind /srv/local/usb /srv/local/kept; umount /srv/local/usb")
    agree(rpc, "a disk's storage is absent", True, "backup.run", guest=guest, storage="local")
    agree(rpc, "unless that disk is left out", False, "backup.run", guest=guest, storage="local", exclude_disks=[disk])

    lab.sh("mount --bind /srv/local/kept /srv/local/usb")
    lib.until(lambda: rpc.task("guest.delete", guest=guest, confirm="split", all_disks=True)["state"] == "done",
              "the storage is back")
    lab.sh("umount /srv/local/usb")
    drain = {"storage": "usb", "to": "second"}
    plan = ask_for_plan(rpc, "storage.drain", "dry_run", drain, [])
    error = call_to_end(rpc, "storage.drain", drain)[1]
    check("a drain that cannot list its storage says so in its plan", "cannot list" in str(plan["obstacles"]), plan)
    check("and falls short", error and "cannot list" in error["text"], error)
    rpc.call("storage.remove", storage="usb", confirm="usb")


lib.run_cases([coverage, losses, downtime, missing_disks, at_random], nodes=2, cluster=True, prepare=prepare)
