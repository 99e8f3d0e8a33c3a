#!/usr/bin/env python3
"""test_proxmox_monitors.py - what monitors read of Proxmox's API: each answer has its members, each task one ID, and a
cluster shows its faults and no others."""
import time

import lib
from access import routes
from lib import becomes, check, same, until
from making import IMAGES
from proxmox_monitors import NODE, Site, home_assistant, pulse, pvetui, run
from proxmox_schema import NOT_ASKED, SHAPES, faults

LOCAL = f"{NODE}/storage/local"
GUESTS = {"qemu": 102, "lxc": 103}


def shown(site):
    return [home_assistant(site.admin), pulse(site.viewer), pvetui(site.admin)]


def healthy(site):
    same("the job succeeds", "done", site.run_job())
    run(site.rpc, "guest.snapshot", guest="db", name="s")
    run(site.rpc, "replica.run", guest="db")
    becomes("a replica lacks a snapshot", True, lambda: site.rpc.call("replica.list")["replicas"][0].get("partial"))
    run(site.rpc, "backup.run", guest="db")
    becomes("no monitor shows a fault", [set()] * 3, lambda: shown(site))
    becomes("nor does pvesr", "OK", lambda: site.lab.run("pvesr", "status").split()[-1])


def node_facts(site):
    lab, began = site.lab, int(time.time())
    lab.sh("printf 'search lab.example b.example\\nnameserver 127.0.0.2\\nnameserver 127.0.0.3\\n' >/tmp/resolver; "
           "mount --bind /tmp/resolver /etc/resolv.conf", node="node2")
    clock, dns, certificates, pci = site.viewer.get(
        "/nodes/node2/time", "/nodes/node2/dns", f"{NODE}/certificates/info",
        f"{NODE}/hardware/pci?pci-class-blacklist=")
    lab.run("umount", "/etc/resolv.conf", node="node2")

    check("a viewer reads a node's clock", began <= clock["time"] <= time.time(), clock)
    same("its resolver", {"search": "lab.example", "dns1": "127.0.0.2", "dns2": "127.0.0.3"}, dns)
    same("its PCI devices", lab.sh("ls /sys/bus/pci/devices || true").split(), [device["id"] for device in pci])

    end = lab.sh('date +%s -d "$(openssl x509 -in /var/lib/gantry-api/api.pem -noout -enddate | cut -d= -f2)"')
    same("and its certificate", [(site.rpc.call("api.status")["fingerprint"], int(end), True)],
         [(one["fingerprint"], one["notafter"], "node1" in one["san"]) for one in certificates])
    same("a node without the API has none", [], site.viewer("/nodes/node2/certificates/info"))
    same("no Ceph is no healthy Ceph", 500, site.viewer.ask(["/cluster/ceph/status"])[0][0])


def tasks(site):
    """Each kind of call whose task has another method or object than its UPID says."""
    api, lab = site.admin, site.lab
    volume = api.post(f"{LOCAL}/content", filename="vm-900-disk-0.raw", vmid=900, size="1M")
    lab.sh('printf data | dd conv=notrunc status=none of="$(pvesm path $1)"', volume)
    run(site.rpc, "guest.start", guest="good", paused=True)

    upids = [api.task(f"{NODE}/suspendall"),
             api.task(f"{NODE}/vzdump", vmid=100, storage="local"),
             api.task(f"{NODE}/qemu/100/status/stop"),
             api.task(f"{NODE}/apt/update"),
             api.task(f"{LOCAL}/content/{volume}", target="901/vm-901-disk-0.raw"),
             api.task(f"{NODE}/lxc/104/migrate", target="node2", restart=1)]
    same("the calls return Proxmox's types and IDs",
         ["suspendall:", "vzdump:100", "qmstop:100", "aptupdate:", "imgcopy:", "vzmigrate:104"],
         [":".join(upid.split(":")[5:7]) for upid in upids])

    same("suspendall hibernates VMs, and spares containers", ["saved", "running"],
         [site.rpc.call("guest.show", guest=name)["detail"]["state"] for name in ("good", "box")])
    lab.gantry("guest", "start", "good", "--paused")
    run(site.rpc, "guest.stop", guest="good")
    same("a copy has the data", "data", lab.sh('head -c4 "$(pvesm path local:901/vm-901-disk-0.raw)"'))
    status, answer = api.send("POST", f"{LOCAL}/content/{volume}", target="vm-902-disk-0", target_node="node2")
    same("but does not reach another node's local storage", (400, ["target_node"]), (status, list(answer["errors"])))
    becomes("a stopped container migrates with restart=1", [(104, "stopped")],
            lambda: [(one["vmid"], one["status"]) for one in api("/nodes/node2/lxc")])

    def unlisted():
        answers = api.ask(["/cluster/tasks", f"{NODE}/tasks?limit=0"])
        return [set(upids) - {task["upid"] for task in body["data"] or []} for _, body in answers]
    becomes("the lists have the returned IDs", [set(), set()], unlisted)
    site.rpc = lab.agent_restart()
    becomes("also after a restart of the agent", [set(), set()], unlisted)

    (_, whole), (_, page), (_, filtered) = api.ask(
        [f"{NODE}/tasks?{query}" for query in ("limit=0", "start=1&limit=2", "start=1&limit=2&since=1")])
    same("a page has its rows, and the total of all", (whole["data"][1:3], len(whole["data"])),
         (page["data"], page["total"]))
    same("also with a filter that all pass", page, filtered)
    until(lambda: site.rpc.call("cluster.status")["store"]["state"] == "working", "the agent has its store")


def fill_lists(site):
    """Gives each list an item."""
    api, rule = site.admin, {"type": "in", "action": "ACCEPT"}
    api.post("/pools", poolid="x")
    api.send("PUT", "/pools/x", vms=100)
    api.post("/cluster/ha/groups", group="x", nodes="node1")
    api.post("/cluster/ha/rules", rule="x", type="node-affinity", resources="vm:100", nodes="node1")
    api.post("/cluster/sdn/zones", zone="x", type="simple")
    api.post("/cluster/sdn/vnets", vnet="x", zone="x")
    api.post("/cluster/sdn/vnets/x/subnets", subnet="10.9.0.0/24", type="subnet")
    api.post("/cluster/firewall/groups", group="xx")
    api.post("/cluster/firewall/groups/xx", **rule)
    api.post(f"{NODE}/firewall/rules", **rule)
    for path in ("/cluster", *(f"{NODE}/{kind}/{number}" for kind, number in GUESTS.items())):
        api.post(f"{path}/firewall/rules", **rule)
        api.post(f"{path}/firewall/aliases", name="xx", cidr="10.8.0.0/24")
        api.post(f"{path}/firewall/ipset", name="xx")
        api.post(f"{path}/firewall/ipset/xx", cidr="10.8.0.1")


def paths_of(route, volumes, upid):
    values = {"node": "node1", "storage": "local", "roleid": "admin", "userid": "root@pam", "pos": 0, "upid": upid,
              "id": "102-0" if "replication" in route else "two", "group": "xx" if "firewall" in route else "x",
              "name": "xx", "cidr*": "10.8.0.1", "subnet": "x-10.9.0.0-24", "snapname": "s", "service": "sshd",
              **dict.fromkeys(("poolid", "rule", "zone", "vnet"), "x")}
    query = {"rrddata": "?timeframe=hour", "prunebackups": "?prune-backups=keep-last=1",
             "extractconfig": f"?volume={volumes[-1]}"}.get(route.rpartition("/")[2], "")
    kinds = [kind for kind in GUESTS if "{kind}" in route or f"{{{kind}}}" in route] or ["qemu"]
    return {route.format(**values, **{"volume*": volume}, kind=kind, qemu=kind, lxc=kind, vmid=GUESTS[kind]) + query
            for kind in kinds for volume in volumes}


def schema(site):
    spared = tuple(" ".join(NOT_ASKED.values()).split())
    same("every reading route has a shape, or a reason", set(),
         {path for verb, path in routes() if verb == "GET" and not path.endswith(spared)} ^ set(SHAPES))

    fill_lists(site)
    volumes = [{row["content"]: row["volid"] for row in site.admin(f"{LOCAL}/content")}[content]
               for content in ("images", "iso", "backup")]
    upid = site.admin(f"{NODE}/tasks")[0]["upid"]
    asked = [(path, shape) for route, shape in SHAPES.items() for path in paths_of(route, volumes, upid)]

    def lacking():
        answers = site.admin.ask([path for path, _ in asked])
        return sorted({fault for (path, shape), (status, body) in zip(asked, answers)
                       for fault in (faults(shape, body["data"], path) if status == 200 else [f"{path}: {body}"])})
    becomes(f"{len(asked)} answers have their members", [], lacking)


def failed_job(site):
    site.offer_update()
    update = site.viewer(f"{NODE}/apt/update")[0]
    same("an update has apt's description", ["a test", "net", "important"],
         [update[name] for name in ("Description", "Section", "Priority")])

    site.remove_disk("bad")
    same("the job fails for its first guest", "failed", site.run_job())
    becomes("each monitor shows the job and the update", [{"backup on node1", "update nftables"}] * 3,
            lambda: shown(site))


def damaged_backup(site):
    backup = site.rpc.call("backup.list", storage="local", of="db")["backups"][0]["id"]

    def verification():
        return site.viewer(f"{LOCAL}/content?content=backup&vmid=102")[0].get("verification", {}).get("state")
    run(site.rpc, "backup.verify", storage="local")
    becomes("a verified backup is ok", "ok", verification)

    site.lab.sh('printf damaged | dd conv=notrunc bs=1 seek=4096 of="$(ls "$1"/*.fidx)"', f"{IMAGES}/backup/{backup}")
    site.rpc.task("backup.verify", storage="local")
    becomes("a damaged one has failed", "failed", verification)


def failed_storage(site):
    lab = site.lab
    lab.sh("mkdir /srv/local/gone && gantry storage add gone dir --path /srv/local/gone --nodes node1")
    until(lambda: [row for row in site.viewer(f"{NODE}/storage?storage=gone") if row["active"]], "it is active")
    lab.sh("mv /srv/local/gone /srv/local/moved && touch /srv/local/gone")

    def states():
        status, resources = site.viewer.get(f"{NODE}/storage/gone/status", "/cluster/resources?type=storage")
        return status["active"], {row["id"] for row in resources if row["status"] != "available"}
    becomes("a failed storage is inactive, and no other", (0, {"storage/node1/gone"}), states)
    site.rpc.call("storage.remove", storage="gone", confirm="gone")


def failed_replica(site):
    def state():
        status = site.viewer(f"{NODE}/replication/102-0/status")
        return status["fail_count"], "error" in status

    site.remove_disk("db")
    site.rpc.task("replica.run", guest="db")
    becomes("a failed replica has an error and a count", (1, True), state)


def dead_node(site):
    site.lose_node()
    common = {"backup on node1", "update nftables", "node node2"}
    becomes("Home Assistant shows just the faults", common, lambda: home_assistant(site.admin))
    becomes("so does Pulse", common | {"replica 102-0", "damaged backup of 102"}, lambda: pulse(site.viewer))
    becomes("and pvetui, with each failed task", common | {"backup.verify on node1", "replica.run on node1"},
            lambda: pvetui(site.admin))


def test(lab):
    site = Site(lab)
    for part in (healthy, node_facts, tasks, failed_job, schema, damaged_backup, failed_storage, failed_replica,
                 dead_node):
        part(site)


if __name__ == "__main__":
    lib.run(test, nodes=2, cluster=True)
