"""cgroups.py - for tests that need a host on which only cgroup v2 is mounted, as it is with systemd."""
import os
import subprocess
import sys

ROOT = "/sys/fs/cgroup"


def only_v2():
    """On a host with v1 the test begins again, in a mount namespace without v1. The host's controllers are then not
    in v2, so limits can't be tried."""
    if subprocess.check_output(["stat", "-fc", "%T", ROOT], text=True).strip() != "cgroup2fs":
        script = f'umount --recursive --lazy {ROOT} && mount -t cgroup2 cgroup2 {ROOT} && exec "$@"'
        os.execlp("unshare", "unshare", "--mount", "--propagation", "private", "sh", "-c", script, "sh",
                  sys.executable, *sys.argv)
