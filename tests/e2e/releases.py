"""releases.py - the earlier releases, built from this repository's history, once, in the lab's cache."""
import contextlib
import fcntl
import os
import pathlib
import shlex
import subprocess

import lib

COMMITS = {"0.4.0": "1ea5bc514", "0.3.0": "19fec94ab", "0.2.0": "1d4fb629", "0.1.0": "c2e9899", "preview": "1d850a4"}
# The setting compat of a cluster that was upgraded from each.
SETTING = {"0.4.0": "none", "0.3.0": "0.3", "0.2.0": "0.2", "0.1.0": "0.1", "preview": "0.1"}
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "gantry-lab"
BUILD_RELEASE = """
meson setup build -Doptimization=0 -Ddebug=false -Dtests=false
ninja -C build
"""


def once(commit, mark, script):
    tree = CACHE / "releases" / commit
    tree.mkdir(parents=True, exist_ok=True)
    with open(f"{tree}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # tests that run side by side share the tree
        if (tree / mark).exists():
            return tree

        ended = subprocess.run(["sh", "-ec", script, "sh", f"{lib.HERE}/../..", commit], cwd=tree,
                               capture_output=True, text=True, check=False)
        if ended.returncode:
            raise lib.Failed(f"{commit} is not {mark} (a shallow clone lacks it): {ended.stdout[-2000:]}{ended.stderr}")
        (tree / mark).touch()
    return tree


def source(commit):
    return once(commit, "unpacked", 'git -C "$1" archive "$2" | tar -x')


def build(commit):
    source(commit)
    directory = once(commit, "built", BUILD_RELEASE) / "build"
    with contextlib.suppress(FileExistsError):  # the lab looks for pvesh there
        (directory / "agent/proxmox").symlink_to("api")
    return directory


def lend_tools(tree):
    """The labs up to 0.4.0 expect busybox and ifupdown2 on the machine. Gives them the unpacked ones instead."""
    unpacked = subprocess.check_output([f"{lib.HERE}/../lib/unpack"], text=True).strip()
    os.environ["PATH"] = f"{unpacked}/usr/bin:{os.environ['PATH']}"
    script = pathlib.Path(tree) / "tests/lab/lib/node-init"
    copy = f'cp -a --remove-destination {shlex.quote(unpacked)}/* "$R"'
    if "unpacked" not in script.read_text():
        script.write_text(script.read_text().replace("\nmake_root\n", f"\nmake_root\n{copy}\n"))
