#!/usr/bin/env python3
# plain: it builds by itself
"""test_install.py - what `meson install` puts where, each program built alone, and that the installed unit, group,
sshd drop-in, configuration, pages and completions work."""
import os
import pathlib
import re
import shutil
import stat
import subprocess
import tempfile

import lib
from lib import SLOW, becomes, check, eventually, same, skip, succeeds

TREE = pathlib.Path(lib.HERE).parents[1]
CONSOLE_FILES = """\
644 usr/share/bash-completion/completions/gantry
644 usr/share/doc/gantry/examples/answers.yaml
644 usr/share/doc/gantry/examples/clusters.yaml
644 usr/share/doc/gantry/examples/config.yaml
644 usr/share/man/man1/gantry-console.1
644 usr/share/man/man1/gantry.1
644 usr/share/man/man5/gantry-config.5
644 usr/share/man/man7/gantry-protocol.7
644 usr/share/zsh/vendor-completions/_gantry
755 usr/bin/gantry""".splitlines() + [f"644 usr/share/doc/gantry/docs/{page.name}" for page in TREE.glob("docs/*")]
AGENT_FILES = """\
644 etc/gantry/gantryd.yaml
644 etc/pam.d/gantry
644 etc/profile.d/gantry.sh
644 etc/ssh/sshd_config.d/gantry.conf
644 etc/sysctl.d/00-gantry.conf
644 usr/lib/gantry/ceph-mgr/bcrypt.py
644 usr/lib/systemd/system-preset/60-gantry.preset
644 usr/lib/systemd/system/ceph-mgr@.service.d/gantry.conf
644 usr/lib/systemd/system/gantry-api.service
644 usr/lib/systemd/system/gantry-firewall.service
644 usr/lib/systemd/system/gantry-first-boot.service
644 usr/lib/systemd/system/gantry-host.service
644 usr/lib/systemd/system/gantry-installer-screen@.service
644 usr/lib/systemd/system/gantry-installer.service
644 usr/lib/systemd/system/gantry-installer.target
644 usr/lib/systemd/system/gantry-keeper.service
644 usr/lib/systemd/system/gantry-launcher.service
644 usr/lib/systemd/system/gantry-leave.service
644 usr/lib/systemd/system/gantry-network.service
644 usr/lib/systemd/system/gantry-pvefs.service
644 usr/lib/systemd/system/gantry-vnets.service
644 usr/lib/systemd/system/gantryd.service
644 usr/lib/systemd/system/getty@tty1.service.d/gantry.conf
644 usr/lib/systemd/system/libvirtd-ro.socket.d/gantry.conf
644 usr/lib/systemd/system/lxc-net.service.d/gantry.conf
644 usr/lib/systemd/system/serial-getty@ttyS0.service.d/gantry.conf
644 usr/lib/systemd/system/virtproxyd-ro.socket.d/gantry.conf
644 usr/lib/systemd/system/virtqemud-ro.socket.d/gantry.conf
644 usr/lib/sysusers.d/gantry.conf
644 usr/lib/udev/rules.d/61-gantry-guest-volumes.rules
644 usr/share/gantry/images.yaml
644 usr/share/lxc/config/common.conf.d/gantry.conf
644 usr/share/lxc/config/gantry-no-keyctl.seccomp
644 usr/share/man/man1/pvesh.1
644 usr/share/man/man5/gantryd.yaml.5
644 usr/share/man/man7/gantry-backup.7
644 usr/share/man/man7/gantry-cluster.7
644 usr/share/man/man7/gantry-guests.7
644 usr/share/man/man7/gantry-import.7
644 usr/share/man/man7/gantry-network.7
644 usr/share/man/man7/gantry-proxmox.7
644 usr/share/man/man7/gantry-storage.7
644 usr/share/man/man8/gantry-api.8
644 usr/share/man/man8/gantry-pvefs.8
644 usr/share/man/man8/gantryd.8
755 etc/libvirt/hooks/qemu.d/gantry
755 usr/lib/gantry/installer-screen
755 etc/network/if-pre-up.d/gantry
755 usr/bin/gantry-api
755 usr/bin/gantry-keeper
755 usr/bin/gantry-pvefs
755 usr/bin/gantryd
755 usr/bin/pvesh
755 usr/bin/vma
755 usr/lib/gantry/before-start
755 usr/lib/gantry/init/init
755 usr/lib/gantry/init/network
755 usr/lib/gantry/own-screen
755 usr/lib/gantry/vz-directory
755 usr/sbin/lxc-attach
777 usr/bin/ha-manager
777 usr/bin/pct
777 usr/bin/pveam
777 usr/bin/pvecm
777 usr/bin/pvenode
777 usr/bin/pvesm
777 usr/bin/pvesr
777 usr/bin/pveum
777 usr/bin/pveversion
777 usr/bin/qm
777 usr/bin/qmrestore
777 usr/bin/vzdump
777 usr/sbin/ha-manager
777 usr/sbin/pct
777 usr/sbin/pvesm
777 usr/sbin/pveum
777 usr/sbin/qm
777 usr/sbin/qmrestore""".splitlines()
if subprocess.run(["pkg-config", "--atleast-version=6", "lxc"], check=False).returncode == 0:
    AGENT_FILES += ["644 usr/share/lxc/config/common.conf.d/gantry-systemd.conf",
                    "644 usr/share/lxc/config/userns.conf.d/gantry-systemd.conf", "755 usr/lib/gantry/lxc-systemd-hook"]
# FILE WORD...: prints what bash offers for the last word.
BASH = r"""
[ ! -r /usr/share/bash-completion/bash_completion ] || . /usr/share/bash-completion/bash_completion
. "$1"
shift
COMP_WORDS=("$@") COMP_CWORD=$(($# - 1)) COMP_LINE="$*"
COMP_POINT=${#COMP_LINE}
_gantry gantry "${COMP_WORDS[COMP_CWORD]}" "${COMP_WORDS[COMP_CWORD - 1]}" 2>/dev/null
printf "%s\n" "${COMPREPLY[@]}"
"""
# DIRECTORY TEXT WANTED: a zsh on a terminal of its own, in which Tab is pressed; ends when it shows what is wanted.
ZSH = r"""
zmodload zsh/zpty
zpty z zsh -f -i
zpty -w z "PS1= fpath=($1 \$fpath); autoload -U compinit && compinit -D -u; echo rea\"\"dy"
zpty -r -m z line "*ready*" || exit
zpty -w -n z "$2"$'\t'
zpty -r -m z line "*$3*" || exit
zpty -d z
"""


def run(*words, **environment):
    """On this machine; errors are part of the output."""
    with subprocess.Popen(words, env={**os.environ, **environment}, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True) as process:
        try:
            output = process.communicate()[0]
        finally:
            process.terminate()  # subprocess.run() would kill an interrupted ninja, and its compilers would go on
    return subprocess.CompletedProcess(words, process.returncode, output)


def directory(lab, **options):
    return pathlib.Path(lab.closing.enter_context(tempfile.TemporaryDirectory(**options)))


def build(place, without):
    setup = run("bash", "-c", 'cd "$1" && . tests/lib/builds.sh && builds_configure_plain "${@:2}"', "bash", TREE, place,
                "--prefix=/usr", "-Dtests=false", f"-D{without}=disabled")
    return setup if setup.returncode else run("bash", "-c", '. "$1/tests/lib/builds.sh" && exec ninja -C "$2"', "bash", TREE, place)


def lacks(what, pattern, ended):
    check(what, ended.returncode == 0 and not re.search(pattern, ended.stdout), ended.stdout)


def apart(console, agent):
    check("no agent comes with the console", not (console / "agent/gantryd").exists())
    check("no console comes with the agent", not (agent / "tui/gantry").exists())
    lacks("the console loads no libvirt, LXC, SQLite or corosync",
          "libvirt|liblxc|libsqlite|libcpg|libquorum|libxml2|libsystemd", run("ldd", console / "tui/gantry"))
    lacks("the agent asks for no ncurses, libssh or libvterm", "NEEDED.*(ncurses|libtinfo|libssh|libvterm)",
          run("readelf", "-d", agent / "agent/gantryd"))


def installation(console, agent, dest):
    def install(place):
        """As packages are made."""
        return run("meson", "install", "--no-rebuild", "-C", place, DESTDIR=dest)

    def files():
        modes = {path.relative_to(dest): path.lstat().st_mode for path in dest.rglob("*")}
        return sorted(f"{stat.S_IMODE(mode):o} {path}" for path, mode in modes.items() if not stat.S_ISDIR(mode))
    succeeds("the console is installed", install(console))
    same("and nothing else", sorted(CONSOLE_FILES), files())
    succeeds("the agent is installed", install(agent))
    same("both together are all that Gantry has", sorted(CONSOLE_FILES + AGENT_FILES), files())
    same("nothing in it names the tree or the build", "",
         run("grep", "-rlF", "-e", TREE, "-e", dest, dest / "etc", dest / "usr/lib", dest / "usr/share").stdout)

    config, gantryd = dest / "etc/gantry/gantryd.yaml", dest / "usr/bin/gantryd"
    changed = config.read_text() + "node: mine\n"
    config.write_text(changed)
    succeeds("it is installed again", install(agent))
    same("what an administrator changed is kept", changed, config.read_text())
    succeeds("the configuration is good", run(gantryd, "--check", config))
    version = run(dest / "usr/bin/gantry", "version").stdout.split()[1]
    same("the programs have one version", f"gantryd {version}", run(gantryd, "--version").stdout.strip())


def sshd(dest, work):
    """It runs its sanity checks before it prints what holds: it wants a host key, and its directory in /run."""
    run("ssh-keygen", "-qt", "ed25519", "-N", "", "-f", work / "key")
    said = run("unshare", "--mount", "sh", "-c", 'mount -t tmpfs tmpfs /run && mkdir -m 755 /run/sshd && "$@"', "sh",
               "/usr/sbin/sshd", "-T", "-f", dest / "etc/ssh/sshd_config.d/gantry.conf", "-h", work / "key").stdout
    check("sshd takes the drop-in", "maxsessions 64" in said.splitlines(), said)


def systemd(dest, work):
    if not shutil.which("systemd-analyze"):
        skip("the unit and the group", "systemd is not installed")
        return
    for unit in ("gantryd.service", "gantry-launcher.service", "gantry-host.service"):
        text = (dest / "usr/lib/systemd/system" / unit).read_text()
        (work / unit).write_text(text.replace("=/usr/bin/", f"={dest}/usr/bin/"))
    same("systemd finds nothing wrong with the unit and its pages", "",
         run("systemd-analyze", "verify", work / "gantryd.service", MANPATH=dest / "usr/share/man").stdout)
    succeeds("systemd-sysusers knows what to make", run("systemd-sysusers", f"--root={dest}", "gantry.conf"))
    groups = (dest / "etc/group").read_text()
    check("which is the group", re.search("^gantry:", groups, re.MULTILINE), groups)


def completions(lab, dest):
    """In the shells themselves, with a node and a guest to complete."""
    def shell(*words):
        return lab.command("ws", "env", f"PATH={dest}/usr/bin:{os.environ['PATH']}", "TERM=dumb", *words)

    def bash(text):
        file = dest / "usr/share/bash-completion/completions/gantry"
        return sorted(shell("bash", "-c", BASH, "bash", file, *text.split()).stdout.split())

    def zsh(text, wanted, seconds=SLOW):
        functions = dest / "usr/share/zsh/vendor-completions"
        return shell("timeout", seconds, "zsh", "-f", "-c", ZSH, "zsh", functions, text, wanted).returncode == 0
    if not succeeds("a node comes up", lab.command("up", 1)):
        return
    succeeds("with a container", lab.command("guest", "node1", "ct", "web1", "--wait"))
    same("bash completes a noun", ["guest"], bash("gantry gue"))
    same("a verb", ["shell", "show", "shutdown"], bash("gantry guest sh"))
    same("an option", ["--timeout"], bash("gantry guest shutdown web1 --ti"))
    same("a choice", ["start", "stop"], bash("gantry guest shutdown web1 --then s"))
    becomes("a guest's name", ["web1"], lambda: bash("gantry -H node1 guest shutdown w"))
    becomes("a guest's number", ["ct/100"], lambda: bash("gantry -H node1 guest shutdown ct/"))
    same("nothing for a node that does not exist", [], bash("gantry -H nowhere guest shutdown w"))
    if shutil.which("zsh"):
        check("zsh completes a noun", zsh("gantry gue", "guest "))
        check("and a guest's name", eventually(lambda: zsh("gantry -H node1 guest shutdown w", "web1 ", 40)))
    else:
        skip("zsh's completion", "zsh is not installed")


def test(lab):
    dest, work = directory(lab), directory(lab)
    # Beside the other builds, so that ccache knows the objects.
    console = directory(lab, dir=TREE, prefix="build-alone-console-")
    agent = directory(lab, dir=TREE, prefix="build-alone-agent-")
    if not (succeeds("the console builds alone", build(console, without="agent")) and
            succeeds("the agent builds alone", build(agent, without="console"))):
        return
    apart(console, agent)
    installation(console, agent, dest)
    sshd(dest, work)
    systemd(dest, work)
    completions(lab, dest)


lib.run(test, nodes=0)
