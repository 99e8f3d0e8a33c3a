#!/usr/bin/env python3
# long: a cluster of three is lost and returns, and a VM boots several times
"""test_sites_cycle.py - a cluster with HA and a single node go through a drill, the loss of the cluster, the recovery,
its return and the failback, with a VM and an application that keep writing. Once on a directory, once on S3."""
import applications
import buckets
import cluster
import lib
import sites
from lib import becomes, check, eventually, same
from making import MIB
from sites import Pair, Site

GUESTS = ("db", "app")
LOG_AT = 40  # MiB into the VM's disk, behind its system
# Both append a line with the word that they were last given.
VM_WRITER = f"""disk=$(ls /dev/[sv]da); n=$(dd if=$disk bs=1M skip={LOG_AT} count=1 | tr -d '\\0' | wc -l)
    while printf '%-15s\\n' $word | dd of=$disk bs=16 seek=$(({LOG_AT} * 65536 + n)) conv=notrunc,fsync; do
        n=$((n + 1)); sleep 0.5
    done"""
APPLICATION = "while busybox cat /data/word >>/data/log || true; do busybox sleep 0.2; done"


def prepare(lab):
    lab.paris, lab.berlin = Site(lab, "node1"), Site(lab, "node2", "node3", "node4")
    cluster.together(lab, [cluster.Node(lab, node) for node in lab.berlin.nodes])
    sites.prepare(lab, lab.berlin, lab.paris)
    lab.berlin.sh("mkdir /srv/shared/common")
    lab.berlin.call("storage.add", storage="common", kind="dir", path="/srv/shared/common", shared=True)

    applications.serve(lab, ["node1", "node2"])
    applications.build_small_images(lab)
    lab.sh("""set -e; cd $1; echo "$2" >main; tar cf layer.tar main
        umoci raw add-layer --image all:base --tag writer layer.tar""", applications.WORK, APPLICATION)
    applications.push(lab, "writer", "writer:1")


def in_application(site, script):
    return applications.inside(site.lab, "app", script, site.guest("app")["node"])


def read_log(site, name):
    """From the disk, so that it works for a stopped guest too."""
    guest = site.guest(name)
    disks = site.lab.rpc(guest["node"]).call("guest.disks", guest=name)["disks"]
    if name == "db":
        script = f"qemu-img convert -U $1 /tmp/disk; dd if=/tmp/disk bs=1M skip={LOG_AT} | tr -d '\\0'"
        return site.lab.sh(script, disks[0]["where"], node=guest["node"]).split()

    volume = next(disk["where"] for disk in disks if disk["disk"] == "/data")
    script = "if [ -d $1 ]; then cat $1/log; else debugfs -c -R 'cat /log' $1; fi"
    return site.lab.sh(script, volume, node=guest["node"]).split()


def keep_writing(site, word):
    lib.until(lambda: site.inside("db", "true") is not None, "the VM's agent answers")
    site.inside("db", f"kill $(cat /run/writer); word={word}; ({VM_WRITER}) >/dev/null 2>&1 & echo $! >/run/writer")
    in_application(site, f"echo {word} >/data/word")
    lib.until(lambda: word in read_log(site, "db") and word in in_application(site, "cat /data/log; /bin/busybox sync"),
              f"both have written {word}")


def states(site):
    return [site.actual_state(name) for name in GUESTS]


def protected_by_ha(site):
    return sorted(row["name"] for row in site.call("ha.list")["guests"])


def cycle(lab, pair):
    berlin, paris = pair.sites
    berlin.run("guest.create", type="vm", name="db", image="tiny", memory=160 * MIB, storage="common", tags=["prod"],
               start=True)
    berlin.run("guest.create", type="ct", name="app", template=applications.image(lab, "writer:1"), storage="common",
               volume=["/data:16M"], format="tree", bridge="none", tags=["prod"], start=True)
    for name in GUESTS:
        berlin.call("ha.add", guest=name)
    berlin.add(tags=["prod"])
    paris.add(storages=["common=local"])
    keep_writing(berlin, "saved")
    berlin.back_up()
    same("the standby site could start both", [("app", "ready", []), ("db", "ready", [])],
         [(row["name"], row["state"], row.get("obstacles", [])) for row in paris.show()["guests"]])

    rows = paris.run("cluster.site_test", site=berlin.name, test_timeout=int(lib.SLOW))["guests"]
    same("the drill boots both", ["passed", "passed"], [row["result"] for row in rows])

    keep_writing(berlin, "unsaved")
    berlin.lose_power()
    ended = paris.recover()
    check("both are recovered", ended["state"] == "done", ended)
    same("the VM by a live restore", ["live restore", "restore"],
         sorted(row["way"] for row in ended["result"]["guests"]))
    keep_writing(paris, "recovered")
    paris.rpc.await_tasks()
    for name in GUESTS:
        same(f"{name} goes on from its backup", ["recovered", "saved"], sorted(set(read_log(paris, name))))

    before = digest_disks(lab)
    berlin.power_on()
    becomes("the cluster that returns takes the originals out of HA", [], lambda: protected_by_ha(berlin))
    same("has started neither", ([None, None], before), (states(berlin), digest_disks(lab)))
    check("and has a problem", eventually(lambda: "Their originals are held" in berlin.problems()))
    check("the writes that were lost are in the originals", all("unsaved" in read_log(berlin, name) for name in GUESTS))

    keep_writing(paris, "last")
    for name in GUESTS:
        ended = paris.hand_over(name)
        check(f"{name} is handed back", ended["state"] == "done", ended)
    same("both run at home alone", (["running", "running"], [None, None]), (states(berlin), states(paris)))
    becomes("under HA again", sorted(GUESTS), lambda: protected_by_ha(berlin))
    keep_writing(berlin, "home")
    for name in GUESTS:
        left = read_log(paris, name)
        same(f"{name} has every write", ("last", left), (left[-1], read_log(berlin, name)[:len(left)]))

    berlin.back_up()
    same("nothing is wrong at either site", ("", ""), (berlin.problems(), paris.problems()))

    ended = berlin.hand_over("db")
    check("a guest under HA is handed over", ended["state"] == "done", ended)
    becomes("and leaves HA", ["app"], lambda: protected_by_ha(berlin))
    paris.rpc.await_tasks()  # the live restore
    left = read_log(berlin, "db")
    same("with every write", (None, left), (berlin.actual_state("db"), read_log(paris, "db")[:len(left)]))


def digest_disks(lab):
    """Of all that the cluster's guests have stored."""
    return lab.sh("find /srv/shared/common -type f -exec md5sum {} + | sort | md5sum")


def directory(lab):
    with Pair(lab, lab.berlin, lab.paris) as pair:
        cycle(lab, pair)


def bucket(lab):
    buckets.start_server(lab)
    with Pair(lab, lab.berlin, lab.paris, buckets.Bucket(lab, "vault", "plain").settings) as pair:
        cycle(lab, pair)


def bucket_costs(lab):
    berlin, paris = lab.berlin, lab.paris
    buckets.start_server(lab)
    with Pair(lab, berlin, paris, buckets.Bucket(lab, "locked", lock_days=1).settings):
        lib.holds("a pairing warns of Object Lock", "8640 a month", berlin.add(every="5m")["warnings"])

    with Pair(lab, berlin, paris, buckets.Bucket(lab, "plain", "plain").settings) as pair:
        paris.create_blank_vm("data")
        buckets.scribble(lab, paris.rpc, "data", 2, kib=4096)
        pair.add()
        buckets.result_of(paris.hand_over("data"))

        def transferred():
            counters = lab.sh("cat /sys/class/net/eth0/statistics/[rt]x_bytes", node=berlin.guest("data")["node"])
            return sum(map(int, counters.split()))
        before = transferred()
        berlin.run_job()
        moved = transferred() - before
        check("the first backup at the new site neither fetches nor sends its 8 MiB again",
              berlin.backups("vm/") and moved < 2 * MIB, moved)


def server_directory(lab):
    with Pair(lab, lab.berlin, lab.paris) as pair:
        lab.paris.create_blank_vm("data")
        pair.add()
        lab.paris.back_up()
        lab.paris.sh(f"touch {pair.path}/backup/.gc-status")

        ended = lab.paris.hand_over("data")
        check("a handover goes on after a backup server has come to the directory", ended["state"] == "done", ended)


def lost_node(lab):
    """`guest recover` within the cluster meets the second site."""
    berlin, paris, last = lab.berlin, lab.paris, Site(lab, "node4")
    with Pair(lab, berlin, paris) as pair:
        last.create_container("kept")
        last.create_container("taken")
        pair.add()
        berlin.back_up()
        last.lose_power()
        paris.recover(guests=["taken"])
        lib.until(lambda: not berlin.rpc.refusal("cluster.site_sync", site=paris.name), "the others go on")

        def recover():
            return berlin.gantry("guest", "recover", "node4", "--confirm", "node4", "--restore", "--replace")
        lib.until(lambda: recover().returncode == 0, recover)
        guests = berlin.call("cluster.guests")["guests"]
        same("a guest that the other site runs is not restored", ["node4"],
             [one["node"] for one in guests if one["name"].startswith("taken")])
        same("of the other and its original, only the one that runs is protected", [("kept", "running")],
             [(one["name"], one["state"]) for one in guests if one.get("site_state") == "protected"])
        last.power_on()
        becomes("the node that returns renames the original", ["kept-original", "taken"],
                lambda: sorted(one["name"] for one in last.call("guest.list")["guests"]))


lib.run_cases([directory, bucket, bucket_costs, server_directory, lost_node], nodes=4, prepare=prepare)
