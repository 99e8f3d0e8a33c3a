#!/usr/bin/env python3
# first: it takes minutes
"""test_releases.py [RELEASE] - the data of a cluster as each release wrote it opens whole, and its programs still run.

tests/compat has the data and the answers. Agents drop old tasks, events and history, and make up for missed
schedules. So the stored times and those in the answers are moved to today, schedules to an hour that the test does not
reach, and the history is read by a probe.
"""
import json
import pathlib
import re
import subprocess
import sys
import tarfile
import time

import lib
import live_restore
from buckets import disk_sum
from lib import check, eventually, same
from releases import SETTING

COMPAT = pathlib.Path(lib.HERE).parent / "compat"
sys.path.insert(0, str(COMPAT))
from answers import CIRCUMSTANTIAL, NODES, REFILL_BUSYBOX, Exceptions, ask, fields, missing, must  # noqa: E402

FAR_HOUR = f"{(time.localtime().tm_hour + 12) % 24:02}:"
MOVE_TIMES = """
import json, re, sqlite3, sys
with sqlite3.connect("/var/lib/gantry/store.db") as db:
    for path, content in db.execute("SELECT path, content FROM document WHERE path LIKE 'schedule/%'").fetchall():
        schedule = json.loads(content)
        if "since" not in schedule:  # a node's last run
            continue
        schedule.update(since=schedule["since"] + int(sys.argv[1]), when=re.sub("..:", sys.argv[2], schedule["when"]))
        db.execute("UPDATE document SET content = ? WHERE path = ?", [json.dumps(schedule).encode(), path])
with sqlite3.connect("/var/lib/gantry/local.db") as db:
    for table, column in [("event", "time"), ("audit", "time"), ("task", "created"), ("task", "started"),
                          ("task", "ended")]:
        db.execute(f"UPDATE {table} SET {column} = {column} + ? WHERE {column} > 0", [int(sys.argv[1])])
"""


def renumbered(text, old, new):
    """Each lab has a pair of networks of its own."""
    return re.sub(rf"10\.77\.({old}|{old + 1})\.", lambda found: f"10.77.{int(found[1]) - old + new}.", text)


def moved(recorded, age):
    for line in ["event ls", "audit ls", "task ls"]:
        for row in recorded["same"][line]:
            row.update({key: row[key] + age for key in ["time", "created", "started", "ended"] if row.get(key)})
    for line in ["backup jobs", "snapshot jobs", "schedule ls"]:
        for row in recorded["same"].get(line, []):
            row["when"] = re.sub("..:", FAR_HOUR, row["when"])


def install(lab, release, networks, age):
    """The nodes lose power, and come back with the release's files."""
    for node in NODES:
        lab("fault", "off", node)
    with tarfile.open(release / "data.tar.xz") as data:
        def unpack(name, node):
            lab.run("tar", "-C", "/", "-x", "--numeric-owner", input=data.extractfile(f"./{name}.tar").read(),
                    text=False, node=node)
        unpack("shared", "node1")
        for node in NODES:
            lab.sh("find /var/lib/gantry -mindepth 1 -delete", node=node)
            unpack(node, node)
            lab.sh(REFILL_BUSYBOX, node=node)
            lab.run("/usr/bin/python3", "-c", MOVE_TIMES, age, FAR_HOUR, node=node)
            conf = lab.run("cat", "/etc/corosync/corosync.conf", node=node)
            lab.run("tee", "/etc/corosync/corosync.conf", input=renumbered(conf, *networks) + "\n", node=node)


def history(lab, name, recorded):
    file = lab.try_run("cat", "/var/lib/gantry/history", text=False).stdout
    read = subprocess.run([f"{lib.BUILD}/tests/compat/history-probe", "node1", str(recorded["time"])], input=file,
                          capture_output=True, check=False)
    points = read.stdout.decode().split()
    check(f"{name}: the history has its points", recorded["load"] and " ".join(recorded["load"]) in " ".join(points),
          f"{read.stderr}\n{recorded['load']}\n{points}")


def whole(lab):
    status = ask(lab, "cluster status")[1] or {}
    return status.get("quorate") and status.get("members") == 3 and ask(lab, "guest ls")[0] == 0


def compare(lab, name, recorded):
    exceptions = Exceptions("stored")
    for line, answer in recorded["same"].items():
        lacks = []

        def agrees():
            status, present, said = ask(lab, line)
            lacks[:] = [said] if status else missing(answer, present)
            lacks[:] = [lack for lack in lacks if not exceptions.accept(f"{name} {line}: {lack}")]
            return not lacks
        check(f"{name}: {line} answers all that it did", lib.poll(agrees, 60), "\n".join(lacks))
    same(f"{name}: each accepted difference is still one", [], exceptions.unused(name))


def run_step(lab, step):
    """What is other than it was, or None."""
    status, answer, said = ask(lab, step["command"])
    lacks = sorted(field for field in set(step["fields"]) - fields(answer) if not CIRCUMSTANTIAL.search(field)
                   and not Exceptions("field").accept(f"{step['command']}: {field}"))
    # There need be no alarm, and a refusal comes with or without a task.
    if status != step["status"] or (lacks and answer != [] and status == 0):
        return f"status {status}, lacks {lacks}\n{said[-1500:]}"
    return None


def run_program(lab, name, recorded):
    for step in recorded["program"]:
        wrong = run_step(lab, step)
        # Rates are there only after a second measurement.
        if wrong and {"ls", "show", "status"} & set(step["command"].split()):
            lib.poll(lambda: not run_step(lab, step), 60)
            wrong = run_step(lab, step)
        check(f"{name}: {step['command']} ends with {step['status']}, and has its fields", not wrong, wrong)


def commands_of_the_preview(lab, name):
    entries = ask(lab, "audit ls --limit 1000")[1]
    same(f"{name}: audit ls has a start on another node, once", ["node2"],
         [entry["node"] for entry in entries if entry["method"] == "guest.start" and "db" in str(entry["params"])])
    same(f"{name}: and each rename once, though all nodes keep it", 1,
         sum(entry["method"] == "guest.rename" for entry in entries))
    check(f"{name}: task ls has plans", any(task["method"] == "guest.plan" for task in ask(lab, "task ls")[1]))
    operator = lab.rpc(user="operator")
    same(f"{name}: guest.console takes 'what', of a stopped guest too, and gives a shell to admins only",
         ["state", "not-allowed"],
         [operator.refusal("guest.console", guest="box", what=what).code for what in ["console", "shell"]])


def data_of_container(lab, name):
    return lab.sh("cat $(sed -n 's/^lxc.rootfs.path *= *\\(dir:\\)\\?//p' /var/lib/lxc/$1/config)/srv/data", name)


def restored(lab, release, storage, vm, container):
    for guest in [vm, container]:
        backup = min(row["id"] for row in ask(lab, "backup ls")[1] if row["name"] == guest)
        lib.holds(f"{release}: the backup of {guest} has a configuration", f"name: {guest}\n",
                  lab.run("pvesm", "extractconfig", f"{storage}:backup/{backup}"))
        status, _, said = ask(lab, f"backup restore {backup} --storage {storage} --name {guest}2 --to local")
        check(f"{release}: the backup of {guest} is restored from {storage}", status == 0, said)
    same(f"{release}: with the container's files", "precious", data_of_container(lab, f"{container}2"))


def teams_and_images(lab, release, recorded):
    """What 0.3.0 was the first to store."""
    same(f"{release}: a tenant sees only the pool's guest", ["rented"],
         [guest["name"] for guest in ask(lab, "@ben guest ls")[1]])
    own = {task["id"] for task in recorded["same"]["task ls"] if task["owner"] == "ben"}
    check(f"{release}: and has the old tasks", own and own <= {task["id"] for task in ask(lab, "@ben task ls")[1]})
    lib.holds(f"{release}: a user's key is on another node", " recorded",
              lab.sh("cat ~ben/.ssh/authorized_keys", node="node2"))

    lib.becomes(f"{release}: a container from an OCI image runs its entry point", "kept\n",
                lambda: lab.try_gantry("guest", "exec", "app", "--", "/bin/busybox", "cat", "/srv/word").stdout)
    lab.gantry("guest", "disk-move", "imaged", "/", "common", "--format", "tree")
    same(f"{release}: a container's image file has its data", "precious", data_of_container(lab, "imaged"))

    lab.gantry("guest", "create", "vm", "heir", "--number", 150, "--disk", 0, "--node", "node1")
    lab.gantry("guest", "delete", "heir", "--confirm", "heir", "--all-disks", "--unused")
    lib.succeeds(f"{release}: a kept volume does not pass to a new guest with its number",
                 lab.try_run("test", "-s", "/var/lib/libvirt/images/images/vm-150-disk-0.qcow2"))


def unfinished_restore(lab, release, recorded):
    rpc = lab.rpc()
    lib.until(lambda: live_restore.copying_task(rpc, "halfway") or not live_restore.leftovers(lab),
              "the agent resumes the live restore")
    rpc.refusal(live_restore.RESUME, guest="halfway", bandwidth=0)  # unless it has ended
    lib.becomes(f"{release}: an unfinished live restore ends", [], lambda: live_restore.leftovers(lab))
    rpc.await_tasks()
    same(f"{release}: with the backup's data and the VM's writes", recorded["md5"], disk_sum(lab, rpc, "halfway")[:32])
    same(f"{release}: and releases its backup", False, live_restore.is_protected(rpc, recorded["backup"], "local"))


def snapshots_of(lab, guest):
    return {row["name"] for row in must(lab, f"guest snapshots {guest}")}


def applications_and_histories(lab, release, recorded):
    """What 0.4.0 was the first to store."""
    lib.becomes(f"{release}: an application has its volume, and starts as it did", 'a, "b" /srv 44\n' * 2,
                lambda: lab.try_gantry("guest", "exec", "service", "--", "/bin/busybox", "cat", "/srv/starts").stdout)

    before = {row["name"] for row in recorded["same"]["guest snapshots diary"]}
    must(lab, "snapshot job-run often")
    lib.until(lambda: snapshots_of(lab, "diary") - before, "the job takes a snapshot")
    lab.rpc().await_tasks()
    after = snapshots_of(lab, "diary")
    same(f"{release}: a snapshot job replaces its own old snapshot, and no other", (2, 2, {"mine"}),
         (len(before), len(after), before & after))

    undo = next(entry["undo"] for entry in must(lab, "guest history diary --kind change") if entry["node"] == "node2")
    lib.done(f"{release}: a change that another node recorded is undone", lab.rpc(), undo["method"], **undo["params"])
    same(f"{release}: to the old value", "32768 KiB", lab.dominfo("diary")["Max memory"])


def stored_job(lab, release):
    def words():
        return next(job["params"]["guests"] for job in ask(lab, "backup jobs")[1] if job["name"] == "nightly")
    lab.gantry("guest", "rename", "made", "remade")
    lib.becomes(f"{release}: a job follows a rename, in the form that it had", ["web", "remade"], words)
    lib.holds(f"{release}: so do backups", "made", [row["name"] for row in ask(lab, "backup ls remade")[1]])
    lab.gantry("guest", "unschedule", "remade", "--everywhere")
    lib.becomes(f"{release}: and the guest can be taken out", ["web"], words)


def open_release(lab, release):
    recorded = json.loads((release / "answers.json").read_text())
    lab("up", "--apart", len(NODES))
    networks, age = (recorded["network"], int(lab("addr", "node1").split(".")[2])), int(time.time()) - recorded["time"]
    moved(recorded, age)
    recorded["same"]["cluster nodes"] = json.loads(renumbered(json.dumps(recorded["same"]["cluster nodes"]), *networks))
    install(lab, release, networks, age)
    history(lab, release.name, recorded)
    for node in NODES:
        lab("fault", "on", node)
    lib.until(lambda: whole(lab), f"the cluster of {release.name} is whole")
    lib.becomes(f"{release.name}: compat keeps its behaviour", SETTING[release.name],
                lambda: ask(lab, "cluster settings")[1]["settings"]["compat"])
    compare(lab, release.name, recorded)
    task = max(recorded["same"]["task ls"], key=lambda row: row["log_size"])
    same(f"{release.name}: a task's log is whole", task["log_size"],
         len(lab.command("gantry", "-H", "node1", "task", "log", task["id"]).stdout.encode()))
    same(f"{release.name}: the nodes keep a copy of their store if they have changed its form",
         [release.name == "preview"] * 3,
         [lab.try_run("test", "-s", "/var/lib/gantry/store.db.v2", node=node).returncode == 0 for node in NODES])
    if "live_restore" in recorded:
        unfinished_restore(lab, release.name, recorded["live_restore"])
    run_program(lab, release.name, recorded)
    commands_of_the_preview(lab, release.name)
    if "snapshot jobs" in recorded["same"]:
        applications_and_histories(lab, release.name, recorded)
    if "user ls" in recorded["same"]:
        teams_and_images(lab, release.name, recorded)
    if "backup keys" in recorded["same"]:
        restored(lab, release.name, "vault", "mirrored", "inner")
    if "backup ls" in recorded["same"]:
        restored(lab, release.name, "common", "made", "tiny")
        stored_job(lab, release.name)
    else:
        lab("fault", "diskfull", "node2")
        ask(lab, "cluster settings --notes " + "x" * 60000)
        check("cluster status names another node whose store fails", eventually(
            lambda: "the store of node2 is failing" in ask(lab, "cluster status")[2]))
        lab.sh("mv /etc/rc.gantryd /etc/rc.gantryd.away", node="node3")
        lab.fault("kill", "gantryd", "node3")
        check("and one whose agent has not come back", eventually(
            lambda: "gantryd on node3 does not answer" in ask(lab, "cluster status")[2]))
    lab("down")


LATER = """
import json, sqlite3, sys
with sqlite3.connect("/var/lib/gantry/store.db") as db:
    for path, content in db.execute("SELECT path, content FROM document").fetchall():
        if content.startswith(b"{") and path in sys.argv[2:]:
            document = json.loads(content)
            if sys.argv[1] == "add":
                db.execute("UPDATE document SET content = ? WHERE path = ?",
                           [json.dumps({**document, "later": [1]}).encode(), path])
            elif document.get("later") == [1]:
                print(path)
"""
# A document, the command that makes it, and one that changes it.
DOCUMENTS = {
    "guest/100": ("guest create vm a --disk 0", "guest rename a b"),
    "guest/100/gantry": ("guest set 100 --tags one", "guest set 100 --tags two"),
    "cluster/settings": ("cluster settings --drain-parallel 2", "cluster settings --drain-parallel 3"),
    "role/user/rita": ("role set rita viewer", "role set rita operator"),
    "pool/shop": ("pool add shop", "pool add shop --comment other"),
    "storage/more": ("storage add more dir --path /srv/shared", "storage add more dir --path /srv/shared --shared"),
    "schedule/job": ("backup job-add job 02:30 --storage local", "backup job-set job --keep-last 3"),
    "notify/ops": ("notify add ops root", "notify add ops root --severity warning"),
}


def later_release(lab):
    """The other way in time: what this agent does with a later one's files."""
    lab("up", 1)
    for make, _ in DOCUMENTS.values():
        lab("gantry", "-H", "node1", *make.split())
    lab.agent_restart()  # the newest changes are only in the store's log until it closes
    lab("fault", "off", "node1")
    lab.run("/usr/bin/python3", "-c", LATER, "add", *DOCUMENTS)
    lab.run("tee", "-a", "/etc/gantry/gantryd.yaml", input="later: true\n")
    lab("fault", "on", "node1")
    lib.until(lambda: ask(lab, "guest show a")[0] == 0, "the agent answers")
    lib.holds("a key of a later gantryd.yaml is a warning", 'unknown key "later"', ask(lab, "alarm ls")[1])
    for _, change in DOCUMENTS.values():
        lab("gantry", "-H", "node1", *change.split())
    lib.until(lambda: [guest["name"] for guest in ask(lab, "cluster guests")[1]] == ["b"], "the store has the name")
    lab.agent_restart()
    same("a change keeps the members that a later release has added", sorted(DOCUMENTS),
         sorted(lab.run("/usr/bin/python3", "-c", LATER, "list", *DOCUMENTS).split()))


def test(lab):
    for answers in sorted(COMPAT.glob(f"{sys.argv[1] if sys.argv[1:] else '*'}/answers.json")):
        open_release(lab, answers.parent)
    later_release(lab)


lib.run(test, nodes=0)
