#!/usr/bin/env python3
"""test_access_matrix.py - every method and route, as each lesser role and token, by each way.

A call in CALLS or ROUTES is first made by every caller that lacks its role, and then by root, for whom it must
succeed: so the refusals were for the role alone. The others, such as those that rebuild a cluster or wipe a disk, get
made-up parameters and are made by the lesser callers only. Their lists come from the build, so none is forgotten."""
import json

import lib
import proxmox
from access import ROLES, Https, add_user, make_guests, paths_of, routes, sequence, session
from lib import check, done, same, until
from making import MIB

BOX, WEB = {"guest": "box"}, {"guest": "web"}
ISO = "local:template/iso/tiny.iso"
CALLS = [
    ("pool.add", {"pool": "blue"}), ("guest.set", {**BOX, "pool": "blue"}),
    ("role.set", {"who": "carl", "role": "admin"}), ("role.list", {}), ("role.remove", {"who": "carl"}),
    ("audit.list", {}), ("backup.settings", {}), ("node.keys", {}), ("storage.settings", {"storage": "local"}),
    ("cluster.settings_set", {"description": "x"}),
    ("notify.add", {"name": "n", "to": "root"}), ("notify.remove", {"name": "n"}),
    ("schedule.add", {"name": "s", "when": "yearly", "method": "guest.start", "with": ["guest=box"]}),
    ("schedule.set", {"name": "s", "enabled": False}), ("schedule.remove", {"name": "s"}),
    ("backup.job_add", {"name": "j", "when": "yearly", "storage": "local"}), ("backup.job_set", {"name": "j", "enabled": False}),
    ("firewall.group_add", {"name": "web"}), ("firewall.group_remove", {"name": "web"}),
    ("zone.add", {"zone": "z"}), ("zone.remove", {"zone": "z"}),
    ("storage.add", {"storage": "more", "kind": "dir", "path": "/srv/shared"}),
    ("storage.remove", {"storage": "more", "confirm": "more"}),
    ("volume.create", {"storage": "local", "name": "spare", "size": MIB}),
    ("guest.configure", {**WEB, "cores": 2}), ("guest.autostart", {**WEB, "enable": False}),
    ("guest.eject", WEB), ("guest.insert", {**WEB, "iso": ISO}),
    ("guest.disk_add", {**WEB, "size": MIB}), ("guest.removal", WEB),
    ("guest.snapshot", {**WEB, "name": "one"}), ("guest.snapshot_set", {**WEB, "snapshot": "one", "description": "d"}),
    ("guest.rollback", {**WEB, "snapshot": "one"}), ("guest.snapshot_delete", {**WEB, "snapshot": "one"}),
    ("backup.run", {**WEB, "storage": "local"}), ("backup.verify", {"storage": "local"}),
    ("guest.clone", {**WEB, "name": "twin"}), ("guest.rename", {"guest": "twin", "name": "other"}),
    ("guest.template", {"guest": "other"}), ("guest.delete", {"guest": "other", "confirm": "other"}),
    ("guest.create", {"type": "vm", "name": "new", "disk": 0, "bridge": "none", "number": 110}),
    ("guest.start", BOX), ("guest.console", BOX), ("guest.shell", BOX), ("guest.exec", {**BOX, "command": ["true"]}),
    ("guest.attach", {**BOX, "command": ["true"]}), ("guest.stop", BOX),
    ("task.sequence", sequence("guest.set", **BOX, tags=["t"])),
]
VM, CT = "/nodes/node1/qemu/101", "/nodes/node1/lxc/100"
ROUTES = [
    ("admin", "POST", "/pools", {"poolid": "green"}), ("admin", "DELETE", "/pools/green", {}),
    ("admin", "PUT", f"{VM}/config", {"args": "-no-reboot"}), ("admin", "PUT", f"{VM}/config", {"delete": "args"}),
    ("admin", "PUT", f"{CT}/config", {"memory": 96}), ("operator", "PUT", f"{CT}/config", {"description": "d"}),
    ("admin", "POST", "/nodes/node1/qemu", {"vmid": 120}), ("admin", "DELETE", "/nodes/node1/qemu/120", {}),
    ("operator", "POST", f"{VM}/snapshot", {"snapname": "two"}), ("operator", "POST", f"{VM}/snapshot/two/rollback", {}),
    ("operator", "POST", f"{CT}/status/start", {}), ("operator", "POST", f"{CT}/status/stop", {}),
    ("admin", "POST", f"{VM}/firewall/rules", {"type": "in", "action": "ACCEPT"}),
    ("admin", "POST", "/cluster/firewall/aliases", {"name": "office", "cidr": "192.0.2.0/24"}),
    ("admin", "POST", "/cluster/backup", {"schedule": "yearly", "all": 1, "storage": "local"}),
]
# For the parameters of other methods and routes, by name; else "x".
VALUES = {"guest": "web", "node": "node2", "target": "node2", "storage": "local", "vmid": 130, "newid": 131, "size": "1G",
          "cidr": "192.0.2.0/24", "subnet": "192.0.2.0/24", "action": "ACCEPT", "schedule": "yearly", "snapname": "two",
          "snapshot": "two", "sid": "vm:101", "timezone": "UTC", "url": "http://node1:9/x.iso", "filename": "x.iso",
          "disk": "scsi0", "span": "hour"}


class Site:
    def __init__(self, lab):
        self.lab, self.root, self.https = lab, lab.rpc(), Https(lab)
        self.methods = {method["name"]: method for method in self.root.call("session.methods")["methods"]}
        add_user(lab, "anna", ("node1", "node2"))
        self.root.call("pool.add", pool="red")
        self.root.call("role.set", who="anna", role="admin", pool="red")
        # Each is (role, token): root's own, and the one kind that a tenant can have.
        self.tokens = [(role, self.root.call("token.add", name=role, role=role)["token"]) for role in ROLES]
        self.tokens.append(("viewer", lab.rpc(user="anna").call("token.add", name="own")["token"]))
        until(lambda: len(lab.rpc("node2").call("token.list")["tokens"]) == 4, "node2 knows the tokens")
        hellos = [("viewer", "viewer", {"user": "viewer"}), ("operator", "operator", {"user": "operator"}),
                  ("a tenant", "viewer", {"user": "anna"})]
        hellos += [(token.split("=")[0], role, {"token": token}) for role, token in self.tokens if role != "admin"]
        self.callers = [(name + way, role, session(lab, **hello, **forward)) for name, role, hello in hellos
                        for way, forward in (("", {}), (" through node2", {"at": "node2", "node": "node1"}))]

    def state(self):
        """The settings, the definitions and volumes, and every task that has succeeded."""
        root = self.root
        root.await_tasks()
        return (root.call("backup.settings"),
                [(guest["id"], guest["state"], root.call("guest.spec", guest=guest["id"]))
                 for guest in root.call("guest.list")["guests"]],
                {task["id"] for task in root.call("task.list")["tasks"]
                 if task["state"] == "done" and task["owner"] != "ha"})

    def unrefused(self, method, params):
        """The lesser callers and ways that got anything but the permission error."""
        needed, found = self.methods[method]["role"], []
        undo = [{"method": "guest.set", "params": BOX, "undo": {"method": method, "params": params}}]
        ways = [("directly", method, params), ("as a step", "task.sequence", sequence(method, **params)),
                ("as an undo", "task.sequence", {"title": "t", "steps": json.dumps(undo)}),
                ("by a schedule", "schedule.add", {"name": "x", "when": "yearly", "method": method})]
        for name, role, rpc in self.callers:
            if not lacks(role, needed):
                continue
            for way, number in [(way, rpc.send(called, **given)) for way, called, given in ways]:
                try:
                    found.append((method, name, way, rpc.receive(number)))
                except lib.Refused as error:
                    if error.code != "not-allowed" and "is no step" not in error.message:
                        found.append((method, name, way, error.code, error.message))
        return found


def lacks(role, needed):
    return needed not in ROLES or ROLES.index(role) < ROLES.index(needed)


def made_up(method):
    return {p["name"]: VALUES.get(p["name"], "x") for p in method["parameters"] if p["required"]}


def proven_methods(site):
    for method, params in CALLS:
        before = site.state()
        found = site.unrefused(method, params)
        check(f"{method} is refused to lesser callers, and nothing changes", not found and site.state() == before, found)
        if site.methods[method]["task"]:
            done(f"{method} succeeds for root", site.root, method, **params)
        else:
            same(f"{method} succeeds for root", None, site.root.refusal(method, **params))


def other_methods(site):
    before = site.state()
    others = [method for name, method in site.methods.items() if name not in dict(CALLS) and method["role"] != "viewer"]
    same(f"the other {len(others)} methods are refused to lesser callers", [],
         [one for method in others for one in site.unrefused(method["name"], made_up(method))])
    reads = [method for name, method in site.methods.items()
             if method["role"] == "viewer" and not name.startswith(("token.", "watch.", "hello", "doctor.check"))]
    differing = []
    for method in reads:
        for guest in ("web", "box") if "guest" in made_up(method) else (None,):
            params = {**made_up(method), **({"guest": guest} if guest else {})}
            if site.root.refusal(method["name"], **params) is None:
                differing += [(method["name"], name, error.message) for name, _, rpc in site.callers[::2]
                              if (error := rpc.refusal(method["name"], **params))]
    same(f"what root can read with the {len(reads)} reading methods, each lesser caller can", [], differing)
    same("none of that has changed anything", before, site.state())


def proven_routes(site):
    for needed, verb, path, params in ROUTES:
        before = site.state()
        answers = [site.https(token, verb, path, **params) for role, token in site.tokens if lacks(role, needed)]
        check(f"{verb} {path} {params} is refused to lesser tokens, and nothing changes",
              all(status == 403 for status, _ in answers) and site.state() == before, answers)
        answer = site.https(dict(site.tokens)["admin"], verb, path, **params)
        site.root.await_tasks()
        check("it succeeds for root's admin token", answer[0] == 200 and site.state() != before, answer)


def other_routes(site):
    """An operator may use some of these, so its token is held against what only an admin can change."""
    table = routes()
    for role, token in sorted(site.tokens[:2] + site.tokens[3:], key=lambda one: one[0] == "operator"):
        before, statuses = site.state(), {}
        for (verb, pattern), required in table.items():
            if role == "operator" and verb != "GET" and any(word in pattern for word in OPERATING):
                continue
            for path in paths_of(pattern, snapname="two", sid="vm:101"):
                params = {name: choice or VALUES.get(name, "x") for name, choice in required.items()
                          if f"{{{name}}}" not in pattern.replace("*", "")}
                statuses[verb, path] = site.https(token, verb, path, **params)[0]
        name = token.split("=")[0]
        same(f"{name}: none of {len(table)} routes changes anything", before, site.state())
        changes = [status for (verb, _), status in statuses.items() if verb != "GET"]
        lib.note({status: changes.count(status) for status in set(changes)})
        same(f"{name}: no route that changes something answers with success", [],
             [call for call, status in statuses.items() if call[0] != "GET" and status < 400])


OPERATING = ("/status/", "/snapshot", "vzdump", "proxy", "migrate", "startall", "stopall", "apt/update", "sendkey",
             "/tasks/", "schedule_now")


def files(site):
    lab = site.lab
    lab.sh("mkdir -p /etc/pve")
    lab.popen("run", "node1", "gantry-pvefs")
    path = "/etc/pve/qemu-server/101.conf"
    until(lambda: lab.try_run("test", "-e", path).returncode == 0, "/etc/pve is mounted")
    before, script = site.state(), f"echo 'cores: 3' >>{path}"
    for user in ("viewer", "operator", "anna"):
        lib.fails(f"{user} cannot write to /etc/pve", lab.try_run("runuser", "-u", user, "--", "sh", "-c", script))
    same("nothing has changed", before, site.state())
    lab.sh(f"sed -i 's/^cores: .*/cores: 3/' {path}")
    check("root can", site.state() != before)


def test(lab):
    make_guests(lab, lab.rpc())
    proxmox.serve(lab)
    site = Site(lab)
    agent = lab.agent_pid()
    proven_methods(site)
    proven_routes(site)
    other_methods(site)
    other_routes(site)
    files(site)
    same("the agent has survived", agent, lab.agent_pid())


lib.run(test, nodes=2, cluster=True)
