#!/usr/bin/env python3
"""test_command_line.py - the command line as docs/command-line.md tells it, on a cluster of two."""
import json
import re

import lib
from lib import check, holds, proves, same
from making import IMAGES, media
from terminal import GANTRY, Terminal

NODES = {"a": "node1", "b": "node2", "c": "node2"}


def typed(*words):
    """In a process group of its own, as a shell starts what a person types."""
    return Terminal(command=[lib.LAB_COMMAND, "ws", "setsid", "--ctty", "--wait", GANTRY, *words])


def test(lab):
    def run(line):
        return lab.command("ws", GANTRY, "-H", "node1", *line.split())

    def out(line):
        return lab("ws", GANTRY, "-H", "node1", *line.split())

    def mistake(line, status, ending):
        ended = run(line)
        check(f"{line}: one line, status {status}", (ended.returncode, ended.stderr.count("\n")) == (status, 1) and
              ended.stderr.strip().endswith(ending), ended)

    def running():
        return [name for name, node in NODES.items() if lab.lxc_state(name, node=node) == "RUNNING"]

    def names(line):
        return sorted(row["name"] for row in json.loads(out(line + " --json")))

    media(lab)
    lab.sh(f"mkdir -p {IMAGES}/template/cache && gzip -1 <$1/rootfs.tar >{IMAGES}/template/cache/busybox.tar.gz",
           lab("image").split()[-1], node="node2")
    same("creating prints the id, on any node", ["ct/100", "ct/101", "ct/102"],
         [out(f"ct create {name} --template busybox --bridge none --node {node}") for name, node in NODES.items()])
    same("a VM's too", "vm/103", out("vm add web --disk 0 --memory 64 --bios SeaBIOS --mac 52-54-00-12-34-56"))
    holds("which has the MAC address", "52:54:00:12:34:56", lab.virsh("dumpxml", "web"))
    same("a disk's", "sda", out("vm disk-add web 1G"))
    same("a pool's", "shop", out("pool create shop --comment old"))
    same("vm and ct list their own", [["web"], ["a", "b", "c"]], [names("vm list"), names("ct ls")])

    out("guest set a b tags+=prod")
    out("guest set b c pool=shop")
    same("ls by tag, pool and node", [["a", "b"], ["b", "c"], ["a", "web"]],
         [names("guest ls --tag prod"), names("guest ls --pool shop"), names("guest ls --node node1")])
    mistake("guest start a wbe", 5, "Did you mean web?")
    mistake("guest start wbe", 5, "node1. Did you mean web?")
    mistake("vm start a", 5, "Did you mean ct/100, with the noun guest?")
    mistake("guest start tag:none", 5, "no guest has tag:none")
    mistake("guest rm tag:prod", 2, "not for a tag or a pool")
    mistake("guest strat a", 2, "Did you mean guest start?")
    mistake("node show nod2", 5, "Did you mean node2?")
    same("these have started nothing", [], running())
    tasks = json.loads(out("guest start 100 B --json"))
    same("several guests start, on two nodes", (["a", "b"], ["done", "done"]), (running(), [t["state"] for t in tasks]))
    ended = run("guest start --pool shop")
    same("a pool's running guest is no failure", (0, "b is running already\n", ["a", "b", "c"]),
         (ended.returncode, ended.stderr, running()))
    out("guest stop tag:prod")
    same("a script is not asked", ["c"], running())
    ended = run("guest start c a")
    check("one failure stops no other guest", ended.returncode == 1 and ended.stderr.startswith("gantry: c: ") and
          running() == ["a", "c"], ended)

    with proves("on a terminal, what loses data asks, and Enter says no"):
        with typed("-H", "node1", "guest", "stop", "a", "pool:shop") as terminal:
            terminal.shows(r"guest stop a, c: data .* is lost", r"Go on\? \[y/N\]")
            terminal.type("Enter")
            assert terminal.ends() == 1 and running() == ["a", "c"]
    with proves("y goes on"), typed("-H", "node1", "guest", "stop", "a") as terminal:
        terminal.shows("Go on")
        terminal.type("y", "Enter")
        assert terminal.ends() == 0 and running() == ["c"]
    out("guest start a")
    for what, script in (("in a pipeline", "{} | cat"), ("in a script", "{}; true"), ("under su -c", "setsid -w {}")):
        words = [lib.LAB_COMMAND, "ws", "sh", "-c", script.format(f"{GANTRY} -H node1 guest stop a")]
        with proves(f"a command {what} asks too"), Terminal(command=words) as terminal:
            terminal.shows("Go on")
            terminal.type("Enter")
            terminal.shows("nothing was changed")
            assert running() == ["a", "c"]
    out("guest stop a")
    first, second = out("backup run a"), lib.until(lambda: run("backup add a").stdout.strip(), "a second backup")
    same("a backup is shown by the id that it printed", first, json.loads(out(f"backup show {first} --json"))["id"])
    prune = ["backup", "prune", "--last", "1", "--node", "node1"]
    with proves("pruning shows what goes, and asks"), typed("-H", "node1", *prune) as terminal:
        terminal.shows(f"{first} +a +no", "Go on")
        assert len(names("backup ls a")) == 2, "something is gone already"
        terminal.type("y", "Enter")
        assert terminal.ends() == 0, terminal.screen()
        assert [row["id"] for row in json.loads(out("backup ls --json"))] == [second]
    for line in ("prune --last 1", "prune --last 1 --format vzdump", "verify --node node2", "clean --node node2"):
        lib.succeeds(f"{line}: it is no failure that node2 has no backups yet", run(f"backup {line} --storage local"))
    lab.sh(f"mv {IMAGES}/backup {IMAGES}/.away")
    for line, word in (("prune --last 1", "node1: storage local had backups"), ("verify --node node1", "had backups")):
        ended = run(f"backup {line} --storage local")
        check(f"{line}: but that node1 has lost its own", ended.returncode != 0 and word in ended.stderr, ended)
    lab.sh(f"mv {IMAGES}/.away {IMAGES}/backup")
    with proves("-y does not ask"), typed("-H", "node1", "backup", "rm", second, "-y") as terminal:
        assert terminal.ends() == 0 and names("backup ls") == []

    out("pool set shop --comment new")
    holds("set changes, and show shows", "comment new", " ".join(out("pool show shop").split()))
    mistake("pool set shpo --comment x", 5, "Did you mean shop?")
    same("a storage's id", "two", out("storage create two dir --path /srv/two --content backup --nodes node1"))
    lib.succeeds("a storage that one node has is pruned there", run("backup prune --last 1 --storage two"))
    same("one that none has is not", 5, run("backup prune --last 1 --storage three").returncode)
    out("storage set two content=backup,ISO")
    same("storage set keeps what it is not given",
         {"kind": "dir", "path": "/srv/two", "content": ["backup", "iso"], "nodes": ["node1"]},
         lab.rpc().call("storage.settings", storage="two"))
    volume = lab.run("gantry", "image", "put", f"{IMAGES}/template/iso/tiny.iso", "two")
    same("an upload prints its volume", volume, json.loads(out(f"volume show {volume} --json"))["volume"])
    check("images on storages are listed with their option",
          re.search("two:tiny.iso +vm create --iso", out("image stored")))
    out("image rm two:tiny.iso --confirm two:tiny.iso")
    same("and removed by that name", 5, run(f"volume show {volume}").returncode)
    spare = out("volume create local vm-900-disk-0 1G")
    out(f"volume set {spare} size=2G")
    same("volume set grows it", 2 << 30, json.loads(out(f"volume show {spare} --json"))["size"])
    holds("no unused volumes are not no volumes", "node2 has no unused volumes", run("volume ls --unused").stderr)
    out("token add robot --role admin --days 1")
    out("token set robot role=viewer days=0")
    same("token set changes role and expiry", [("viewer", None)],
         [(token["role"], token["expires"]) for token in json.loads(out("token ls --json"))])
    holds("a role for nobody warns", "Warning: node1 has no user nobdy", run("role set nobdy viewer").stderr)
    holds("so does one who can't come in", "adduser outsider gantry", run("role set outsider viewer").stderr)
    same("and no other", "", run("role set operator operator").stderr)
    wider = run("role set operator admin --pool shop").stderr
    holds("a role on a pool names the wider one in the node's file", "by /etc/gantry/gantryd.yaml on node1", wider)
    holds("and in the cluster", "stays operator of all guests, by a role", wider)
    out("role rm operator --pool shop")
    jobs = lab.sh("gantry backup job-add nightly 02:30 --guests web >/dev/null && gantry backup jobs")
    check("a new job has its next time at once", re.search(r"\d{4}-\d\d-\d\d 02:30:00", jobs), jobs)
    out("backup job-rm nightly")
    saved = out("backup run web --storage local")
    copy = out(f"backup restore {saved}")
    mistake(f"backup restore {saved}", 1, "give another with --name, or replace a guest with --over")
    out(f"guest rm {copy} --confirm web-restored")
    for line in ("node show", "storage show local", f"backup show {saved}", "task ls", "event ls", "audit ls"):
        text = out(line)
        check(f"{line} has no epoch time and no method's name",
              not re.search(r"(?<![\w.-])1[789]\d{8}(?![\w.-])|\b(guest|backup|volume|token)\.[a-z_]+ ", text), text)
    holds("the audit log has titles and parameters", "Change token robot", out("audit ls"))
    with proves("the outcome is told"), typed("-H", "node1", "vm", "set", "web", "memory=128M", "-y") as terminal:
        terminal.shows("web has 128 MiB of memory")
        assert terminal.ends() == 0
    out("notify add ops ops@example.org --severity warning")
    out("notify set ops root@example.org")
    holds("notify set keeps the severity", "severity  warning", out("notify show ops"))
    holds("a link of another node", "node2", out("link show vmbr0 --node node2"))
    # Completion offers nothing when the agent takes more than a second and a half.
    lib.becomes("the shell completes tags, and one type", [["tag:prod"], ["vm/103", "web"]],
                lambda: [lab.run("gantry", "__complete", *words).split()
                         for words in (["guest", "stop", "tag:"], ["vm", "restart", ""])])

    # No node can log in to another from here on.
    lab.sh("mkdir -p /tmp/no-ssh && echo 'ProxyCommand false' >/tmp/no-ssh/config")
    local = ["gantry", "-F", "/tmp/no-ssh/config"]
    lib.fails("node1 has no SSH to node2", lab.try_run(*local, "-H", "node2", "whoami"), status=4)
    same("yet it shows node2", "node2", json.loads(lab.run(*local, "--json", "node", "show", "node2"))["id"])
    same("and runs a program in a guest there", "c", lab.run(*local, "guest", "exec", "c", "--", "hostname"))
    out("guest migrate pool:shop a node2 --with-disks --yes")
    same("a pool's guests that are there already stay, the other migrates", ["a", "b", "c"],
         names("guest ls --node node2"))
    plan = json.loads(out("node drain node2 --with-disks --order small-first --plan --json"))
    same("a drain takes an order", ["a", "b", "c"], sorted(guest["name"] for guest in plan))
    lab.ct("spare")
    lib.until(lambda: "spare" in names("guest ls"), "the container is listed")
    holds("deleting a container says that its files stay", "only its definition was deleted",
          run("guest rm spare --confirm spare").stderr)


lib.run(test, nodes=2, cluster=True)
