#!/usr/bin/env python3
# long: it starts a systemd of its own, and waits a second after each restart
"""test_services.py - node services, node restart and failed units, with the real systemd.

systemd runs as pid 1 of a namespace inside the node, with the test's units only and no way to the machine's kernel
settings. It answers no process outside of that namespace, so the agent runs there too, as its unit and confined as it
is shipped. The other services are stand-ins that sleep."""
import json
import pathlib

import lib
import own_systemd
from access import guarded_route, refuse_lesser
from console_steps import form, open_tab, submit
from doctor import JOURNALD, JOURNALD_CONF, cured, findings, write
from lib import check, done, holds, proves, refused, same, until
from own_systemd import UNITS, systemctl
from spare_disks import storage
from terminal import Terminal

SLEEPS = "[Service]\nExecStart=/bin/sleep infinity\nExecReload=/bin/true\n"
STAND_INS = ["gantry-keeper", "corosync", "libvirtd", "virtlogd", "lxc", "lxcfs", "networking"]
SHIPPED = pathlib.Path(lib.HERE, "../../conf/gantryd.service").read_text()
CONFINEMENT = SHIPPED[SHIPPED.index("UMask="):SHIPPED.index("[Install]")]
FILES = {
    "test.target": "Wants=systemd-journald.service gantryd.service ssh.service " +
                   " ".join(f"{name}.service" for name in STAND_INS) + "\n",
    "systemd-journald.socket": "[Socket]\nListenStream=/run/systemd/journal/stdout\nPassCredentials=yes\n"
                               "ListenDatagram=/run/systemd/journal/socket\n",
    "systemd-journald.service": "Requires=systemd-journald.socket\nAfter=systemd-journald.socket\n"
                                f"[Service]\nType=notify\nStandardOutput=null\nExecStart={JOURNALD}\n",
    "gantry-launcher.service": "[Service]\nType=notify\nKillMode=process\nStandardOutput=append:/var/log/gantryd.log\n"
                               "ExecStart=/usr/local/bin/gantryd launcher /run/launcher.sock\n",
    "gantryd.service": "Requires=gantry-launcher.service\nAfter=gantry-launcher.service\n[Service]\nType=notify\n"
                       "KillMode=process\nStandardOutput=append:/var/log/gantryd.log\n"
                       "Environment=GANTRY_LAUNCHER=/run/launcher.sock\nExecStart=/usr/local/bin/gantryd\n" +
                       CONFINEMENT,
    "ssh.service": "Description=A stand-in\n" + SLEEPS,
    **{f"{name}.service": SLEEPS for name in STAND_INS},
    **{f"{name}.service": "[Service]\nExecStart=/bin/false\n" for name in ("removed", "masked", "hopeless")},
    "other.service": SLEEPS,
    "picky.service": "[Service]\nExecStart=/bin/sh -c 'test -e /run/mended && exec sleep infinity; "
                     "echo it lacks a file; sleep 0.1; exit 3'\n",
}


def boot(lab):
    write(lab, "/etc/systemd/journald.conf", JOURNALD_CONF)
    lab.agent_session().close()
    write(lab, "/etc/rc.gantryd", "#!/bin/sh\nexec sleep infinity\n")
    lab.fault("term", "gantryd")
    until(lambda: lab.agent_pid() is None, "the lab's own agent has ended")
    own_systemd.start(lab, FILES)
    return lab.agent_session()


def run_of(lab, unit):
    return systemctl(lab, "show", "-P", "InvocationID", unit)


def restarts(lab, rpc):
    rows = {row["service"]: row for row in json.loads(lab.run("gantry", "node", "services", "node1", "--json"))}
    same("the services that are installed are listed",
         {"gantryd", "gantry-launcher", "ssh", "systemd-journald", *STAND_INS}, set(rows))
    same("with state and description", ("running", "A stand-in"), (rows["ssh"]["state"], rows["ssh"]["description"]))
    others = lab.try_run("gantry", "node", "services")
    check("nodes without systemd say so", "systemd does not run on node2" in others.stderr and "ssh" in others.stdout,
          others)
    before = run_of(lab, "ssh")
    refuse_lesser(lab, "node.restart", {"service": "sshd.service"})
    lib.succeeds("a restart from another node",
                 lab.try_run("gantry", "node", "restart", "sshd.service", "node1", node="node2"))
    check("which systemd has seen", run_of(lab, "ssh") not in ("", before))
    refused("ssh is not stopped", "state", "--force", rpc, "node.service", service="ssh", action="stop")
    refused("a node is no service", "params", "node reboot", rpc, "node.restart", service="node1")
    refused("nor is a pattern", "params", "not a valid service name", rpc, "node.restart", service="*")
    refused("nor an option", "not-found", "has no service", rpc, "node.restart", service="--all")
    refused("a unit that is none of ours is left alone", "not-found", "use systemctl", rpc, "node.restart",
            service="other")
    refused("an operator may not", "not-allowed", "admin", lab.rpc(user="operator"), "node.restart", service="ssh")

    lab.ct("c1", "--wait")
    lib.becomes("a container runs", "running", lambda: rpc.state("c1"))
    before = run_of(lab, "lxcfs")
    refused("lxcfs is not restarted under it", "state", "would lose files", rpc, "node.restart", service="lxcfs")
    refused("nor lxc", "state", "would be shut down", rpc, "node.restart", service="lxc")
    same("and was not", before, run_of(lab, "lxcfs"))
    holds("unless by force, with a warning", "forced", done("forced", rpc, "node.restart", service="lxcfs", force=True))
    refused("networking never is", "state", "takes the bridges down", rpc, "node.restart", service="networking")

    lab.run("gantry", "guest", "create", "vm", "deaf", "--memory", "64M", "--disk", "1M")
    done("a VM starts", rpc, "guest.start", guest="deaf")
    lib.same("and runs", "running", rpc.state("deaf"))
    refused("virtlogd is not restarted under it", "state", "lose their log", rpc, "node.restart", service="virtlogd")
    task = rpc.call("guest.shutdown", guest="deaf", timeout=3000)["task"]
    until(lambda: rpc.guest("deaf").get("task"), "a task works on it")
    refused("nor libvirtd under a task", "state", "would fail", rpc, "node.restart", service="libvirtd")
    lab.run("virsh", "destroy", "deaf")
    rpc.call("task.wait", task=task)


def clock(lab):
    """The confined agent may not ask the kernel."""
    def synchronise(_):
        lab.run("touch", "/run/systemd/timesync/synchronized")
    cured(lab, "clock@node1", "not synchronised", lambda: lab.run("mkdir", "/run/systemd/timesync"), synchronise)
    lib.becomes("no check is hindered by the confinement", [],
                lambda: [one["text"] for one in findings(lab).values() if one["check"] == "unchecked"])


def failures(lab, rpc):
    def mend(finding):
        failed = lab.try_run("sh", "-c", finding["command"])
        assert failed.returncode == 1 and "'failed' after its restart" in failed.stderr, failed
        until(lambda: "it lacks a file" in lab.run("gantry", "node", "log", "--unit", "picky"), "its log says why")
        lab.run("touch", "/run/mended")
        lab.sh(finding["command"])
    cured(lab, "unit:picky.service@node1", "has failed", lambda: systemctl(lab, "start", "picky"), mend)

    def fail(name, then=":"):
        systemctl(lab, "start", name)
        until(lambda: systemctl(lab, "show", "-P", "ActiveState", name) == "failed", f"{name} has failed")
        lab.sh(then, f"{UNITS}/{name}.service")
        systemctl(lab, "daemon-reload")
    cured(lab, "unit:removed.service@node1", "has failed", lambda: fail("removed", 'rm "$1"'))
    cured(lab, "unit:masked.service@node1", "has failed", lambda: fail("masked", 'ln -sf /dev/null "$1"'))
    cured(lab, "unit:hopeless.service@node1", "has failed", lambda: fail("hopeless"),
          lambda _: lab.run("gantry", "node", "service", "hopeless", "stop", "--node", "node1"))


def proxmox(lab, rpc):
    def get(path):
        return json.loads(lab.run("pvesh", "get", f"/nodes/node1/services{path}", "--output-format", "json"))
    holds("Proxmox's list of services", "gantryd", [row["name"] for row in get("")])
    for action, state in (("stop", "dead"), ("start", "running"), ("restart", "running"), ("reload", "running")):
        refuse_lesser(lab, "node.service", {"service": "gantry-keeper", "action": action})
        guarded_route(lab, "create", f"/nodes/node1/services/gantry-keeper/{action}")
        lib.becomes(f"its {action}", state, lambda: get("/gantry-keeper/state")["state"])
        rpc.await_tasks()


def protected(lab, rpc):
    lab.run("gantry", "storage", "add", "nas", "dir", "--path", "/srv/shared", "--shared")

    def protect(name, node):
        until(lambda: storage(lab.rpc(node), "nas").get("state") == "available", f"{node} has the storage")
        lab.run("gantry", "guest", "create", "vm", name, "--memory", "64M", "--disk", "1M", "--storage", "nas",
                "--node", node, node=node)
        lab.run("gantry", "ha", "add", name, node=node)
        until(lambda: node in [one["node"] for one in rpc.call("ha.list")["guests"]], f"{name} is protected")

    def harm():
        return next(row["harm"] for row in rpc.call("node.services")["services"] if row["service"] == "corosync")
    protect("web", "node2")
    lib.becomes("corosync may be restarted while the others are a majority", None, harm)
    lab.fault("kill", "corosync", "node3")
    until(harm, "node3 is missed")
    refused("but not otherwise", "state", "not a majority", rpc, "node.restart", service="corosync")
    protect("db", "node1")
    for service in ("gantry-keeper", "corosync"):
        refused(f"{service} is not restarted under a protected guest", "state", "watchdog", rpc, "node.restart",
                service=service)


def console(lab):
    with proves("the console lists them, restarts one and shows its log"), Terminal("node1", size=(120, 36)) as screen:
        screen.shows(r"\d guests?:")
        screen.go("3", "╭─ Nodes ")
        open_tab(screen, "Services", "ssh +● running")
        screen.go(["/", "ssh", "Enter"], "│▌ ssh ")
        before = run_of(lab, "ssh")
        form(screen, "r", "Restart")
        submit(screen)
        until(lambda: run_of(lab, "ssh") not in ("", before), "systemd has restarted it")
        screen.go("Enter", "control a service")
        screen.type("Enter")
        screen.shows("System log of node1", "unit ssh.service")


def test(lab):
    if not own_systemd.is_possible(lab):
        return
    rpc = boot(lab)
    restarts(lab, rpc)
    clock(lab)
    failures(lab, rpc)
    proxmox(lab, rpc)
    console(lab)
    for node in ("node1", "node2"):
        before = run_of(lab, "gantryd")
        lib.succeeds(f"the command on {node} outlives a restart of the agent",
                     lab.try_run("gantry", "node", "restart", "gantryd", "node1", node=node))
        check("which has happened", run_of(lab, "gantryd") not in ("", before))
    protected(lab, lab.agent_session())


lib.run(test, nodes=3, cluster=True)
