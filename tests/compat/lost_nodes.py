"""lost_nodes.py - a cluster that has lost three nodes in turn.

node4 was removed, and left alone. node3 has returned with a definition that was never stored. node2 is still away: it
holds a pool and a backup, and one of its guests has been recovered.
"""
import files
import lib
from answers import TINY_TEMPLATE, ask, missing, must
from lib import becomes, same, until

NODES = ["node1", "node2", "node3", "node4"]
VM = "--memory 32M --disk 1M --bridge none"
SAME = ["backup ls --storage common", "-H node4 backup ls --storage common", "-H node3 node unsaved"]


def has_members(lab, count):
    status = ask(lab, "cluster status")[1] or {}
    return status.get("members") == count and status["store"]["state"] == "working"


def lose(lab, node, left):
    lab("fault", "off", node)
    until(lambda: has_members(lab, left), f"the cluster goes on without {node}")


def boot(lab, node):
    lab("fault", "on", node)
    return lab.agent_session(node)


def leave_alone(lab):
    must(lab, f"guest create vm shop {VM} --storage common --node node4")
    lose(lab, "node4", 3)
    must(lab, "guest take shop --node node1 --confirm node4")
    must(lab, "cluster remove node4 --confirm node4")
    must(lab, "backup run shop --storage common")
    boot(lab, "node4")
    must(lab, "-H node4 cluster leave --alone --confirm node4")
    until(lambda: ask(lab, "-H node4 backup encrypt common none")[0] == 0, "node4 has a store of its own")


def set_aside(lab):
    lab.sh(TINY_TEMPLATE, node="node3")
    must(lab, "guest create ct edited --template /tmp/root.tar.gz --storage common --node node3")
    lose(lab, "node3", 2)
    lab.sh("echo '# never stored' >>/var/lib/lxc/edited/config", node="node3")
    must(lab, "guest take edited --node node1 --confirm node3")
    rpc = boot(lab, "node3")
    until(lambda: rpc.call("node.unsaved")["definitions"] and has_members(lab, 3), "the definition is set aside")


def stay_away(lab):
    for name in ("gateway", "marked"):
        must(lab, f"guest create vm {name} {VM} --storage local --node node2 --onboot")
        must(lab, f"backup run {name} --storage common")
    must(lab, "guest create vm large --memory 32M --disk 128M --bridge none --storage local --node node2")
    lab.run("qemu-io", "-c", "write -P 7 0 128M", must(lab, "guest disks large")[0]["where"], node="node2")
    backup = must(lab, "backup run large --storage common")["result"]["backup"]
    must(lab, "pool add team")
    lab.sh("yes | head -c 128M >/srv/shared/image.raw")

    rpc = lab.rpc("node2")
    rpc.call("guest.create", type="vm", name="slower", pool="team", storage="slow", image="/srv/shared/image.raw")
    task = rpc.call("backup.restore", backup=backup, storage="common", name="slow", to="local", bandwidth=1)["task"]
    until(lambda: rpc.call("task.show", task=task).get("progress"), "the restore is copying")
    lab.sh("echo earlier >/var/lib/gantry/boot", node="node2")
    lose(lab, "node2", 2)
    lab.run("rm", "/srv/shared/image.raw")
    must(lab, "guest recover node2 --confirm node2 --restore --guests marked")
    return backup


def holds(lab, backup):
    rpc = lab.rpc()
    return [getattr(refusal, "code", None) for refusal in (
        rpc.refusal("backup.delete", backup=backup, storage="common"), rpc.refusal("pool.remove", pool="team"))]


def record(lab, target):
    lab.sh("mkdir /srv/shared/common /srv/shared/slow")
    must(lab, "storage add slow dir --path /srv/shared/slow --shared --content images --limit 1M")
    must(lab, "storage add common dir --path /srv/shared/common --shared")
    for node in NODES:
        until(lambda: ask(lab, f"-H {node} backup ls --storage common")[0] == 0, f"{node} has the storage")
    leave_alone(lab)
    set_aside(lab)
    backup = stay_away(lab)
    same("the lost node holds a backup and a pool", ["busy"] * 2, holds(lab, backup))

    lab.rpc().await_tasks()
    return {"same": {line: ask(lab, line)[1] for line in SAME}, "held": backup,
            **files.pack(lab, NODES, target, off=["node2"])}


def check_mark(lab):
    for node in ("node1", "node3"):
        lab.run("nft", "add table inet alone; add chain inet alone in { type filter hook input priority 0; };"
                "add rule inet alone in ip saddr & 0.0.0.255 == 0.0.0.2 drop", node=node)
    rpc = boot(lab, "node2")
    becomes("without quorum, node2 starts the guest that has no mark", "running", lambda: rpc.state("gateway"))
    until(lambda: rpc.guest("marked"), "it has the other guest")
    rpc.await_tasks()
    same("but not the recovered one", "stopped", rpc.state("marked"))
    for node in ("node1", "node3"):
        lab.run("nft", "delete table inet alone", node=node)


def check(lab, release, recorded):
    lab("up", "--apart", len(NODES))
    files.install(lab, NODES, release / "lost_nodes.tar.xz", recorded)
    for node in ("node1", "node3", "node4"):
        boot(lab, node)
    until(lambda: has_members(lab, 2), "the cluster works")
    for line, answer in recorded["same"].items():
        becomes(f"{line} answers all that it did", [], lambda: missing(answer, ask(lab, line)[1]))

    name, = lab.rpc("node3").call("node.unsaved")["definitions"]
    lib.holds("node3 has the definition that it set aside", "# never stored",
              lab.gantry("node", "unsaved", "--definition", name, node="node3"))
    same("node4 does not count the backup that its former cluster made", [True],
         [row.get("other_cluster") for row in must(lab, "-H node4 backup ls shop --storage common")])
    same("node2 holds a backup and a pool", ["busy"] * 2, holds(lab, recorded["held"]))
    check_mark(lab)
    becomes("then it is a member again", True, lambda: has_members(lab, 3))
