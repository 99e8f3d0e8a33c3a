#!/usr/bin/env python3
"""shape.py - the rules of shape.sh that need more than one line of a file. Prints each broken rule with its places."""
import graphlib
import pathlib
import re
import sys
from collections.abc import Iterator
from typing import NamedTuple

ROOT = pathlib.Path(__file__).resolve().parents[2]
FOLDER_MAX = 44  # two columns on a terminal of 24 lines
DEFINITION = re.compile(r"^(?!static|typedef)\w[\w *]*?\b(\w+)(?:\([^;{]*\)\n\{|(?:\[\w*\])? =)|^LIST_VIEW\((\w+)",
                        re.M)
COMMENT_OR_LITERAL = re.compile(r"""/\*.*?\*/|("(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*')""", re.S)


def read_code(path: pathlib.Path) -> str:
    """Without comments, and with every line where it was."""
    return COMMENT_OR_LITERAL.sub(lambda found: found[1] or "\n" * found[0].count("\n"), path.read_text())


SOURCES = {str(path.relative_to(ROOT)): read_code(path)
           for top in ("agent", "backend", "conf", "tui") for path in sorted((ROOT / top).rglob("*.[ch]"))}


class Rule(NamedTuple):
    title: str
    forbidden: str  # a regular expression
    within: tuple[str, ...] = ("agent/", "backend/", "conf/", "tui/")
    but: tuple[str, ...] = ()

    def places(self) -> Iterator[str]:
        pattern = re.compile(self.forbidden, re.M)
        for name, code in SOURCES.items():
            if name.startswith(self.within) and not name.startswith(self.but):
                for found in pattern.finditer(code):
                    line = code.count("\n", 0, found.start()) + 1
                    yield f"{name}:{line}: {' '.join(found[0].split())[:100]}"


def folder_order(top: str) -> list[str]:
    """TOP/meson.build names the folders from the bottom up, so they form no circle."""
    return re.findall(r"^ *subdir\('(\w+)'\)", (ROOT / top / "meson.build").read_text(), re.M)


def upward_references(top: str) -> Iterator[str]:
    """Uses of a later folder's functions and variables, which an `extern` or a prototype allows without an include."""
    later: set[str] = set()
    for folder in reversed(folder_order(top)):
        files = {path: read_code(path) for path in sorted((ROOT / top / folder).rglob("*"))
                 if path.suffix in (".c", ".h", ".inc")}
        for path, code in files.items():
            names = set(re.findall(r"(?<![\w.>])\w+", re.sub(r'"(?:\\.|[^"\\\n])*"', "", code)))
            for name in sorted(names & later):
                if not re.search(rf"^static [^;=(]*\b{name}\b", code, re.M):
                    yield f"{path.relative_to(ROOT)}: {name}"
        later |= {found[1] or found[2] for code in files.values() for found in DEFINITION.finditer(code)}


def folder_rules(top: str) -> Iterator[Rule]:
    order = folder_order(top)
    for folder in sorted({name.split("/")[1] for name in SOURCES if re.match(rf"{top}/\w+/", name)}):
        below = order[:order.index(folder) + 1] if folder in order else []
        yield Rule(f"{top}/{folder} includes only the folders before it in {top}/meson.build",
                   rf'#include "{top}/(?!agent\.h|({"|".join(below)})/).*', (f"{top}/{folder}/",))


# The floors of agent/guest, from the bottom. The tables of methods and tasks, in the folder itself, are on top.
GUEST_FLOORS = [("reconcile",), ("inventory", "disks", "recovery", "selection", "timeline"), ("rules",), ("steps",),
                ("lifecycle", "change", "create", "health", "why")]


def guest_floor_rules() -> Iterator[Rule]:
    below: tuple[str, ...] = ()
    for floor in GUEST_FLOORS:
        below += floor
        yield Rule(f"agent/guest: {', '.join(floor)} may include no higher floor",
                   rf'#include "agent/guest/(?!({"|".join(below)})/).*',
                   tuple(f"agent/guest/{folder}/" for folder in floor))


def guest_files_without_floor() -> list[str]:
    folders = "|".join(folder for floor in GUEST_FLOORS for folder in floor)
    return [name for name in SOURCES if re.match(rf"agent/guest/(?!({folders})/|\w*(methods|tasks)\.c)", name)]


def call_circle(folders: tuple[str, ...]) -> list[str]:
    """Files that use each other's functions or variables in a loop. A shared header hides that from the includes."""
    files = {name: code for name, code in SOURCES.items() if name.startswith(folders) and name.endswith(".c")}
    homes = {found[1]: name for name, code in files.items() for found in DEFINITION.finditer(code)}
    uses = {name: {homes[word]: word for word in re.findall(r"(?<![\w.>])\w+", code) if homes.get(word, name) != name}
            for name, code in files.items()}
    try:
        graphlib.TopologicalSorter(uses).prepare()
    except graphlib.CycleError as error:
        circle = error.args[1][::-1]
        return [f"{user}: {uses[user][used]}" for user, used in zip(circle, circle[1:])]
    return []


def crowded_folders() -> list[str]:
    folders = {(ROOT / name).parent for name in SOURCES}
    return sorted(str(folder.relative_to(ROOT)) for folder in folders if len(list(folder.iterdir())) > FOLDER_MAX)


TEXT_TEST = r"\b(str(case)?str|strn?cmp|sscanf|g_strrstr|g_strcmp0|g_str_(equal|has_\w+)|g_(regex|pattern)_match\w*)"
ARGUMENTS = r"""(?:[^;()"]|"(?:\\.|[^"\\])*"|\((?:[^;()]|\([^;()]*\))*\))*"""

# These sleep once for a set time, or poll something that can neither time out nor be cancelled.
PLAIN_SLEEPS = """
    agent/backup/dump.c agent/core/launch.c agent/firewall/child.c agent/ha/keeper/flush.c
    agent/proxmox/routes/guest/lock.c agent/proxmox/tools/dump.c agent/replication/lock.c agent/run.c
    agent/service/services.c backend/backup/pxar/write.c backend/corosync/membership_thread.c
    backend/storage/drivers/rbd.c backend/storage/image/server.c
    backend/storage/lock.c backend/updates/apt.c backend/vnet/apply.c tui/command/guest/rfb.c tui/screen/stop.c
""".split()

RULES = [
    Rule("the agent's core, requests and tasks know no noun",
         r'#include "(?!agent/(agent\.h|(local|core|store|rpc|task)/)|backend/(base|wire|client|store)/|conf/|config\.h'
         r'|backend/doctor/kinds\.h'  # alarms are raised by their kind
         r'|backend/storage/tree/tree\.h).*',  # for dir_tree_remove(), which knows subvolumes
         ("agent/local/", "agent/core/", "agent/store/", "agent/rpc/", "agent/task/")),
    Rule("a method's parameters are read as a struct (backend/wire/struct.h), not by a string",
         r'\b(wire_get_\w+|json_object_get)\(\s*[\w.>-]*\bparams,\s*(?![\w\[\]]+(->|\.)name[,)])\S.*',  # but by a row
         ("agent/", "backend/"),
         but=("backend/wire/", "backend/storage/drivers.c",  # by the rows of methods and of storage kinds
              "backend/formats/pveconf/", "agent/proxmox/")),  # whose params are those of Proxmox's API
    Rule("reconciling is pure: it knows no store, clock or chance",
         r'#include "agent/(?!guest/reconcile/|store/guest_record\.h).*|\b(store_|g_get_\w+_time|g_\w*random)\w*\(',
         ("agent/guest/reconcile/",)),
    Rule("the parts of HA are passed facts: only its manager sees its entries",
         r'#include "agent/ha/manager/private\.h"', but=("agent/ha/manager/", "agent/ha/methods.c")),
    Rule("views, pages, forms and actions use tui/app/core/core.h, not the console's own state",
         r'#include "tui/app/console_private\.h"',
         tuple(name for name in SOURCES if re.match(r"tui/(view|app/(?!core/)\w+)/", name)),
         but=("tui/view/cluster/clusters.c",)),  # it switches the cluster
    Rule("nothing includes the emulation of Proxmox VE", r'#include "agent/proxmox/.*', but=("agent/proxmox/",)),
    Rule("guests are managed without knowledge of Proxmox VE's keys",
         r'#include "backend/formats/(pveconf|vzdump)/.*|\b(proxmox_|Proxmox|PROXMOX_)\w+',
         ("agent/guest/",)),
    Rule("decide by a named member of GuestSpec, not by `remembered` (backend/guest/spec/remembered.h)",
         r"^(?!.*guest_spec_set_proxmox_keys\().*\w(->|\.)remembered\b.*",
         but=("backend/guest/spec/remembered.c", "backend/formats/pveconf/")),
    Rule("methods are defined in backend/wire/methods",
         r"\bWireMethod \w+(\[\w*\])? *=|\(WireMethod\) *\{", ("agent/", "tui/")),
    Rule("whole reads and writes are backend/base/io.h's, and removing a tree is dir_tree_remove()",
         r"^\w[^;(=\n]*\b\w*((write|read|send)_(all|exactly)\(int |remove_(tree|directory)\((int|const char) )",
         but=("backend/base/io.",)),
    Rule("files are written and replaced with backend/base/io.h", r"\bg_file_set_contents\w*\(",
         but=("backend/wire/params/generate.c",)),  # a tool of the build
    Rule("root's rights are tested with caller_is_root()", r"\b(pw_)?uid [!=]= 0|![\w.>-]*\buid\b", ("agent/",),
         but=("agent/local/caller.c", "agent/rpc/identity.c", "agent/core/launch.c")),  # the launcher has no callers
    Rule("the boot ID is read by proc_boot_id()", r'[/"]boot_id"', ("agent/", "backend/"),
         but=("backend/base/proc.c",)),
    Rule("the mount table is read by mounts_read()", r'"/proc/[\w-]+/mount(s|info)"', but=("backend/base/mounts.c",)),
    Rule("whole files are locked with backend/base/lock.h", r"\bflock\(", but=("backend/base/lock.c",)),
    Rule("poll and retry with backend/base/wait.h", r"\b(g_usleep|usleep|nanosleep|sleep)\(",
         but=("backend/base/wait.c", *PLAIN_SLEEPS)),
    Rule("programs are started with backend/base/subprocess.h", r"\b(g_spawn_(a?sync|command)\w*|popen|system)\(",
         ("agent/", "backend/", "tui/"), but=("backend/base/subprocess.c",)),
    Rule("fork with subprocess_fork()", r"\bv?fork\(", but=("backend/base/subprocess.c",)),
    Rule("disks are read and written with backend/storage/block/disk_io.h", r"#include <libnbd\.h>|\bnbd_create\(",
         but=("backend/storage/block/disk_io.c",)),
    Rule("sizes are parsed by backend/base/size.h", r"\*= 1024;|<<= shift", but=("backend/base/size.c",)),
    Rule("Unix sockets are opened with backend/base/socket.h", r"\bsocket\(AF_UNIX", but=("backend/base/socket.c",)),
    Rule("privileged helpers are called with agent/core/helper.h", r"\blaunch_start\(",
         but=("agent/core/", "agent/task/launch.c", "agent/stream/stream.c")),
    Rule("the agent is called with backend/client/call.h", r"\bwire_message_request\(", ("agent/",),
         # The first only relays the replies; the second calls several nodes at once.
         but=("agent/peer/child.c", "agent/proxmox/node_sessions.c")),
    Rule("documents are applied to a node by agent/store/reconciler.h", r"\b(store_watch|g_idle_add\w*)\(",
         ("agent/firewall/firewall.c", "agent/vnet/manager.c")),
    Rule("a task is waited for with backend/client/await.h",
         r'"task\.wait"(?!, (serve|"params"|\.open)|\})|(strcmp|g_strcmp0|g_str_equal)\([^;]*?"queued"\)',
         ("agent/", "backend/"), but=("backend/client/await.c", "backend/wire/")),  # "params": a step of a sequence
    Rule("errors are told apart by their code and field, not by their text",
         rf'{TEXT_TEST}\((?={ARGUMENTS}?(->message\b|->error\b(?!->)|\(\w+, "(error|message)"))',
         # The first two read a tool's output, which has no other signal. The other only skips a repeated error.
         but=("backend/storage/tool.c", "backend/guest/kvm/start.c", "backend/store/database.c")),
    Rule("fail in one expression: return wire_fail(...)",
         rf"^( +)wire_error_set(_field)?\({ARGUMENTS}\);\n\1return (FALSE|false|NULL);"),
    Rule("Proxmox's keys are read from a GuestSpec, not from XML",
         r"#include <libxml/.*|\bxml[A-Z]\w+", ("backend/formats/pveconf/", "agent/proxmox/")),
    Rule("disks are copied and changed by backend/storage",
         r'"(qemu-img|cp|btrfs)",\s*("[^"]*"|\w+),', ("agent/", "backend/"), but=("backend/storage/", "backend/wire/")),
]


def main() -> int:
    rules = [rule for top in ("backend", "agent", "tui") for rule in folder_rules(top)] + RULES
    rules += guest_floor_rules()
    found = [(rule.title, list(rule.places())) for rule in rules]
    found.append(("a folder of tui links only to those before it in tui/meson.build", list(upward_references("tui"))))
    found.append((f"a folder has at most {FOLDER_MAX} entries", crowded_folders()))
    found.append(("a file of agent/guest is a table, or on one of GUEST_FLOORS", guest_files_without_floor()))
    found.append(("the files around the inventory of guests call each other in no circle",
                  call_circle(tuple(f"agent/guest/{folder}/" for floor in GUEST_FLOORS[:2] for folder in floor))))
    found.append(("the files of the agent's HA call each other in no circle",
                  call_circle(tuple(name for name in SOURCES if re.match(r"agent/ha/(?!keeper/)", name)))))
    found.append(("the files of the console call each other in no circle", call_circle(("tui/app/",))))
    broken = [(title, places) for title, places in found if places]
    for title, places in broken:
        print(f"{title}:", *places, sep="\n")
    return 1 if broken else 0


if __name__ == "__main__":
    sys.exit(main())
