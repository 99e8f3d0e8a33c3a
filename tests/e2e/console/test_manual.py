#!/usr/bin/env python3
# long: it runs over a hundred commands in a cluster of three, one after another
"""test_manual.py - the commands in docs/*.md work.

Each indented line that calls gantry, qm, pct or pvesh is run in a shell, page by page and in the page's order, and must
succeed. A page begins with no guests, and with what SCENES gives it. Commands inside sentences and tables, and the
lines in NOT_RUN, must be accepted by the command line's parser."""
import json
import pathlib
import re
import shlex
import time

import lib
from lib import check, same
from making import IMAGES
from terminal import GANTRY

DOCS = pathlib.Path(lib.HERE, "../../docs")
HOME = "/srv/local/home"
NODES = ("node1", "node2", "node3")
# After all other pages, in this order: the first makes the cluster that the others need.
CLUSTER_PAGES = ("clusters", "command-line", "migration", "updates", "placement", "replication", "high-availability")

TESTED_ELSEWHERE = ("drills", "rented-server", "sites")  # test_drills.py, test_network_rented.py, test_sites*.py
NOT_RUN = {
    r"storage add \w+ (btrfs|zfs|lvmthin|nfs|rbd|cifs|iscsi|lvm|pbs) ": "needs that file system or server",
    r" --lock-days |key-export vault ": "needs an S3 server: test_backup_s3.py",
    r"key-export offsite ": "needs a backup server",
    r"guest set web --unset sshkeys": "needs a guest agent: test_dangers_guests.py",
    r"storage (scan iscsi|show san)|san:lun-": "needs a SAN",
    r"storage (scan lvm|set big )|disk-move web sda big ": "needs a volume group",
    r"gantry ceph init ": "needs Ceph's daemons: test_ceph.py",
    r"gantry notify |--ping ": "needs a mail server or the internet",
    r"cluster device add ": "needs a fourth machine, and a cluster of two",
    r"gantry disk replace ": "needs the installer's mirror: vmlab/installer.py",
    r"gantry install ": "needs bare machines",
    r"gantry installer ": "needs an image: test_installer_image.py, and vmlab/installer.py",
    r"gantry node (upgrade|reboot|shutdown) |--refresh": "needs package sources, or takes a node away",
    r"docker://REGISTRY|guest logs db|-- psql ": "needs a registry",
    r"backup restore .* --live": "holds its VM after the command has ended: test_backup_live.py",
    r"guest update-all ": "needs Debian guests: test_patch_debian.py",
    r"guest display ": "waits for a VNC viewer",
    r"gantry import root@pve1": "needs a Proxmox VE host",
}
CALL = re.compile(r"(^|\| |\$\()(gantry|qm|pct|pvesh) ")
# How a command ends without an agent, a terminal and its input files, once the parser has accepted it.
PARSED = re.compile(r"no socket /nowhere|needs? a terminal|: --confirm NAME|arguments, not with -H|"
                    r"has a gantry-agent_VERSION|cannot read (node2\.yaml|new\.pub)|works only on this machine")
NO_COMMANDS = ("gantry [-H NODE] NOUN VERB [ARGUMENTS]", "gantry --plain",
               "gantry root@node1", "gantry clone")  # these two are nodes

# What the reader has or answers in the place of the example's words: page, pattern, replacement.
OURS = [
    ("getting-started", r"bridge eth0", "bridge eth1 --yes"),
    ("networks", r"-H node1 network bridge eth0", "-H node2 network bridge eth1 --yes"),
    ("clusters", r"cluster (join|link|address) .*", r"\g<0> --yes"),
    ("clusters", r"10\.0\.0\.12", "$NET.12"),
    ("migration", r"migrate(?!.*--plan)", "migrate --yes"),
    ("updates", r"migrate db", "migrate --yes db"),
    ("guests", r"guest delete desk", r"\g<0> --confirm desk"),
    ("backup", r"((vm|ct)/\d+)/2026\S+", r"$(newest \1)"),
    ("files", r"(ct/\d+)/2026\S+", r"$(newest \1)"),
    ("troubleshooting", r"TASK", "$(gantry task ls --json | jq -r '.[0].id')"),
    (None, r"(\d)0G\b", r"\1G"),  # a node's disk has 16 GiB
    (None, r"\b0\d:[03]0\b", f"{(time.localtime().tm_hour + 12) % 24}:00"),  # so that no schedule fires meanwhile
]

SHELL = f"""set -e -o pipefail; export HOME={HOME}; cd
vm() {{ gantry vm create "$@" --image debian-13 --memory 64M; }}
ct() {{ gantry ct create "$@" --template debian-13-ct; }}
available() {{
    until [ "$(gantry storage ls | grep -cE "^$1 +node. +dir +available")" = 3 ]; do sleep 1; done
}}
store() {{ gantry storage add "$1" dir --path "/srv/local/$1"; }}
booted() {{ until lxc-attach -n "$1" -- test -e /run/ready; do sleep 0.2; done; }}
number() {{ gantry guest ls --json | jq -er --arg name "$1" '.[] | select(.name == $name) | .id[3:]'; }}
newest() {{ gantry backup ls --json | jq -r --arg guest "$1/" 'map(.id | select(startswith($guest))) | max'; }}
remove_guests() {{
    gantry guest ls --json | jq -r '.[] | "\\(.id) \\(.name)"' | while read -r id name; do
        gantry guest stop "$id" || true  # refused if it is stopped
        gantry guest rm "$id" --all-disks --unused --confirm "$name"
    done
}}
"""

# What a page takes for granted: commands that run before the first line that has these words.
SCENES = {
    "actions": {"--plan": "vm www1 --tags web; vm www2 --tags web"},
    "hardware": {"node devices": "mkdir -p /srv/local/media; vm web; ct files"},
    "import": {"import web.ova": "store tank; vm web; gantry export web web.ova; remove_guests",
               "gantry export": "rm web.ova"},
    "images": {"image put": f"rm -f {IMAGES}/template/iso/win11.iso"},
    "backup": {
        "storage add usb": "mkdir -p /mnt/usb /mnt/pve/nas/dump; vm web --number 100; "
                           "ct box --number 101; store nas",
        "backup test": "echo 'tty1::respawn:/bin/getty 38400 tty1' >$(gantry guest disks box --json | "
                       "jq -r '.[0].where')/etc/inittab; gantry backup run box",
        "storage add old": "gantry backup export $(newest vm/100) /mnt/pve/nas/dump; "
                           "mv /mnt/pve/nas/dump/{*,vzdump-qemu-100-2026_12_17-20_00_00}.vma.zst; remove_guests",
        "restore-settings": "remove_guests; gantry schedule rm nightly",
    },
    "backup-server": {"key-create": "store usb; store offsite; vm web; gantry backup run web --storage usb",
                      "storage rm offsite": "gantry backup ls --storage offsite --json >copies.json"},
    "command-line": {
        "guest start": "gantry pool add shop; ct tried --number 105; vm web; vm db; ct till; "
                       "gantry guest set web tags=web; gantry guest set 105 tags=test; gantry guest set till pool=shop",
        "guest shutdown": "booted tried",
    },
    "containers": {"guest set": "booted web"},
    "dangers": {"storage rm": "store bulk"},
    "guest-checks": {"guest set": "ct web"},
    "files": {"backup find": "ct box --number 101; gantry backup run box --storage local"},
    "firewall": {"firewall add": "vm web"},
    "guests": {
        "image ls": "store fast; echo '#cloud-config' >web.yaml; ip link show vmbr1 || ip link add vmbr1 type bridge",
        "guest fields": "number desk >desk.number; gantry guest stop desk",  # its firmware keeps an emulated CPU busy
        "--spec": f'test -z "$(find {IMAGES}/images -name "vm-$(cat desk.number)-disk-*")"',
    },
    "high-availability": {"ha add": "vm db --storage nas"},
    "migration": {"guest migrate": "available nas; available tank; vm web --storage nas; vm db --storage local"},
    "users": {"--guest web": "vm web; vm db",
              "volume publish": f"qemu-img create -f qcow2 {IMAGES}/import/base.qcow2 1M"},
    "nodes": {"autostart": "vm router; vm db; vm web"},
    "notifications": {"schedule add": "vm web"},
    "placement": {"rule add home": "for name in db app ns1 ns2; do vm $name --storage nas; done; "
                                   "gantry guest migrate ns2 node2 --yes"},
    "replication": {"replica add db node2": "vm db --storage local"},
    "snapshots": {"guest snapshot": "store fast; vm web --storage local --start"},
    "updates": {"node drain": "ct db --start; booted db"},
    "why": {"guest processes": "ct db --start; booted db"},
}

# What must be true at the end of a page.
OUTCOMES = {
    "getting-started": "virsh list --autostart --name | grep -x web; lxc-info -sHn box | grep RUNNING; "
                       f"ls {IMAGES}/backup/{{vm/$(number web),ct/$(number box)}}/*/index.json.blob",
    "backup": "virsh domstate web; lxc-info -n box; gantry schedule show nightly",
    "backup-server": "grep -c Scrypt main.key; jq -e '.[0].key' copies.json",
    "clusters": "grep 'ring0_addr: 10.9.0.3' /etc/corosync/corosync.conf",
    "containers": "lxc-info -iHn web | grep -x 192.0.2.6; "
                  "lxc-attach -n web -- readlink /etc/localtime | grep Berlin",
    "guests": "virsh domblklist web | grep 'sda.*/fast/'; virsh domstate app; ! virsh domstate desk",
    "import": "virsh domblklist web | grep /tank/",
    "migration": "gantry guest ls --node node2 | grep -w web; gantry guest ls --node node3 | grep -w db",
    "notifications": "for _ in $(seq 600); do gantry schedule ls --json | jq -e 'any(.last)' && exit; sleep 0.2; done; "
                     "false",
    "storage": "virsh domblklist web | grep /srv/bulk/",
}


def commands(text):
    """Of the indented blocks, without comments, continued lines joined."""
    joined = re.sub(r"(?:\\|(?<=\|))\n {4,}", " ", text)
    comment = re.compile(r"^((?:[^']|'[^']*')*?)\s+# .*")  # not within quotes
    lines = (comment.sub(r"\1", line).strip() for line in joined.splitlines() if line.startswith("    "))
    return [line for line in lines if CALL.search(line) and line not in NO_COMMANDS]


def mentions(text):
    prose = re.sub(r"^```.*?^```", "", text, flags=re.M | re.S)
    spans = (" ".join(span.split()) for span in re.findall(r"`([^`]+)`", prose))
    return [span for span in spans if span.startswith("gantry ") and span not in NO_COMMANDS]


def succeeds(what, ended):
    check(what, ended.returncode == 0, f"status {ended.returncode}\n{ended.stdout}{ended.stderr}")


class Reader:
    def __init__(self, lab):
        self.lab, self.used = lab, set()
        self.net = lab("addr", "node1").rpartition(".")[0]

    def shell(self, script, node="node1"):
        return self.lab.try_run("bash", "-c", f"{SHELL}NET={self.net}\n{script}", node=node, input="a password\n",
                                timeout=lib.TASK)

    def prepare(self, script, node="node1"):
        ended = self.shell(script, node)
        if ended.returncode:
            raise lib.Failed(f"{script}: {ended.stderr}")

    def refusal(self, line):
        """What the parser has against a line, or None. It gets a socket that is not there, so nothing is done."""
        line = re.sub(r"-H \S+ ", "", line[line.index("gantry "):])
        words = [word for word in shlex.split(line)[1:] if word != "help"]
        ended = self.lab.try_run("gantry", "help", *words[:2])
        if ended.returncode == 0 and len(words) > 2:
            ended = self.shell(line.replace("gantry", "gantry -H unix:/nowhere", 1))
            if PARSED.search(ended.stderr):
                return None
        return f"{line}: {ended.stderr}" if ended.returncode else None

    def run(self, page, line):
        for only, pattern, ours in OURS:
            if only in (None, page) and re.search(pattern, line):
                self.used.add(pattern)
                line = re.sub(pattern, ours, line)
        if line.startswith("gantry -H "):
            return self.lab.command("ws", "bash", "-c", line.replace("gantry", GANTRY, 1), timeout=lib.TASK)
        return self.shell(line)

    def follow(self, page):
        try:
            self.follow_lines(page)
        except lib.Failed as error:
            check(f"{page}: its scene is set", False, error)
        if page != CLUSTER_PAGES[-1]:  # high availability still looks after its guest
            self.clear(page)

    def follow_lines(self, page):
        text = (DOCS / f"{page}.md").read_text()
        scene = dict(SCENES.get(page, {}))
        for line in commands(text):
            for words in [words for words in scene if words in line]:
                self.prepare(scene.pop(words))
            pattern = next((pattern for pattern in NOT_RUN if re.search(pattern, line)), None)
            if pattern:
                self.used.add(pattern)
                same(f"{page}: {line} (only parsed: {NOT_RUN[pattern]})", None, self.refusal(line))
            else:
                succeeds(f"{page}: {line}", self.run(page, line))
        if scene:
            check(f"{page}: has the lines that SCENES names", False, list(scene))
        if page in OUTCOMES:
            succeeds(f"{page}: has had its effect", self.shell(OUTCOMES[page]))
        if mentions(text):
            refusals = filter(None, map(self.refusal, set(mentions(text))))
            same(f"{page}: the commands in its text exist", [], list(refusals))

    def rows(self, noun):
        return json.loads(self.lab.run("gantry", noun, "ls", "--json"))

    def idle(self):
        return all(task["state"] not in ("queued", "running") for task in self.rows("task"))

    def clear(self, page):
        lib.until(self.idle, "the tasks end")
        self.prepare("remove_guests")
        if page in CLUSTER_PAGES:  # they share their storages
            return
        for vnet in self.rows("vnet"):
            self.lab.run("gantry", "vnet", "rm", vnet["vnet"])
        for schedule in self.rows("schedule"):
            self.lab.run("gantry", "schedule", "rm", schedule["name"])
        for name in {storage["id"] for storage in self.rows("storage")} - {"local"}:
            self.lab.run("gantry", "storage", "rm", name, "--confirm", name)


def furnish(reader):
    """The files that the examples name. The VMs' image only halts, so that an emulated one costs nothing."""
    lab = reader.lab
    built = lab("image").split()[-1]
    for node in NODES:
        lab.sh(f"mkdir -p {HOME}/.ssh {IMAGES}/import {IMAGES}/template/cache && cd {HOME} && "
               r"printf '\372\364\353\375%506s\125\252' '' >halt && truncate -s 8M halt && "
               f"qemu-img convert -O qcow2 halt {IMAGES}/import/debian-13.qcow2 && "
               f"gzip -1 <$1/rootfs.tar >{IMAGES}/template/cache/debian-13-ct.tar.gz", built, node=node)
    spec = re.search(r'^    \{"memory".*?\}\]\}$', (DOCS / "guests.md").read_text(), re.M | re.S).group()
    spec = re.sub(r'("size": \d+)0', r"\1", spec)
    reader.prepare("ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; xorriso -as mkisofs -o win11.iso .ssh/*.pub; "
                   f"echo {shlex.quote(spec)} >app.json")


def test(lab):
    reader = Reader(lab)
    furnish(reader)
    lib.until(lambda: lab.try_run("gantry", "api", "node.history", '{"span": "day"}').returncode == 0,
              "the node has a history")
    for page in sorted({path.stem for path in DOCS.glob("*.md")} - {*CLUSTER_PAGES, *TESTED_ELSEWHERE}):
        reader.follow(page)
    for number, node in enumerate(NODES, 1):
        reader.prepare(f"for net in 10.0.1 10.9.0; do ip address add $net.{number}/24 dev vmbr0; done", node)
    reader.prepare("ip address add $NET.12/24 dev vmbr0", "node2")
    reader.follow(CLUSTER_PAGES[0])
    reader.prepare("gantry storage add nas dir --path /srv/shared --shared; store tank")
    for page in CLUSTER_PAGES[1:]:
        reader.follow(page)
    same("each exception here still has its line", set(), {*NOT_RUN, *(row[1] for row in OURS)} - reader.used)


lib.run(test, nodes=3)
