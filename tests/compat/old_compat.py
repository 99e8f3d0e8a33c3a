"""old_compat.py - the setting `compat` of 0.3.0 to 0.5.0 goes, and the schedules keep what it made them do."""
import json

import lib
from answers import ask, must
from lib import becomes, same, until

# Replaces documents in the store of a stopped agent.
PLANT = """
import json, sqlite3, sys
with sqlite3.connect("/var/lib/gantry/store.db") as db:
    for path, document in json.loads(sys.argv[1]).items():
        content = json.dumps(document).encode()
        if not db.execute("UPDATE document SET content = ? WHERE path = ?", [content, path]).rowcount:
            db.execute("INSERT INTO document (path, revision, content) VALUES (?, 1, ?)", [path, content])
"""
LIST = """
import sqlite3
for path, in sqlite3.connect("/var/lib/gantry/store.db").execute("SELECT path FROM document"):
    print(path)
"""
# Replaces the documents of the settings in the backup in a folder.
REWRITE = """
import hashlib, json, os, struct, subprocess, sys, zlib
PLAIN = bytes([66, 171, 56, 7, 190, 131, 112, 161])
def write(name, value):
    data = json.dumps(value).encode()
    blob = PLAIN + struct.pack("<I", zlib.crc32(data)) + data
    open(name, "wb").write(blob)
    return {"size": len(blob), "csum": hashlib.sha256(blob).hexdigest()}
os.chdir(sys.argv[1])
blob = open("index.json.blob", "rb").read()
manifest = json.loads(blob[12:] if blob[:8] == PLAIN else subprocess.check_output(["zstd", "-d"], input=blob[12:]))
texts = {path: json.dumps(document) for path, document in json.loads(sys.argv[2]).items()}
entry, = [file for file in manifest["files"] if file["filename"] == "cluster.json.blob"]
entry.update(write("cluster.json.blob", {"documents": texts, "files": {}}))
write("index.json.blob", manifest)
"""
BACKUP = "vm/100/2026-01-01T00:00:00Z"
SCHEDULES = {
    "back": ("guest.rollback", {"guest": "a", "snapshot": "s"}),
    "chosen": ("guest.rollback", {"guest": "a", "snapshot": "s", "old_settings": False}),
    "over": ("backup.restore", {"backup": BACKUP, "over": "a"}),
    "copy": ("backup.restore", {"backup": BACKUP, "later": 1}),
    "twin": ("backup.restore", {"backup": BACKUP, "same_macs": True}),
}
AS_0_1 = {"copy": {"unique": True}}
AS_0_2 = {"back": {"old_settings": True}, "over": {"old_settings": True}}
SET_TO_0_2 = {"compat": "0.2", "compat_includes_0_2": True, "compat_includes_0_3": "0.2"}
# Where a release left the value, and what each schedule gains by it.
SOURCES = [
    ("a node that comes straight from 0.1.0", {"nodes/node1": {"agent": "0.1.0"}}, AS_0_1 | AS_0_2),
    ("a node that comes straight from 0.2.0", {"nodes/node1": {"agent": "0.2.0"}}, AS_0_2),
    ("0.1.0 upgraded to 0.3.0", {"cluster/upgraded": {"from": "0.1.0"}}, AS_0_1),
    ("0.2.0 upgraded to 0.5.0", {"cluster/compat": {"mode": "0.2", "skipped_0_4": True}}, AS_0_2),
    ("compat none", {"cluster/compat": {"mode": "0.1"}, "cluster/upgraded": {"from": "0.1.0"},
                     "cluster/settings": {"compat": "none", "compat_includes_0_2": True}}, {}),
]


def schedule_documents(prefix):
    return {f"schedule/{prefix}{name}": {"when": "05:30", "method": method, "params": params, "off": True}
            for name, (method, params) in SCHEDULES.items()}


def parameters(lab, prefix):
    return {row["name"].removeprefix(prefix): row["params"] for row in ask(lab, "schedule ls")[1] or []
            if row["name"].startswith(prefix)}


def expected(gains):
    return {name: params | gains.get(name, {}) for name, (_, params) in SCHEDULES.items()}


def remains(lab):
    """The members of the setting that cluster/settings has."""
    text = lab.rpc().call("backup.settings")["documents"].get("cluster/settings", "{}")
    return [key for key in json.loads(text) if key.startswith("compat")]


def check_with_old_node(lab):
    """The data of 0.5.0, while its last node has not been upgraded."""
    becomes("0.5.0: a scheduled rollback is migrated before all nodes are upgraded", True,
            lambda: parameters(lab, "undo").get("", {}).get("old_settings"))
    until(lambda: sum(node["agent"] == "0.5.0" for node in must(lab, "cluster nodes")) == 1, "two nodes are upgraded")
    lib.holds("0.5.0: the last node keeps its setting compat", "compat", remains(lab))


def start_with(lab, documents):
    lab.agent_restart()  # the newest changes are only in the store's log until it closes
    lab("fault", "off", "node1")
    lab.run("/usr/bin/python3", "-c", PLANT, json.dumps(documents))
    lab("fault", "on", "node1")
    lab.agent_session()


def check_restored_settings(lab):
    must(lab, "guest create vm a --disk 1M --bridge none")
    must(lab, "cluster settings --notes mine")
    must(lab, "backup run a --storage local")
    folder = lab.sh("dirname $(find /var/lib/libvirt/images -name cluster.json.blob)").strip()
    lab.run("/usr/bin/python3", "-c", REWRITE, folder,
            json.dumps({"cluster/settings": SET_TO_0_2, **schedule_documents("saved-")}))

    must(lab, "backup restore-settings --storage local")
    same("restore-settings migrates schedules by the backup's compat", expected(AS_0_2), parameters(lab, "saved-"))
    same("but not the cluster's own", expected({}), parameters(lab, "own-"))
    same("and does not bring the setting back", [], remains(lab))


def check(lab):
    lab("up", 1)
    for what, documents, gains in SOURCES:
        start_with(lab, documents | schedule_documents("own-"))
        until(lambda: not remains(lab) and must(lab, "cluster nodes")[0]["agent"] not in ("0.1.0", "0.2.0"),
              "the node renews its record")
        becomes(f"{what}: the schedules keep what they do", expected(gains), lambda: parameters(lab, "own-"))

    lab.agent_restart()
    same("no source of the setting is left", set(),
         {"cluster/compat", "cluster/upgraded"} & set(lab.run("/usr/bin/python3", "-c", LIST).split()))
    check_restored_settings(lab)
