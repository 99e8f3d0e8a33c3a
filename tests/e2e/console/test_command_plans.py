#!/usr/bin/env python3
"""test_command_plans.py - --plan prints what its older spellings do, and changes nothing. What the command line advises
and reports is true, and is said once."""
import json

import lib
from lib import check, holds, proves, same, until
from making import media
from proxmox import SWITCH
from terminal import Terminal

PLAN = "This is the plan: nothing was changed."


def run(lab, line):
    return lab.command("gantry", "-H", "node1", *line.split())


def out(lab, line):
    return lab("gantry", "-H", "node1", *line.split())


def prepare(lab):
    out(lab, "cluster create lab")
    out(lab, "cluster join node2 --yes")
    media(lab)


def container(lab, name, options="--bridge none"):
    out(lab, f"ct create {name} --template busybox {options}")


def alike(lab, *lines):
    """Returns what the first line printed."""
    for form in (" --json", ""):
        ended = [run(lab, line + form) for line in lines]
        results = [(one.returncode, one.stdout, one.stderr) for one in ended]
        same(f"{lines[0]}{form} succeeds as its other spellings do", [(0, *results[0][1:])] * len(lines), results)
    return ended[0].stdout


def previews(lab):
    container(lab, "saved")
    first = out(lab, "backup run saved")
    out(lab, "backup key-create spare")
    out(lab, "pool add lost")
    backup = until(lambda: run(lab, "backup run saved").stdout.strip(), "a backup in a later second")
    out(lab, "pool rm lost")

    def state():
        return [out(lab, f"{line} --json") for line in ("backup keys", "pool ls")], \
            [row["id"] for row in json.loads(out(lab, "backup ls --json"))]

    def spellings(line):
        return alike(lab, *(f"{line} {option}" for option in ("--plan", "--preview", "--dry-run")))

    before = state()
    holds("prune lists the backup", first, spellings("backup prune --last 1 --node node1 --yes"))
    holds("key-remove names the key", "spare", spellings("backup key-remove spare --yes"))
    holds("restore-settings names the pool", "lost",
          spellings(f"backup restore-settings --storage local --backup {backup}"))
    adopted = [run(lab, f"backup adopt 5f0c9a2e7b31d648 --storage local {option}")
               for option in ("--plan", "--preview")]
    same("adopt answers alike", *[(one.returncode, one.stdout, one.stderr) for one in adopted])
    same("nothing has changed", before, state())


def deletion(lab):
    container(lab, "doomed")
    holds("a pipe gets the fields", "\nfiles\n", out(lab, "guest removal doomed --all-disks"))
    files = json.loads(out(lab, "guest removal doomed --all-disks --json"))["files"]
    same("the plan has the same files", files,
         json.loads(out(lab, "guest rm doomed --all-disks --plan --json"))["files"])
    for line in ("guest rm doomed --all-disks --confirm doomed --plan", "ct rm doomed --all-disks --dry-run"):
        holds(f"{line} says what is lost", f"Lost: {files[0]['path']}", out(lab, line))
    with proves("a terminal gets sentences"), \
            Terminal("-H", "node1", "guest", "removal", "doomed", "--all-disks", size=(160, 24)) as terminal:
        terminal.shows("goes: /", PLAN)
        assert terminal.ends() == 0 and "BYTES" not in terminal.screen(), terminal.screen()
    lib.succeeds("the guest is still there", run(lab, "guest show doomed"))

    out(lab, "guest snapshot doomed early")
    with proves("a rollback's plan asks nothing"), \
            Terminal(command=[lib.LAB_COMMAND, "run", "node1", "bash", "--norc", "-i"], size=(160, 24)) as terminal:
        terminal.go(["gantry guest rollback doomed early --plan", "Enter"], "Roll.*back", PLAN)
    number = json.loads(out(lab, "guest show doomed --json"))["id"].removeprefix("ct/")
    out(lab, f"backup job-add numbered yearly --guests {number}")
    with proves("--purge is planned as the job's end"), \
            Terminal("-H", "node1", "guest", "rm", "doomed", "--purge", "--plan", size=(160, 24)) as terminal:
        terminal.shows("ends: .*numbered", PLAN)
    out(lab, "backup job-rm numbered")

    out(lab, "guest start doomed")
    planned, refused = run(lab, "guest rm doomed --plan"), run(lab, "guest rm doomed --confirm doomed")
    same("the plan to delete a running guest fails as the deletion does", [(1, "it is running")] * 2,
         [(one.returncode, one.stderr.split(": ")[-1].strip()) for one in (planned, refused)])
    out(lab, "guest stop doomed")


def jobs(lab):
    lib.fails("a job's plan refuses a bad time", run(lab, "backup job-add late 25:99 --plan"), 2)
    holds("a new job says that its storage is not shared", "storage local, which is not shared",
          run(lab, "backup job-add late yearly").stderr)
    out(lab, "backup job-rm late")


def distant_backup(lab):
    media(lab, "node2")
    container(lab, "far", "--bridge none --node node2")
    backup = out(lab, "backup run far")
    listed = run(lab, "backup ls")
    same("no advice stands above another node's backups", (True, False),
         (backup in listed.stdout, "storage add" in listed.stderr))
    holds("files are listed from the node that has the backup", "passwd", out(lab, f"backup files {backup} /etc"))
    holds("and fetched", "root:", out(lab, f"backup get {backup} /etc/passwd"))
    lib.fails("a file that it lacks is not found", run(lab, f"backup get {backup} /etc/absent"), 5)
    holds("a restore's plan names that node", "add --node node2",
          run(lab, f"backup restore {backup} --name near --plan").stderr)
    refused = run(lab, f"backup restore {backup} --name near")
    lib.fails("a restore does not go to another node unasked", refused, 5)
    holds("but names it", "add --node node2", refused.stderr)
    out(lab, f"backup restore {backup} --name near --node node2")
    same("and that advice restores the guest", ["node2"],
         [row["node"] for row in lab.rpc().call("cluster.guests")["guests"] if row["name"] == "near"])


def help_and_completion(lab):
    same("a command without a verb completes its options", ["--plan"],
         lab.run("gantry", "__complete", "undo", "--pl").split())
    with proves("help fits a narrow terminal"), Terminal("help", "pool", size=(50, 60)) as terminal:
        terminal.shows("usage")
        assert terminal.ends() == 0
        lines = terminal.tmux("capture-pane", "-pJ", "-t", "a").splitlines()
        assert max(len(line.rstrip()) for line in lines) <= 50, lines


def questions(lab):
    def state():
        files = "cksum /etc/network/interfaces /etc/corosync/corosync.conf /etc/corosync/authkey; ls /sys/class/net"
        tasks = json.loads(out(lab, "task ls --json"))
        return lab.sh(files), [task["id"] for task in tasks if task["method"].startswith(("network.", "cluster."))]

    before = state()
    for line in ("network add vmbr7 bridge-ports=none", "cluster rename other", "cluster rekey",
                 "cluster link add node1=10.99.0.1 node2=10.99.0.2"):
        asked, planned = run(lab, line), run(lab, f"{line} --plan")
        same(f"{line}: the plan is what precedes the question", (1, 0, f"{asked.stdout}{PLAN}\n"),
             (asked.returncode, planned.returncode, planned.stdout))
        holds("--yes does not carry it out", PLAN, out(lab, f"{line} --plan --yes"))
    holds("a network's plan is data too", "vmbr7",
          json.loads(out(lab, "network add vmbr7 bridge-ports=none --plan --json"))["difference"])
    same("the others say that nothing has changed", {"changed": False},
         json.loads(out(lab, "cluster rekey --plan --json")))
    same("so does one that has nothing to ask", PLAN, out(lab, "cluster device remove node2 --plan"))
    same("nothing has changed", before, state())


def firewall_files(lab):
    lab.sh("printf '[RULES]\\nIN SSH(ACCEPT)\\n' >/tmp/cluster.fw")
    before = out(lab, "firewall export")
    same("the plan names the target", f"cluster would get the rules of /tmp/cluster.fw\n{PLAN}",
         lab.run("gantry", "firewall", "import", "/tmp/cluster.fw", "--plan", "--yes"))
    lab.sh("echo 'IN NONSENSE' >>/tmp/cluster.fw")
    lib.fails("it refuses a bad file", lab.try_run("gantry", "firewall", "import", "/tmp/cluster.fw", "--plan"), 2)
    same("the rules are as before", before, out(lab, "firewall export"))


def local_disks(lab):
    container(lab, "fixed")
    out(lab, "rule add there require fixed --nodes node2")
    lib.becomes("rule mend names the option that would move the guest", True,
                lambda: "--with-disks" in run(lab, "rule mend --plan").stdout)
    lib.becomes("and with it the guest can move", 0, lambda: run(lab, "rule mend --plan --with-disks").returncode)
    out(lab, "rule rm there")


def joining(lab):
    lab.sh(SWITCH)
    lab.agent_restart()
    until(lambda: json.loads(run(lab, "cluster status --json").stdout or "{}").get("quorate"), "the cluster is back")
    lab.rpc().call("api.enable")

    holds("a join has a plan", PLAN, out(lab, "cluster join node3 --plan --yes"))
    same("which adds no node", 2, len(json.loads(out(lab, "cluster nodes --json"))))
    holds("a new node without the API is pointed out", "node3 does not: run 'gantry api enable'",
          run(lab, "cluster join node3 --yes").stderr)


def token_users(lab):
    holds("a role for nobody names the token as a way", "gantry token add NAME --user robot",
          run(lab, "role set robot admin").stderr)
    out(lab, "token add provider --user robot --role admin")
    ended = run(lab, "role set robot admin")
    same("a user with a token needs no account", (0, ""), (ended.returncode, ended.stderr))


def without_pct(lab):
    def inside(*words, **options):
        return lab.run("gantry", "guest", "exec", "zoned", "--", *words, **options)

    container(lab, "zoned", "--bridge none --timezone Europe/Berlin")
    out(lab, "guest device-add zoned /dev/zero --target /dev/more --gid 44")
    out(lab, "guest device-add zoned /dev/zero --target /dev/own --gid 0")
    lib.fails("a directory has no gid", run(lab, "guest device-add zoned /srv --gid 44"))
    out(lab, "guest start zoned")
    holds("a new container has its time zone", "Europe/Berlin", inside("readlink", "/etc/localtime"))
    same("and its device's group", "44", inside("stat", "-c", "%g", "/dev/more"))
    same("also the group 0", "0 660", inside("stat", "-c", "%g %a", "/dev/own"))

    out(lab, "guest set zoned timezone=Asia/Tokyo")
    holds("the zone can be changed", "Asia/Tokyo", inside("readlink", "/etc/localtime"))
    lib.fails("but not to one that does not exist", run(lab, "guest set zoned timezone=Mars/Olympus"), 1)

    lab.sh("head -c 3000000 /dev/urandom >/tmp/sent && "
           "gantry guest exec zoned -- sh -c 'cat >/root/file' </tmp/sent && "
           "gantry guest exec zoned -- cat /root/file >/tmp/fetched")
    lib.succeeds("a file goes in and comes out", lab.try_run("cmp", "/tmp/sent", "/tmp/fetched"))


def outcomes(lab):
    def screen(*words):
        with Terminal("-H", "node1", *words, size=(160, 24)) as terminal:
            assert terminal.ends() == 0, terminal.screen()
            return terminal.screen()

    container(lab, "told")
    said = screen("backup", "run", "told")
    check("a backup reports its success once", said.count("backed up") == 1, said)
    said = screen("backup", "restore", json.loads(out(lab, "backup ls told --json"))[0]["id"], "--name", "again")
    check("so does a restore", said.count("restored") == 1, said)


def narrow_tables(lab):
    container(lab, "listed")
    out(lab, "backup run listed")
    for columns in (80, 90, 100):
        with Terminal("-H", "node1", "backup", "ls", "listed", size=(columns, 24)) as terminal:
            terminal.ends()
            heading, row = (next(line for line in terminal.screen().split("\n") if word in line)
                            for word in ("BACKUP", "listed"))
            same(f"at {columns} columns, cells stand under their headings",
                 [heading.index("NAME"), heading.index("STATE")], [row.index("listed"), row.index("good")])


def near_misses(lab):
    ended, usual = lab.try_run("gantry", "problems"), lab.try_run("gantry", "node7")
    holds("a noun is suggested", "Did you mean problem ls?", ended.stderr)
    holds("but not for a node's name", "the console needs a terminal", usual.stderr)
    same("the status is the same", usual.returncode, ended.returncode)


lib.run_cases([previews, deletion, questions, firewall_files, local_disks, token_users, without_pct, outcomes,
               narrow_tables, near_misses, jobs, distant_backup, help_and_completion, joining],
              nodes=3, prepare=prepare)
