#!/usr/bin/env python3
"""test_dangers_storages.py - plain commands on storages and disks that would leak, strand a guest, or end in part."""
import json

import lib
import making
from backup_servers import SECRETS, Server
from dangers import Row, run_table

MIB = 1 << 20
# Nothing listens at this port of the lab's node.
BUCKET = "s3 --access-key key --secret secret --unchecked --url {}://127.0.0.1:9/bucket"
HOOK = "https://127.0.0.1:9/hook/hidden-word"
# Leaves a storage as the releases that asked nobody have stored it.
FORGET_CONSENT = """import json, sqlite3, sys
with sqlite3.connect("/var/lib/gantry/store.db") as store:
    document = json.loads(store.execute("SELECT content FROM document WHERE path = ?", sys.argv[1:]).fetchone()[0])
    del document["accepted"]
    store.execute("UPDATE document SET content = ? WHERE path = ?", (json.dumps(document).encode(), sys.argv[1]))"""


def has_storage(name):
    return lambda lab: name in lab.rpc().call("storage.list")["definitions"]


def problems(lab):
    return sorted(row["id"] for row in lab.rpc().call("alarm.list")["alarms"]
                  if row["id"].startswith(("backup-unencrypted/", "plain-http/")))


def disk(lab, guest, node="node1"):
    return lab.rpc(node).call("guest.disks", guest=guest)["disks"][0]["where"]


def create_vm(lab, name, storage):
    lab.gantry("vm", "create", name, "--disk", "16M", "--storage", storage, "--bridge", "none", "--memory", "64")


def create_ct(name, storage):
    return f"ct create {name} --template busybox --storage {storage} --bridge none --unprivileged"


def off_site(lab):
    def saved_settings(storage):
        lab.gantry("backup", "run", "web", "--storage", storage)
        lab.gantry("notify", "rm", "ops")
        lab.gantry("backup", "restore-settings", "--storage", storage)
        return "ops" in lab.gantry("notify", "ls")

    run_table(lab, [
        Row("a bucket without a key", f"storage add open {BUCKET.format('https')}", 1, has_storage("open"), False,
            says="--encrypt", accept="unencrypted", then=True),
        Row("its plan", f"storage add later {BUCKET.format('https')} --plan", 1, has_storage("later"), False,
            says="--accept unencrypted"),
        Row("a bucket without TLS", f"storage add near {BUCKET.format('http')} --encrypt", 1, has_storage("near"),
            False, accept="plain-http", then=True),
        Row("a change of such a bucket", "storage set near --timeout 5 --unchecked", 0, problems, []),
    ])

    lab.run("python3", "-c", FORGET_CONSENT, "storage/near")
    rpc = lab.agent_restart()
    lib.until(lambda: rpc.call("cluster.status").get("quorate"), "the node is back")
    lib.becomes("one from before the upgrade is a problem", ["plain-http/near"], lambda: problems(lab))
    lab.gantry("storage", "set", "near", "--accept", "plain-http", "--unchecked")
    lib.becomes("until the user accepts it", [], lambda: problems(lab))

    for name in ("open", "near"):
        lab.gantry("storage", "rm", name, "--confirm", name)

    server = Server(lab, lab("addr", "node1"))
    lab.run("pvesm", "add", "pbs", "theirs", "--server", server.address, "--datastore", "store", "--username",
            "node@pbs!all", "--password", SECRETS["node@pbs!all"], "--fingerprint", server.fingerprint)
    lib.becomes("Proxmox's tool goes on, with a problem", ["backup-unencrypted/theirs"], lambda: problems(lab))

    create_vm(lab, "web", "local")
    lab.gantry("notify", "add", "ops", HOOK)
    lib.same("a local backup has the webhook", True, saved_settings("local"))
    lib.same("an unencrypted one on the server does not", False, saved_settings("theirs"))
    lab.gantry("storage", "set", "theirs", "--accept", "unencrypted")
    lib.becomes("the user's word ends the problem", [], lambda: problems(lab))


def stranded(lab):
    def unmount(lab):
        create_vm(lab, "v2", "stick")
        lab.run("umount", "-l", "/srv/stick")

    lab.run("mount", "-m", "-t", "tmpfs", "-o", "mode=755", "none", "/srv/stick")
    for name, path in (("bulk", "/srv/local/bulk"), ("stick", "/srv/stick")):
        lab.gantry("storage", "add", name, "dir", "--path", path, "--nodes", "node1")
    create_vm(lab, "v1", "bulk")

    run_table(lab, [
        Row("the plan to remove a storage in use", "storage rm bulk --plan", 1, has_storage("bulk"), True,
            says="bulk: v1"),
        Row("a storage in use leaves its node", "storage set bulk --nodes node2", 1,
            lambda lab: lab.rpc().call("storage.settings", storage="bulk")["nodes"], ["node1"],
            says="--accept stranded-guests"),
        Row("it is removed", "storage rm bulk --confirm bulk", 1, has_storage("bulk"), True, says="bulk: v1",
            accept="stranded-guests", then=False),
        Row("a disk to delete is on an unmounted storage", "guest delete v2 --all-disks --confirm v2", 1,
            lambda lab: lab.domstate("v2"), None, says="could not be deleted", given=unmount),
    ])
    lab.gantry("storage", "rm", "stick", "--confirm", "stick")


def closed_directory(lab):
    def close(lab):
        lab.run("chmod", "700", "/srv/local/anna")

    def media(lab):
        return "anna" in lab.virsh("dumpxml", "inner")

    mend = "chmod o+x /srv/local/anna"
    lab.sh("mkdir -m 700 /srv/local/anna && mkdir /srv/local/anna/files && truncate -s 1M /srv/local/anna/files/a.iso")
    create_vm(lab, "inner", "local")
    lab.gantry("guest", "drive-add", "inner")
    home = disk(lab, "inner")
    lab.gantry(*create_ct("box", "local").split())
    add = "storage add anna dir --path /srv/local/anna/vms --nodes node1"

    run_table(lab, [
        Row("a storage below a closed directory", add, 1, has_storage("anna"), False, says=mend),
        Row("once that is open", add, 0, has_storage("anna"), True, given=lambda lab: lab.sh(mend)),
        Row("a move to it when it is closed again", "guest disk-move inner sda anna", 1,
            lambda lab: disk(lab, "inner"), home, says=mend, given=close),
        Row("a container there", create_ct("lost", "anna"), 1, lambda lab: lab.rpc().guest("lost"), None, says=mend),
        Row("a CD there", "guest insert inner /srv/local/anna/files/a.iso", 1, media, False, says=mend),
        Row("a bound directory there", "guest device-add box /srv/local/anna/files --target /m", 1,
            lambda lab: "anna" in lab.run("cat", "/var/lib/lxc/box/config"), False, says=mend),
    ])

    lab.sh(mend)
    lab.gantry("guest", "disk-move", "inner", "sda", "anna")
    close(lab)
    run_table(lab, [Row("a start", "guest start inner", 1, lambda lab: lab.domstate("inner"), "shut off", says=mend)])
    lab.sh(mend)


def snapshot_sizes(lab):
    def content(guest, node="node1"):
        """The disk's size, and whether each half of 32 MiB has its own pattern."""
        def look(lab):
            path = disk(lab, guest, node)
            size = json.loads(lab.run("qemu-img", "info", "-U", "--output=json", path, node=node))["virtual-size"]
            return size // MIB, [lab.try_run("qemu-io", "-r", "-c", f"read -P {half} {half * 16 - 1}M 1M", path,
                                             node=node).returncode == 0 for half in (1, 2)]
        return look

    def write(half):
        lab.run("qemu-io", "-c", f"write -P {half} {half * 16 - 1}M 1M", disk(lab, "grown"))

    small, large = (16, [True, False]), (32, [True, True])
    lab.gantry("storage", "add", "second", "dir", "--path", "/srv/local/second")
    create_vm(lab, "grown", "local")
    write(1)
    lab.gantry("guest", "snapshot", "grown", "one")
    lab.gantry("guest", "disk-resize", "grown", "sda", "32M")
    write(2)
    lab.gantry("guest", "snapshot", "grown", "two")

    run_table(lab, [
        Row("a clone of the smaller snapshot", "guest clone grown c1 --snapshot one", 0, content("c1"), small),
        Row("a rollback to it", "guest rollback grown one", 0, content("grown"), small),
        Row("a clone of the larger one", "guest clone grown c2 --snapshot two", 0, content("c2"), large),
        Row("a live migration with both", "guest migrate grown node2 --with-disks --storage second --yes", 0,
            lambda lab: lab.domstate("grown", "node2"), "running",
            given=lambda lab: lab.gantry("guest", "start", "grown")),
        Row("the disk after it", "guest stop grown", 0, content("grown", "node2"), small, node="node2"),
        Row("its larger snapshot", "guest rollback grown two", 0, content("grown", "node2"), large, node="node2"),
        Row("its smaller snapshot", "guest rollback grown one", 0, content("grown", "node2"), small, node="node2"),
    ])


def odd_paths(lab):
    def read(path):
        return lambda lab: lab.try_run("lxc-attach", "-n", "odd", "--", "cat", path).stdout

    source = "/srv/local/Disk #2/a,b"
    lab.sh('mkdir -p "$1" && echo film >"$1/title"', source)
    lab.gantry("storage", "add", "colon", "dir", "--path", "/srv/local/a:b", "--nodes", "node1")
    lab.gantry(*create_ct("odd", "colon").split())
    lab.gantry("guest", "device-add", "odd", source, "--target", "/m")
    number = lab.rpc().guest("odd")["id"].partition("/")[2]
    lib.holds("pct shows a source with a comma", f'mp0: "{source}",mp=/m', lab.run("pct", "config", number))

    run_table(lab, [
        Row("a container with :, # and , in its paths", "guest start odd", 0, read("/m/title"), "film\n"),
        Row("its deletion", "guest delete odd --all-disks --confirm odd", 0,
            lambda lab: lab.run("ls", "-A", "/srv/local/a:b/rootdir"), "",
            given=lambda lab: lab.gantry("guest", "stop", "odd")),
    ])


lib.run_cases([off_site, stranded, closed_directory, snapshot_sizes, odd_paths], nodes=2, cluster=True,
              prepare=making.media)
