"""release_step.py - the nodes of a cluster differ by one release at most.

Only a node's version counts here, so its agent is today's with another version written into it.
"""
import subprocess

import lib
import releases
from answers import ask, must
from lib import becomes, holds, same

OLD = "0.4.0"
RELABEL = """set -e; build=$(readlink -f /opt/gantry/build); rm -rf /srv/local/other; mkdir -p /srv/local/other/agent
    ln -s $build/tui /srv/local/other; ln -s $build/agent/proxmox /srv/local/other/agent
    LC_ALL=C sed -z "/LIBVIRT/!s/$1$/$2/" $build/agent/gantryd >/srv/local/other/agent/gantryd
    chmod 755 /srv/local/other/agent/gantryd"""
# The status is the one that dpkg gives a package before it runs its preinst.
PREINST = """mkdir -p /run/dpkg/updates
    printf '%s\\n' 'Package: gantry-agent' 'Status: install reinstreq half-installed' "Version: $1" >/run/dpkg/status
    DPKG_ADMINDIR=/run/dpkg sh /opt/gantry/src/debian/gantry.preinst upgrade $1"""


def run_build(lab, build):
    lab.run("ln", "-sfn", build, "/opt/gantry/build", node="node2")
    return lab.agent_restart(node="node2").hello["agent"]


def upgrade_package(lab, installed):
    return lab.try_run("sh", "-c", PREINST, "sh", installed)


def check(lab):
    lab("up", "--apart", 2)
    today = lab.run("readlink", "/opt/gantry/build")
    version = subprocess.check_output([f"{lib.BUILD}/tui/gantry", "--version"], text=True).split()[1]
    lab.sh(RELABEL, version, OLD, node="node2")
    lib.succeeds("a single node's package upgrades from any release", upgrade_package(lab, "0.1.0"))

    lab.run("tee", "/root/.curlrc", input="-sSk\n# cacert = /old\nproxy-user = a:b\n")
    lib.succeeds("options of curl that decide no route allow it", upgrade_package(lab, "0.5.0"))
    lab.run("tee", "/root/.curlrc", input="--proxy 127.0.0.1:9\ncacert=/own\n")
    holds("a proxy and an authority are not lost silently", "lose: cacert proxy.", upgrade_package(lab, "0.5.0").stderr)
    lab.run("rm", "/root/.curlrc")

    must(lab, "cluster create lab")
    same("node2 is old", OLD, run_build(lab, "/srv/local/other"))
    holds("it cannot join", f"node2 runs Gantry {OLD}", ask(lab, "cluster join node2 --yes")[2])
    same("and nothing has changed", 1, len(must(lab, "cluster status")["nodes"]))

    run_build(lab, today)
    for node in ("node1", "node2"):
        must(lab, f"-H {node} guest create vm {node}-vm --disk 0 --memory 32M --bridge none")
    lab.sh(RELABEL, version, releases.VERSION, node="node2")
    run_build(lab, "/srv/local/other")
    holds("nor can the previous release, if it must renumber a guest", "lose track of their backups",
          ask(lab, "cluster join node2 --yes")[2])

    run_build(lab, today)
    lab.sh(RELABEL, version, OLD, node="node2")
    must(lab, "cluster join node2 --yes")
    lib.succeeds("a member's package upgrades from the previous release", upgrade_package(lab, releases.VERSION))
    lib.fails("but not from an older one", upgrade_package(lab, OLD))
    must(lab, "guest create vm web --disk 0 --memory 32M --bridge none --node node1")

    run_build(lab, "/srv/local/other")
    rpc = lab.rpc()
    becomes("a member that returns too old is a problem", ["old-release"],
            lambda: [row["check"] for row in rpc.call("problem.list")["problems"] if OLD in row["text"]
                     and row["severity"] == "error"])
    lib.until(lambda: OLD in [row["agent"] for row in must(lab, "cluster nodes")], "its record says so")
    holds("the other's package names it", f"node2 runs {OLD}", upgrade_package(lab, releases.VERSION).stderr)
    for line in ("guest migrate web node2 --yes", "node drain node1 --plan"):
        holds(f"{line}: it gets no guest", "until it is upgraded", ask(lab, line)[2])
