"""bare.py - nodes of the lab as machines without Gantry, and packages for them.

apt, dpkg and sudo are the node's own. The packages lead to the build directory, and the lab's init starts the agent
once they are there. tests/vmlab/cluster.py has the real packages, under systemd."""
import json
import os
import pathlib
import subprocess

import lib
from terminal import GANTRY

SHARED = pathlib.Path(lib.LAB_DIRECTORY, "shared")
ARCHITECTURE = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
# It prints, as real scripts do. It waits while /run/hold is there, and fails while /run/fail is.
POSTINST = """#!/bin/sh -e
echo "Creating config file"
echo "begin $(hostname)" >>/srv/shared/order
while [ -e /run/hold ]; do sleep 0.1; done
[ ! -e /run/fail ]
if [ -e /run/agent.pid ]; then
    pid=$(cat /run/agent.pid)
    rm /run/agent.pid
    kill "$pid"
    while [ -d "/proc/$pid" ]; do sleep 0.1; done
fi
touch /run/installed
echo "end $(hostname)" >>/srv/shared/order
"""
STRIP = r"""
rm /usr/local/bin/gantry /usr/local/bin/gantryd
sed -i '/^storages:/,$d' /etc/gantry/gantryd.yaml
sed -i 's|^if \[ $# -eq 0 \]; then|&\n until [ -e /run/installed ]; do sleep 0.1; done; echo $$ >/run/agent.pid|' \
    /etc/rc.gantryd
rm -f /etc/apt/sources.list.d/* /etc/apt/apt.conf.d/*
echo 'deb [trusted=yes] file:/srv/shared/mirror ./' >/etc/apt/sources.list
rm -f /etc/sudoers.d/*
printf 'outsider ALL=(ALL) ALL\nviewer ALL=(ALL) NOPASSWD: ALL\n' >/etc/sudoers.d/lab
printf 'auth required pam_unix.so nodelay\naccount required pam_permit.so\nsession required pam_permit.so\n' \
    >/etc/pam.d/sudo
"""
UNBRIDGE = r"""
printf 'auto lo\niface lo inet loopback\n\nauto eth0\niface eth0 inet static\n\taddress %s/24\n' "$1" \
    >/etc/network/interfaces
ip link delete vmbr0 && ifup eth0
"""


def pack(directory, name, version, depends=None, link=None, postinst=None, work=SHARED, recommends=None, preinst=None):
    root = work / "trees" / f"{name}_{version}"
    for part in ("DEBIAN", "usr/bin", f"usr/share/{name}"):
        (root / part).mkdir(parents=True)
        (root / part).chmod(0o755)
    (root / "DEBIAN/control").write_text(
        f"Package: {name}\nVersion: {version}\nArchitecture: {ARCHITECTURE}\nMaintainer: Lab <lab@gantry.example>\n"
        + (f"Depends: {depends}\n" if depends else "") + (f"Recommends: {recommends}\n" if recommends else "")
        + "Description: for a test\n")
    (root / f"usr/share/{name}/ballast").write_bytes(os.urandom(3 << 20))  # more than a channel's window
    if link:
        (root / "usr/bin" / os.path.basename(link)).symlink_to(f"/opt/gantry/build/{link}")
    for script, text in (("preinst", preinst), ("postinst", postinst)):
        if text:
            (root / "DEBIAN" / script).write_text(text)
            (root / "DEBIAN" / script).chmod(0o755)
    directory.mkdir(parents=True, exist_ok=True)
    subprocess.run(["dpkg-deb", "-Znone", "--build", root, directory], check=True, stdout=subprocess.DEVNULL)


def release(directory, version, depends="gantry-ballast", recommends=None):
    pack(directory, "gantry", version, link="tui/gantry")
    pack(directory, "gantry-agent", version, depends, "agent/gantryd", POSTINST, recommends=recommends)


def publish(mirror):
    """Writes the index of a flat repository."""
    subprocess.run("dpkg-scanpackages --multiversion . >Packages", shell=True, cwd=mirror, check=True,
                   stderr=subprocess.DEVNULL)


def strip(lab, node, bridge=True):
    lab.agent_session(node).close()
    lab.sh(STRIP, node=node)
    lab.fault("term", "gantryd", node)
    if not bridge:
        lab.sh(UNBRIDGE, lab("addr", node), node=node)


def version(lab, node):
    """Of the agent's package, with dpkg's word for its state."""
    return lab.try_run("dpkg-query", "-Wf", "${Version} ${db:Status-Status}", "gantry-agent", node=node).stdout


class Run:
    """gantry install --json on the workstation, without a terminal."""

    def __init__(self, lab, *words, password=""):
        self.ended = lab.command("ws", GANTRY, "install", "--json", *words, input=password + "\n",
                                 start_new_session=True, cwd=SHARED)
        self.status = self.ended.returncode
        self.result = json.loads(self.ended.stdout or '{"machines": []}')

    def __str__(self):
        return str(self.ended)

    def obstacles(self, host):
        return [text for one in self.result["machines"] if one["host"] == host for text in one["obstacles"]]

    def steps(self, state):
        return [" ".join(step["step"] for step in one["steps"] if step["state"] == state)
                for one in self.result["machines"]]
