"""second_site.py - two single nodes that are each other's second site, after a handover and an adoption."""
import files
import lib
from answers import TINY_TEMPLATE, missing, must
from lib import same
from making import MIB
from sites import Site

NODES = ["node1", "node2"]
SAME = ["-H node1 backup ls --storage vault", "-H node2 backup ls --storage common", "-H node1 cluster guests",
        "-H node2 cluster guests"]


def pair(lab):
    berlin, paris = Site(lab, "node1"), Site(lab, "node2")
    berlin.name, berlin.other, paris.name, paris.other = "berlin", paris, "paris", berlin
    berlin.storage = paris.storage = "vault"
    return berlin, paris


def disk_io(site, guest, command):
    return site.lab.try_run("qemu-io", "-c", command, site.call("guest.disks", guest=guest)["disks"][0]["where"],
                            node=site.node)


def adopt(lab, berlin, paris):
    berlin.run("guest.create", type="vm", name="lent", number=200, disk=MIB, memory=32 * MIB, storage="local")
    berlin.run("backup.run", guest="lent", storage="common")
    paris.run("backup.restore_all", storage="common", to="local", guests=["vm/200"])
    must(lab, "-H node2 backup adopt " + paris.call("backup.list", storage="common")["backups"][0]["cluster"])


def record(lab, target):
    berlin, paris = pair(lab)
    lab.gantry("backup", "key-import", "both", "-", node="node2",
               input=berlin.gantry("backup", "key-create", "both").stdout)
    lab.sh(TINY_TEMPLATE + "mkdir /srv/shared/vault /srv/shared/common")
    for site in (berlin, paris):
        for name in ("vault", "common"):
            site.call("storage.add", storage=name, kind="dir", path=f"/srv/shared/{name}", shared=True,
                      content=["backup"])
        site.call("backup.encrypt", storage="vault", key="both")

    berlin.run("guest.create", type="ct", name="web", template="/tmp/root.tar.gz", storage="local", tags=["prod"])
    berlin.create_blank_vm("db")
    for site in (berlin, paris):
        site.add(tags=["prod"])
    berlin.back_up()
    same("a guest is handed over", "done", berlin.hand_over("db")["state"])
    paris.rpc.await_tasks()
    disk_io(paris, "db", "write -P 7 0 4k").check_returncode()
    paris.back_up()
    adopt(lab, berlin, paris)

    for site in (berlin, paris):
        site.rpc.await_tasks()
    return {"same": {line: must(lab, line) for line in SAME}, **files.pack(lab, NODES, target)}


def check(lab, release, recorded):
    lab("up", "--apart", len(NODES))
    files.install(lab, NODES, release / "second_site.tar.xz", recorded)
    berlin, paris = pair(lab)
    for site in (berlin, paris):
        site.power_on()
    for line, answer in recorded["same"].items():
        if "backup ls" in line:  # a site replaces its record
            answer = [row for row in answer if "/host/" not in row["id"]]
        lib.becomes(f"{line} answers all that it did", [], lambda: missing(answer, must(lab, line)))

    same("the adopted backup is not another cluster's", [False],
         [row.get("other_cluster", False) for row in paris.call("backup.list", storage="common")["backups"]])
    lib.fails("the original does not start", berlin.gantry("guest", "start", "db"))
    for site in (berlin, paris):
        site.sync()
    same("the guest is handed back", "done", paris.hand_over("db")["state"])
    berlin.rpc.await_tasks()
    lib.succeeds("with what it wrote at the other site", disk_io(berlin, "db", "read -P 7 0 4k"))

    berlin.lose_power()
    same("another is recovered from the release's backup", "done", paris.recover(guests=["web"])["state"])
    same("with its files", "precious\n", paris.read_root("web", "/srv/data"))
