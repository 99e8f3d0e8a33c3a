"""states.py - what commands print only in special states of a cluster of two: warnings, and columns of some rows.

A step's record is a list of facts, which leave out wording and values. A later release may add facts, but loses none.
"""
import json
import re
import shlex

import lib
from answers import CIRCUMSTANTIAL, fields
from printed_tables import heads

# A line that begins with + needs 0.4.0. Its first word says how it runs on node1:
#   sh     in a shell, to prepare a state;   until  the same, until it succeeds;   lab  as a command of the lab
#   json   as `gantry -o json`;              pipe   as `gantry` into a pipe;       both  in both ways
STEPS = """
sh cd /tmp; install -D /bin/true r/sbin/init; mkdir r/etc; echo ID=debian >r/etc/os-release; tar -C r -czf r.tgz .
sh gantry storage add common dir --path /srv/shared --shared --content images,rootdir,backup
# A guest that would leave its local network.
sh gantry vnet add lan --subnet 10.9.0.0/24 --nat
sh gantry vm create inner --memory 32M --disk 8M --storage local --bridge lan --node node1
sh gantry vnet forward lan 8080 inner:80
both guest migrate inner node2 --with-disks --plan
both node drain node1 --with-disks --plan
both guest migrate inner node2 --plan
both vnet forwards
# An unused volume on a former node, and one of a deleted guest.
sh gantry vm create moved --memory 32M --disk 8M --storage local --node node1 && gantry guest disk-add moved 8M
pipe guest disk-detach moved sdb
both guest disks moved
both guest removal moved --all-disks --unused
json guest migrate moved node2 --with-disks --yes
until gantry guest disks moved
sh gantry volume ls
both guest removal moved --all-disks --unused
both guest removal moved
sh gantry vm create gone --memory 32M --disk 8M --storage local --node node1
json guest delete gone --confirm gone
both volume ls
# A linked clone, a snapshot and a pending change.
sh gantry vm create model --memory 32M --disk 8M --storage common --node node1 && gantry guest template model
sh gantry guest clone model linked && gantry guest snapshot linked first
both guest removal model --all-disks
both guest removal linked --all-disks
pipe guest show linked
sh gantry guest start linked --paused
json guest set linked --cores 2
pipe guest set linked --cores 1 --memory 64M
both guest pending linked
sh gantry guest stop linked
# Commands that warn, or succeed only in part.
json ct create box --template /tmp/r.tgz --storage local --disk 16M --address 192.0.2.7/24 --node node1
json guest clone box twin
pipe guest clone box triplet
both role set nobody-yet viewer
json user add anna --role viewer
json storage add alias dir --path /srv/shared --shared --content images
sh gantry storage remove alias --confirm alias
both backup all --storage common --guests box,nosuch
sh gantry backup job-add nightly yearly --storage local --guests inner
both backup run inner
+sh qemu-img create -q -f qcow2 /tmp/small.qcow2 16M
+json vm create larger --memory 32M --image /tmp/small.qcow2 --disk 8M --storage local --node node1
# A node that does not answer.
lab fault off node2
until gantry -o json cluster status | jq -e '.members == 1'
pipe cluster status
pipe guest ls
both backup ls
+both guest history inner
+both snapshot ls
json role set rita viewer
"""
# A task's last report depends on timing, and its parameters include what the agent notes for itself.
INCIDENTAL = re.compile(r"\.(doing |progress |params\.)")


def commands(release):
    skipped = ("#", *{"0.3.0": ["+"]}.get(release, []))
    return [line.lstrip("+") for line in STEPS.strip().splitlines() if not line.startswith(skipped)]


def warnings(place, count):
    """A fact for each, so that the loss of one among several shows."""
    return [f"warning {number + 1} in {place}" for number in range(count)]


def count_in_text(text):
    return len(re.findall(r"(?im)^(?:gantry:)? *warning: ", text))


def count_in_json(value):
    if isinstance(value, dict):
        return len(value.get("warnings") or []) + count_in_json(list(value.values()))
    return sum(map(count_in_json, value)) if isinstance(value, list) else 0


def facts(form, ended):
    found = [f"status {ended.returncode}", *warnings("standard error", count_in_text(ended.stderr))]
    if form == "pipe":
        found += warnings("standard output", count_in_text(ended.stdout))
        found += [f"head {head}" for head in heads(ended.stdout)]
    else:
        answer = json.loads(ended.stdout or "null")
        found += warnings("the answer", count_in_json(answer))
        found += [f"field {field}" for field in sorted(fields(answer))
                  if not CIRCUMSTANTIAL.search(field) and not INCIDENTAL.search(field)]
    return [f"{form}: {fact}" for fact in found]


def run(lab, line):
    """{command, facts, said}. Raises lib.Failed if a state cannot be prepared."""
    how, rest = line.split(" ", 1)
    step = {"command": line, "facts": [], "said": ""}
    if how == "sh":
        lab.sh(rest)
    elif how == "until":
        lib.until(lambda: lab.try_run("sh", "-c", rest).returncode == 0, rest)
    elif how == "lab":
        lab(*rest.split())
    else:
        for form in ["json", "pipe"] if how == "both" else [how]:
            ended = lab.try_gantry(*(["-o", "json"] if form == "json" else []), *shlex.split(rest))
            step["facts"] += facts(form, ended)
            step["said"] += ended.stdout[-1500:] + ended.stderr
    return step
