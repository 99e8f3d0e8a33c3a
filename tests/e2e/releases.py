"""releases.py - the previous release, built from this repository's history, once, in the lab's cache."""
import fcntl
import os
import pathlib
import subprocess

import lib

VERSION, COMMIT = "0.5.0", "01e1266d0"
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "gantry-lab"
BUILD_IN_LAB = f"/srv/lab/releases/{COMMIT}/build"
SCRIPT = """
git -C "$1" archive "$2" | tar -x
meson setup build -Doptimization=0 -Ddebug=false -Dtests=false
ninja -C build
"""


def build():
    tree = CACHE / "releases" / COMMIT
    tree.mkdir(parents=True, exist_ok=True)
    with open(f"{tree}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # tests that run side by side share the tree
        if not (tree / "built").exists():
            ended = subprocess.run(["sh", "-ec", SCRIPT, "sh", f"{lib.HERE}/../..", COMMIT], cwd=tree,
                                   capture_output=True, text=True, check=False)
            if ended.returncode:
                raise lib.Failed(f"{COMMIT} is not built (a shallow clone lacks it): "
                                 f"{ended.stdout[-2000:]}{ended.stderr}")
            (tree / "built").touch()
    return tree / "build"
