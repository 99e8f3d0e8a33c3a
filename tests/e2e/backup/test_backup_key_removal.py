#!/usr/bin/env python3
"""test_backup_key_removal.py - a key that backups need goes only by its name, and survives a purge."""
import lib
from buckets import make_vm, result_of
from lib import becomes, done, fails, holds, proves, refused, same, until
from terminal import GANTRY, Terminal

UNCONFIRMED = lib.Reason("not-confirmed")
KEPT = "/etc/gantry/backup-keys"


def prepare(lab):
    make_vm(lab, lab.rpc(), "web")


def use_key(rpc, name, storage="local"):
    """Returns a backup that needs a new key."""
    rpc.call("backup.key_create", name=name)
    rpc.call("backup.encrypt", storage=storage, key=name)
    backup = result_of(rpc.task("backup.run", guest="web", storage=storage))["backup"]
    refused("a preview refuses what the removal would", "busy", storage, rpc, "backup.key_remove", name=name,
            preview=True)
    rpc.call("backup.encrypt", storage=storage, key="none")
    return backup


def keys(rpc):
    return [key["name"] for key in rpc.call("backup.keys")["keys"]]


def in_a_script(lab):
    rpc = lab.rpc()
    backup = use_key(rpc, "first")
    for options, status, left in ((["--preview"], 0, True), (["--plan"], 0, True), ([], 2, True), (["--yes"], 2, True),
                                  (["--confirm", "first"], 0, False)):
        ended = lab.try_gantry("backup", "key-remove", "first", *options)
        same(f"{options} names the backup", (status, True, left),
             (ended.returncode, backup in ended.stdout + ended.stderr, "first" in keys(rpc)))
    refused("a missing key is refused", "not-found", "first", rpc, "backup.key_remove", name="first")


def on_a_terminal(lab):
    rpc = lab.rpc()
    backup = use_key(rpc, "second")
    command = [lib.LAB_COMMAND, "ws", "setsid", "--ctty", "--wait", GANTRY, "-H", "node1"]
    for answer, status, left in (("y", 2, True), ("second", 0, False)):
        with Terminal(command=[*command, "backup", "key-remove", "second"], size=(200, 24)) as terminal:
            terminal.shows(backup, "Type the key's name")
            terminal.type(answer, "Enter")
            same(f"the warning comes before the answer {answer}", (status, left),
                 (terminal.ends(), "second" in keys(rpc)))


def in_the_console(lab):
    rpc = lab.rpc()
    backup = use_key(rpc, "third")
    with Terminal("node1") as console, proves("the confirmation has the warning"):
        console.shows("1/1 node")
        console.go("b", "^╭─ Backup jobs ")
        console.go(["BTab"] * 3, r"\[Keys\]", "third")
        console.go("D", backup, "Type third")
        same("the key is still there", ["third"], keys(rpc))
        console.type("third", "Enter")
        becomes("until its name is typed", [], lambda: keys(rpc))


def out_of_sight(lab):
    rpc = lab.rpc()
    rpc.call("storage.add", storage="usb", kind="dir", path="/srv/local/usb", content=["backup"])
    backup = use_key(rpc, "fourth", "usb")
    lab.run("mv", "/srv/local/usb/backup", "/srv/local/away")
    refused("a storage that cannot be read may need it", "params", UNCONFIRMED, rpc, "backup.key_remove", name="fourth")

    lab.run("mv", "/srv/local/away", "/srv/local/usb/backup")
    until(lambda: not rpc.refusal("storage.remove", storage="usb", confirm="usb"), "the storage is removed")
    refused("so may one that was removed", "params", UNCONFIRMED, rpc, "backup.key_remove", name="fourth")

    rpc.call("storage.add", storage="usb", kind="dir", path="/srv/local/usb", content=["backup"])
    rpc.call("backup.delete", backup=backup, storage="usb")
    same("a key that nothing needs goes without its name", {}, rpc.call("backup.key_remove", name="fourth"))


def purge(lab):
    """The package's script, while init cannot start the agent. The state is a mount point, which rm only empties."""
    rpc = lab.rpc()
    rpc.call("backup.key_create", name="dropped")
    backup = use_key(rpc, "fifth")
    rpc.call("backup.key_remove", name="dropped")
    becomes("the agent has a file for each key", ["fifth"],
            lambda: lab.sh("ls /var/lib/gantry/backup-keys | cut -d- -f1").split())

    rpc.await_tasks()
    lab.sh("cp $1 $1.good; echo 'no: such: thing' >$1", "/etc/gantry/gantryd.yaml")
    lab.fault("kill", "gantryd")
    until(lambda: not lab.agent_pid(), "the agent is off")
    said = lab.try_run("sh", "/opt/gantry/src/debian/gantry-agent.postrm", "purge").stderr
    holds("a purge says where the keys remain", KEPT, said)
    same("and deletes the rest", "", lab.run("ls", "-A", "/var/lib/gantry"))

    lab.sh("mv $1.good $1", "/etc/gantry/gantryd.yaml")
    rpc = lab.agent_session()
    until(lambda: not rpc.refusal("backup.keys"), "the new agent has its store")
    same("a new installation has no keys", [], keys(rpc))
    lab.sh("gantry backup key-import fifth $1/fifth-*.key", KEPT)
    done("what remains opens the backup", rpc, "backup.restore", backup=backup, storage="local", name="again")

    lab.run("mv", "/etc/gantry/secret.key", "/etc/gantry/secret.old")
    fails("but not for another machine",
          lab.try_run("sh", "-c", f"gantry backup key-import other {KEPT}/fifth-*.key"), 2)


lib.run_cases([in_a_script, on_a_terminal, in_the_console, out_of_sight, purge], prepare=prepare)
