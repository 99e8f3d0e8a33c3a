#!/usr/bin/env python3
# first: it takes longest
"""test_access_matrix.py - every method, as each lesser role and token, by each way.

Each call is first made by every caller that lacks its role, and then by root, for whom it must succeed: so the refusals
were for the role alone. A method that is neither called below nor listed in NOT_FOR_ROOT fails the test."""
import base64
import json
import os

import lib
import spare_disks
from access import sequence, session
from access_site import URL, Site, differences, lacks
from lib import check, same, until
from making import IMAGES, MIB

BOX, WEB, LIVE = {"guest": "box"}, {"guest": "web"}, {"guest": "live"}
ISO = "local:template/iso/tiny.iso"
# Here only the lesser callers make these calls, with made-up parameters. The named test makes them with real ones, as
# the lesser roles and then as root.
NOT_FOR_ROOT = {
    "test_access_cluster.py": """
        cluster.create cluster.add cluster.accept cluster.remove cluster.leave cluster.expected cluster.address
        cluster.link_add cluster.link_remove cluster.rename cluster.rekey cluster.restart cluster.invitation
        cluster.enter cluster.device_prepare cluster.device_certify cluster.device_accept cluster.device_add
        cluster.device_remove cluster.upgrade cluster.upgrade_resume cluster.upgrade_abandon node.rename
        replica.test guest.take guest.recover node.upgrade_record""",
    "test_access_sites.py": "cluster.site_test guest.handover",
    "test_guest_snapshot_jobs.py": "snapshot.all snapshot.job_run",
    "test_action_drain.py": "storage.drain",
    "test_backup_clusters.py": "backup.adopt",
    "test_backup_live.py": "backup.restore_resume backup.restore_abandon",
    "test_ceph.py": "ceph.init ceph.add ceph.replace ceph.remove ceph.remove_node",
    "test_cluster_outlive.py": "cluster.resync cluster.recover",
    "test_console_problems.py": "task.dismiss",
    "test_container_application.py": "guest.logs",
    "test_container_namesakes.py": "guest.identify",
    "test_container_update.py": "guest.update guest.update_plan guest.image_volumes",
    "test_guest_inside.py": "guest.journal guest.processes",
    "test_patch_rules.py": "guest.update_all guest.updates_refresh",
    "test_ha_unsaved.py": "node.dismiss",
    "test_new_node.py": "node.keyboard",
    "test_replica_disk_loss.py": "replica.drop",
    "test_san_paths.py": "storage.grow storage.rescan",
    "test_services.py": "node.restart node.service",
    "../vmlab/installer.py": "disk.replace",
    "none: the agent calls it as soon as it can succeed": "node.upgrade_turn",
    "none: the agent calls them during a handover": "site.change site.receive",
}


class Matrix(Site):
    def __init__(self, lab):
        super().__init__(lab)
        self.methods = {method["name"]: method for method in self.root.call("session.methods")["methods"]}
        self.called = {"hello"}
        hellos = [("viewer", "viewer", {"user": "viewer"}), ("operator", "operator", {"user": "operator"}),
                  ("a tenant", "viewer", {"user": "anna"})]
        hellos += [(token.split("=")[0], role, {"token": token}) for role, token in self.tokens if role != "admin"]
        self.callers = [(name + way, role, session(lab, **hello, **forward)) for name, role, hello in hellos
                        for way, forward in (("", {}), (" through node2", {"at": "node2", "node": "node1"}))]
        self.root.call("pool.add", pool="closed", private=True)
        self.root.call("user.add", user="bert", role="admin", pool="closed")
        token = lab.rpc(user="bert").call("token.add", name="own", role="admin")["token"]
        self.confined = session(lab, token=token)

    def unrefused(self, method, params, needed):
        """The lesser callers and ways that got anything but the permission error."""
        undo = [{"method": "guest.set", "params": BOX, "undo": {"method": method, "params": params}}]
        ways = [("directly", method, params), ("as a step", "task.sequence", sequence(method, **params))]
        if needed == self.methods[method]["role"]:
            ways.append(("as an undo", "task.sequence", {"title": "t", "steps": json.dumps(undo)}))
            ways.append(("as a dry run", method, {**params, "dry_run": True}))
        if self.methods[method]["task"]:
            ways.append(("by a schedule", "schedule.add", {"name": "x", "when": "yearly", "method": method}))
        callers = [*self.callers, ("the admin token of a private pool", "viewer", self.confined)]
        sent = ((name, way, rpc, rpc.send(called, **given)) for name, role, rpc in callers if lacks(role, needed)
                for way, called, given in ways)
        found = []
        # All at once, unless it takes a task to refuse them: those would find each other busy.
        for name, way, rpc, number in list(sent) if needed == self.methods[method]["role"] else sent:
            try:
                answer = rpc.receive(number)
                ended = rpc.call("task.wait", task=answer["task"]) if "task" in answer else answer
                if ended.get("code") != "not-allowed":
                    found.append((method, name, way, ended))
            except lib.Refused as error:
                if rpc is self.confined and error.message.startswith("there is no guest"):
                    continue
                if error.code != "not-allowed" and not (way.startswith("as ") and "not a valid step" in error.message):
                    found.append((method, name, way, error.code, error.message))
        return found

    def __call__(self, method, /, needs=None, waits=True, idle=True, **params):
        """Returns root's answer, or its task's result. needs: the role, where a parameter raises it. waits: for the
        task's end. idle: no task is running, so the state can be compared."""
        self.called.add(method)
        needed = needs or self.methods[method]["role"]
        before = idle and self.state()
        found = self.unrefused(method, params, needed)
        after = idle and self.state()
        answer = {}
        with lib.proves(f"{method} is refused below {needed}, changes nothing then, and succeeds for root"):
            try:
                answer = self.root.call(method, **params)
            except lib.Refused as error:
                raise lib.Failed(f"root: {error.message}") from error
            if waits and answer.get("task"):
                task = self.root.call("task.wait", task=answer["task"])
                assert task["state"] == "done", f"root: {task['error']}"
                answer = task["result"]
            assert not found, found
            assert before == after, differences(before, after)
        return answer

    def read(self, method, /, **params):
        self.called.add(method)
        errors = [(name, error.message) for name, _, rpc in [("root", "admin", self.root), *self.callers]
                  if (error := rpc.refusal(method, **params))]
        same(f"{method} answers every caller", [], errors)


def settings(call):
    call("api.enable")
    call("api.disable")
    call("api.state", path="/storage", item="gone", values={"mkdir": [1, None]})
    call("guest.unschedule", names=["999"])
    call.read("api.stated", path="/storage")
    call("pool.add", pool="blue")
    call("guest.set", **BOX, pool="red", needs="admin")
    call.root.call("guest.set", **BOX, pool="")
    call("guest.set", **BOX, protection=True)
    call("guest.set", **BOX, protection=False, needs="admin")
    call("pool.remove", pool="blue")
    call("role.set", who="carl", role="admin")
    call("role.list")
    call("role.remove", who="carl")
    call("user.add", user="dora")
    call("user.set", user="dora", shell=True)
    call("user.list")
    call("user.remove", user="dora")
    call("pool.claim", pool="red", task=call.ended_tasks()[0]["id"], amounts={})
    call("audit.list", limit=1)
    call("cluster.settings_set", description="x")
    call("cluster.console_set", text="skin: dusk\n")
    call("cluster.key_accept", key=base64.b64encode(os.urandom(256)).decode())
    call("ha.may_change", number=100)
    call("ha.store", number=100)
    call("node.unsaved")
    call("cluster.needs", paths=["/srv/shared"])
    call("guest.may_run", name="box")
    call("task.cancel", task=call("cluster.invite", waits=False)["task"], idle=False)
    call("notify.add", name="hook", to=f"{URL}/hook")
    call("notify.test")
    call("notify.send", subject="s")
    call("notify.remove", name="hook")
    call("schedule.add", name="s", when="yearly", method="backup.verify", ping=f"{URL}/ping")
    call("notify.ping", schedule="s")
    call("schedule.set", name="s", enabled=False, ping="")
    call("schedule.run", name="s")
    call("schedule.remove", name="s")
    call.read("undo.last")
    call("undo.job", **call.root.call("undo.last")["last"]["undo"]["params"])
    call.called.add("undo.run")  # tenants may call it: each of its calls is authorized
    call.called.add("action.run")  # likewise; test_actions.py tries the roles
    same("undo.run removes the job again", None, call.root.task("undo.run")["error"])
    call("doctor.accept", finding="no-backup")
    call("doctor.revoke", finding="no-backup")
    call("mapping.add", mapping="media", source="/srv/shared")
    call("mapping.remove", mapping="media")


def node(call):
    lab = call.lab
    for method in ("node.setup", "node.keys", "node.syslog", "node.journal", "node.refresh", "node.upgrade",
                   "disk.scan"):
        call(method)
    for method in ("node.reboot", "node.shutdown"):
        call(method, plan=True)
    # A stand-in for the module, since the nodes share the machine's kernel.
    lab.sh("mount -t tmpfs modules /sys/module && mkdir -p /sys/module/zfs/parameters /etc/modprobe.d")
    call("node.zfs_cache", size=128 * MIB)
    lab.run("umount", "/sys/module")
    call("node.time", zone="Europe/Berlin")
    call("node.password", password="a long password")
    call("node.ssh_password", state="on")
    key = lab.sh("ssh-keygen -qt ed25519 -N '' -f /root/spare && cat /root/spare.pub")
    call("node.key_add", key=key)
    call("node.key_remove", key=lab.run("ssh-keygen", "-lf", "/root/spare.pub").split()[1])
    disk = spare_disks.spare(lab)
    call.read("disk.show", disk=disk)
    call("disk.init_gpt", disk=disk)
    call("disk.wipe", **spare_disks.wipe(call.root, disk))
    call("disk.create_storage", storage="bulk", kind="dir", disks=[disk])
    call("disk.remove_storage", name="bulk", kind="dir")


def networks(call):
    def confirmed(method, **params):
        task = call(method, waits=False, **params).get("task")
        until(lambda: (call.root.call("network.list")["trial"] or {}).get("in_force"), "the change is in force")
        call("network.confirm", task=task, idle=False)

    def lease():
        return json.loads(call.root.call("backup.settings")["documents"].get("vnet/address/lan/10.9.0.2", "{}"))

    call.lab.sh("ip link add spare type veth peer name other && printf 'auto spare\\niface spare inet manual\\n' "
                ">>/etc/network/interfaces")
    bridge = {"network": "vmbr7", "options": ["bridge-ports=none"]}
    call("network.plan", act="add", **bridge)
    confirmed("network.add", **bridge)
    confirmed("network.set", network="vmbr7", options=["mtu=1400"])
    confirmed("network.bridge", network="spare", name="vmbr8")
    confirmed("network.remove", network="vmbr7")
    call.lab.sh("printf 'iface vmbr9 inet manual\\n  bridge-ports none\\n' >>/etc/network/interfaces")
    call("network.restore_plan")
    confirmed("network.restore")
    call.lab.sh("rm -f /etc/resolv.conf")
    call("network.setup_plan", dns="127.0.0.1")
    confirmed("network.setup", dns="127.0.0.1")
    call("network.test")
    call("network.ports_up")

    for zone in ("a", "b"):
        call("zone.add", zone=zone)
    call("zone.allow", zone="a", other="b")
    call("zone.deny", zone="a", other="b")
    call("zone.remove", zone="b")
    call("vnet.add", vnet="lan", subnet="10.9.0.0/24", nat=True)
    call("vnet.set", vnet="lan", comment="c")
    call("vnet.apply")
    call("vnet.sync")
    call("vnet.assign", guest="ct/100", nics={})
    call("guest.nic_add", **BOX, bridge="lan")
    call("vnet.forward", vnet="lan", port=8080, to="box:80")
    call("vnet.unforward", vnet="lan", port=8080)
    call("guest.nic_set", **BOX, nic="net0", mtu=1400)
    call("guest.nic_remove", **BOX, nic="net0")
    until(lambda: "guest" not in lease(), "the agent frees the address")
    call("vnet.remove", vnet="lan")
    until(lambda: not lease(), "and forgets it")


def firewall(call):
    own = {"target": "web"}
    call("firewall.prepare")
    call("firewall.trace", source="192.0.2.1", dest="192.0.2.2")
    call("firewall.add", **own, rule="IN ACCEPT -p tcp -dport 80")
    call("firewall.set", **own, pos=0, enabled=False)
    call("firewall.remove", **own, pos=0)
    call("firewall.option", **own, options=["policy_in=ACCEPT"])
    call("firewall.enable", **own)
    call("firewall.disable", **own)
    call("firewall.import", **own, text="[RULES]\nIN ACCEPT -p tcp -dport 22\n")
    call("firewall.alias_add", **own, name="office", address="192.0.2.0/24")
    call("firewall.alias_remove", **own, name="office")
    call("firewall.ipset_add", **own, name="friends", addresses=["192.0.2.1"])
    call("firewall.ipset_remove", **own, name="friends")
    call("firewall.group_add", name="servers")
    call("firewall.group_remove", name="servers")
    for method in ("firewall.revert", "firewall.confirm"):
        call("firewall.enable", target="cluster")
        call.root = call.lab.rpc()  # only a new connection can confirm
        call(method, idle=False)
    call("firewall.disable", target="cluster")
    call.read("firewall.check", **{"from": "192.0.2.1", "to": "node1", "service": "tcp/22"})


def storages(call):
    call.lab.run("mkdir", "/srv/local/more")
    call("storage.scan", kind="dir", path="/srv/local/more")
    call("storage.add", storage="more", kind="dir", path="/srv/local/more")
    call("storage.settings", storage="more")
    call("storage.lock", name="lock", token="t")
    call("storage.unlock", name="lock", token="t")
    call("backup.audited", storage="local", began=0)
    call("volume.assign", volume="local:images/none.raw")
    volume = call("volume.create", storage="local", name="spare", size=MIB, format="qcow2")["volume"]
    call("volume.resize", volume=volume, size=2 * MIB)
    for verb in ("snapshot", "rollback", "snapshot_delete"):
        call(f"volume.{verb}", volume=volume, snapshot="one")
    copy = call("volume.copy", volume=volume, storage="more", name="copy")["volume"]
    call("volume.delete", volume=copy, confirm=copy)
    call("storage.remove", storage="more", confirm="more")
    call("image.probe", url=f"{URL}/a.iso")
    call("image.get", image="a.iso", url=f"{URL}/a.iso", unchecked=True)
    call("volume.publish", volume="local:template/iso/a.iso")
    call("image.put", image="b.raw", storage="local", size=MIB)  # a pool's admin may upload other kinds
    call("stream.relay", relay="a" * 32)
    call("guest.disk_attach", **WEB, volume=volume)


def changes(call):
    root = call.root
    spec = root.call("guest.spec", **WEB)["spec"]
    spec.pop("unknown", None)
    call("guest.change", **WEB, spec={**spec, "args": "-no-reboot"}, needs="admin")
    call("guest.change", **WEB, spec={**spec, "args": "-no-reboot", "tags": ["t"]})
    call("guest.set_plan", **WEB, tags=["planned"])
    call("change.effects", needs="admin", method="guest.nic_add", params={**WEB, "bridge": "none"})
    call("guest.define", **WEB, text=root.call("guest.definition", **WEB)["text"].replace("-no-reboot", "-no-shutdown"))
    call("guest.configure", **WEB, cores=2)
    call("guest.autostart", **WEB, enable=False)
    call("guest.eject", **WEB)
    call("guest.insert", **WEB, iso=ISO)
    call("guest.drive_add", **WEB)
    call("guest.disk_add", **WEB, size=MIB)
    disk = [one["name"] for one in root.call("guest.spec", **WEB)["spec"]["disks"] if not one.get("cdrom")][-1]
    call("guest.disk_set", **WEB, disk=disk, cache="none")
    call("guest.tune", **WEB, plan=True)
    call("guest.enroll_keys", **WEB)
    call("guest.disk_backup", **WEB, disk=disk, state="off")
    call("guest.disk_replicate", **WEB, disk=disk, state="on")
    call("guest.disk_resize", **WEB, disk=disk, size=16 * MIB)
    call("guest.disk_move", **WEB, disk=disk, storage="common")
    call("guest.disk_detach", **WEB, disk=disk)
    patch = {"before": {"cores": 1}, "after": {"cores": 2}}
    call("undo.guest", **WEB, change=patch)
    call.lab.run("qemu-img", "create", "-qf", "qcow2", f"{IMAGES}/import/blank.qcow2", "1M")
    call("guest.disk_import", **WEB, image="blank")
    call("guest.device_add", **BOX, source="/srv/shared", target="/m")
    device = root.call("guest.devices", **BOX)["devices"][0]["device"]
    call("guest.device_set", **BOX, device=device, readonly=True)
    call("guest.device_remove", **BOX, device=device)
    call("guest.removal", **WEB)
    call("guest.snapshot", **WEB, name="one")
    call("guest.snapshot_set", **WEB, snapshot="one", description="d")
    call.read("guest.rollback_plan", **WEB, snapshot="one")
    call.read("guest.spec", **WEB, snapshot="one")
    call("guest.rollback", **WEB, snapshot="one")
    call("snapshot.protect", **WEB, snapshot="one", off=True)
    call("guest.snapshot_delete", **WEB, snapshot="one")
    call("snapshot.rotate", **WEB, job="s", keep_last=1, max_used=100)
    call("snapshot.drop", **WEB)
    call("snapshot.job_add", name="s", when="yearly", keep_last=1)
    call("snapshot.job_set", name="s", enabled=False)
    call("snapshot.job_remove", name="s")
    call("task.sequence", **sequence("guest.set", **BOX, tags=["u"]))

    call("guest.create", type="vm", name="new", disk=MIB, memory=64 * MIB, bridge="vmbr0")
    call("guest.clone", guest="new", name="twin")
    call("guest.clone_plan", guest="new", name="far")
    call("guest.clone_to", guest="new", name="far", target="node2")
    call("export.guest", guest="twin", file="local:twin.ova")
    call("guest.rename", guest="twin", name="other")
    call("guest.template", guest="other")
    call("guest.delete", guest="other", confirm="other")
    source = {"source": f"{IMAGES}/import/twin.ova"}
    call("import.list", **source)
    plan = call("import.plan", **source, name="imported", bridge="none")
    call("import.guest", **plan["guests"][0]["params"])


def await_key(root):
    """The agent seals a new key for the other nodes in the background, which changes its document."""
    nodes = len(root.call("cluster.nodes")["nodes"])
    until(lambda: any(path.startswith("encryption/key/") and text.count('"box"') == nodes
                      for path, text in root.call("backup.settings")["documents"].items()), "every node has the key")


def backups(call):
    local = {"storage": "local"}
    saved = {"backup": call("backup.run", guest="new", **local)["backup"]}
    # The boot test waits for a login prompt.
    call.lab.sh("""cd $(sed -n 's/^lxc.rootfs.path = dir://p' /var/lib/lxc/box/config) && printf %s "$1" >prompt &&
                chmod 755 prompt && echo tty1::once:/prompt >etc/inittab""",
                "#!/bin/sh\nprintf 'box login: '; sleep 999\n")
    call("backup.all", guests=["box"], **local)
    tree = {"backup": call.root.task("backup.run", **BOX, **local)["result"]["backup"]}
    call("backup.files", **tree)
    call("backup.get", **tree, path="/etc/passwd")
    call("backup.read", **tree, path="/etc/passwd")
    call("guest.files", **BOX)
    call("guest.read", **BOX, path="/etc/passwd")
    kept = call("backup.restore_file", **BOX, **tree, path="/etc/passwd")["kept"]
    call("undo.file", **BOX, path="/etc/passwd", kept=kept)
    call("backup.test", **tree, test_timeout=120)
    call("backup.config", **saved)
    call("backup.set", **saved, notes="n")
    call("backup.verify", **local)
    call("backup.export", **saved, to="local")
    call("backup.restore_plan", **saved)
    call("backup.restore", **saved, name="restored")
    call.root.task("guest.delete", guest="new", confirm="new", all_disks=True)
    call("backup.restore_all", **local)
    call("backup.settings")
    call("backup.restore_settings", **local, preview=True)
    route = {"from": "local", "to": "common"}
    call("backup.copy", **route)
    call("backup.copy_add", name="c", when="yearly", **route)
    call("backup.copy_set", name="c", enabled=False)
    call("backup.job_add", name="j", when="yearly", **local)
    call("backup.job_set", name="j", enabled=False)
    call("backup.prune", last=1, **local)
    call("backup.delete", **saved, **local)
    call("backup.clean", **local)
    call("backup.key_create", name="key")
    await_key(call.root)
    key = call("backup.key_export", name="key")["file"]
    call("backup.key_remove", name="key", confirm="key")
    call("backup.key_import", name="key", key=key)
    await_key(call.root)
    call("backup.encrypt", storage="common", key="key")


def sites(call):
    """The other site never answers."""
    far = {"site": "far"}
    call("cluster.site_add", **far, storage="common", every="24h", **{"as": "near"})
    call("cluster.site_set", **far, tags=["none"])
    call.read("cluster.site_show", **far)
    for method in ("cluster.site_sync", "site.state", "site.exchange"):
        call(method, **far)
    for method in ("site.backups", "site.fit"):
        call(method, **far, guests={})
    call("cluster.site_recover", **far, plan=True)
    call("backup.all", **far, storage="local", needs="admin")
    call("cluster.site_remove", **far)


def cluster(call):
    root = call.root
    for name, storage in (("copied", "fast"), ("guarded", "common")):
        root.task("guest.create", type="ct", name=name, template="busybox", bridge="none", storage=storage,
                  unprivileged=False)
    replica = {"guest": "copied", "node": "node2"}
    call("replica.add", **replica, every=3600)
    call("replica.run", **replica)
    call("cluster.shutdown", plan=True)
    call("cluster.test", plan=True)
    call("replica.set", **replica, every=7200)
    call("replica.remove", **replica)
    guarded = {"guest": "guarded"}
    call("ha.add", **guarded)
    call("ha.set", **guarded, priority=1)
    call("ha.start", number=int(root.guest("guarded")["id"][3:]))
    call("ha.freeze")
    call("ha.thaw")
    call("ha.leave", how="stay")
    call("ha.remove", **guarded)
    call("rule.add", name="r", kind="together", guests=["guarded", "copied"])
    call("rule.set", name="r", comment="c")
    call("rule.move", name="r", node="node2", with_disks=True, plan=True)
    call("rule.mend", plan=True)
    call("rule.remove", name="r")
    call("cluster.balance", plan=True)
    call("node.drain", plan=True, skip=True)
    call("node.undrain", plan=True)
    boot = call.lab.run("cat", "/proc/sys/kernel/random/boot_id")
    call.lab.run("tee", "/var/lib/gantry/return.json", input=json.dumps({"boot": boot, "baseline": {}}))
    call("node.return")
    call.read("guest.place", guests=["ct/100"], **{"from": "node1"})
    call("guest.plan", **guarded, node="node2")
    call("guest.migrate", **guarded, node="node2")


def running(call):
    call.boot_vm()
    call("guest.start", **BOX)
    call("guest.reconnect", **BOX)
    for method in ("guest.console", "guest.shell"):
        call(method, **BOX, rows=24, columns=80)
    for method in ("guest.exec", "guest.attach"):
        call(method, **BOX, command=["true"])
    call("guest.reboot", **BOX)
    call("guest.shutdown", **BOX, then="stop", timeout=1)
    call.await_agent()
    call("guest.agent", **LIVE, command="fsfreeze-thaw")
    call.read("guest.agent_info", **LIVE, command="get-osinfo")
    call("backup.thaw", of="live")
    call("guest.sendkey", **LIVE, keys=["KEY_A"])
    call.root.task("guest.stop", **LIVE)
    call.root.task("guest.start", **WEB, paused=True)
    call.root.task("guest.configure", **WEB, cores=1)
    for verb in "revert resume display screenshot nmi reset pause save discard start stop".split():
        call(f"guest.{verb}", **WEB)


def own_things(call):
    """What every role may do, but only to its own tokens, watches and streams."""
    call.called |= set("token.add token.set token.remove watch.open watch.close stream.resize stream.wait".split())
    call.root.task("guest.start", **BOX)
    stream = call.root.call("guest.shell", **BOX, rows=24, columns=80)["stream"]
    before = call.root.call("token.list")
    for name, _, rpc in call.callers:
        with lib.proves(f"{name} manages its own token and watch, and no others"):
            rpc.call("watch.close", watch=rpc.call("watch.open", kinds=["node"])["watch"])
            rpc.call("token.add", name="mine")
            rpc.call("token.set", name="mine", days=1)
            assert rpc.refusal("token.set", name="mine", role="admin").code == "not-allowed"
            rpc.call("token.remove", name="mine")
            for method, params in (("add", {"name": "more", "role": "admin"}), ("set", {"name": "admin", "days": 1}),
                                   ("remove", {"name": "admin"})):
                assert rpc.refusal(f"token.{method}", user="root", **params).code == "not-allowed", method
            assert rpc.refusal("stream.resize", stream=stream, rows=1, columns=1), "it resizes root's shell"
            assert rpc.refusal("stream.wait", stream=stream), "it waits for root's shell"
    claim = call.lab.rpc(hello=False).refusal("hello", major=1, minor=0, stream=stream, token=call.tokens[1][1])
    check("root's operator token cannot claim root's shell", claim and claim.code == "not-found", claim)
    same("the tokens are unchanged", before, call.root.call("token.list"))
    shell = session(call.lab, stream=stream)
    call.root.call("stream.resize", stream=stream, rows=30, columns=90)
    shell.close()
    call.root.call("stream.wait", stream=stream)


def reads(call):
    """All other methods for viewers. One that requires a parameter without a value here fails."""
    values = {"guest": ["web", "box"], "storage": ["local"], "span": ["hour"], "label": ["type:id"],
              "task": [call.root.call("task.list", limit=1)["tasks"][0]["id"]]}
    call.called.add("node.services")
    check("node.services tells every caller that the lab has no systemd",
          all("systemd does not run" in rpc.refusal("node.services").message for _, _, rpc in call.callers))
    call.called.add("ceph.report")
    check("ceph.report tells every caller that it has no Ceph",
          all("There is no Ceph" in rpc.refusal("ceph.report").message for _, _, rpc in call.callers))
    for name, method in call.methods.items():
        if method["role"] == "viewer" and name not in call.called:
            calls = [{}]
            for required in (one["name"] for one in method["parameters"] if one["required"]):
                calls = [{**params, required: value} for params in calls for value in values.get(required, [None])]
            for params in calls:
                call.read(name, **params)


def others(call):
    listed = " ".join(NOT_FOR_ROOT.values()).split()
    for_peers = [name for name, method in call.methods.items() if method["role"] == "peer"]
    same("every method is called, or listed with the reason", set(),
         set(call.methods) ^ {*call.called, *listed, *for_peers})
    before = call.state()
    for name in listed + for_peers:
        method = call.methods[name]
        params = {one["name"]: "x" for one in method["parameters"] if one["required"]}
        same(f"{name} is refused below {method['role']}", [], call.unrefused(name, params, method["role"]))
    same("the methods for other agents are refused to root", {"not-allowed"},
         {call.root.refusal(name).code for name in for_peers})
    same("none of that has changed anything", before, call.state())


def test(lab):
    call = Matrix(lab)
    for part in (settings, node, networks, firewall, storages, changes, backups, sites, cluster, running, own_things,
                 reads, others):
        part(call)
    check("the agent has survived", call.agent == lab.agent_pid())


lib.run(test, nodes=3, cluster=True)
