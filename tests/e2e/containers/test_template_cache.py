#!/usr/bin/env python3
"""test_template_cache.py - a template is unpacked once for each storage that shares blocks."""
import json

import applications
import lib
import tenant_site
from caching import DATA, MIB, TEMPLATE, Cached
from killing import kill_rounds
from lib import becomes, check, done, holds, refused, same
from making import IMAGES
from spare_disks import stand_in

GIB = 1 << 30


def prepare(lab):
    tenant_site.prepare(lab)
    lab.sh("truncate -s 3G /srv/local/xfs.img; mkfs.xfs -q /srv/local/xfs.img; "
           "mount -m -o loop /srv/local/xfs.img /srv/xfs")
    lab.rpc().call("storage.add", storage="xfs", kind="dir", path="/srv/xfs")


def open_site(lab):
    site = Cached(lab, lab.rpc(), f"{lab('image').split()[-1]}/rootfs.tar")
    site.renew()
    return site


def on_btrfs(lab):
    open_site(lab).life("fast")


def in_directories(lab):
    open_site(lab).life("xfs")


def in_image_files(lab):
    site = open_site(lab)
    site.life("xfs", format="raw", disk=GIB)
    site.grows("xfs", format="raw")


def open_ceph(lab):
    site = open_site(lab)
    if site.rpc.refusal("storage.settings", storage="ceph"):
        lab("ceph", "node1")
        site.rpc.call("storage.add", storage="ceph", kind="rbd", pool="rbd")
    return site


def on_ceph(lab):
    site = open_ceph(lab)
    site.life("ceph", disk=GIB)

    site.create("one", "ceph", disk=GIB)
    site.create("two", "ceph", disk=GIB)
    image = f"{site.caches('ceph')[0].partition(':')[2]}.ext4"
    snapshots = json.loads(lab.run("rbd", "snap", "ls", "--all", "--format=json", image))
    same("all clones have one snapshot", 1, len(snapshots))
    site.delete("one", "two")
    site.rpc.task("volume.create", storage="ceph", name="spare", size=GIB)
    spare = next(row.split() for row in lab.gantry("volume", "ls", "ceph").splitlines() if "ceph:spare" in row)
    same("a volume that is not measured shows no use", ["GiB", "-"], spare[2:4])
    site.rpc.task("volume.delete", volume="ceph:spare", confirm="ceph:spare")
    site.delete_caches("ceph")
    same("Ceph's trash is empty", "", lab.run("rbd", "trash", "ls", "--all"))


def deleted_by_another_node(lab):
    """Ceph sees another node's deletion just before the clone, or just after it."""
    delete = ("cache=$($real ls | grep ^cache-) && $real snap purge $cache >&2 && "
              "$real rm --rbd-move-parent-to-trash-on-remove=true $cache >&2")
    site = open_ceph(lab)
    data = site.renew()
    for name, script in ("late", f'{delete}; exec $real "$@"'), ("early", f'$real "$@" && {delete}; exit'):
        site.create(f"{name}-elder", "ceph", disk=GIB)
        stand_in(lab, "rbd", f'case " $* " in *" clone "*) {script};; esac; exec $real "$@"')
        site.create(name, "ceph", disk=GIB)
        stand_in(lab, "rbd", None)

        same("the cache is gone, and each has one volume", ([], 2), (site.caches("ceph"), len(site.volumes("ceph"))))
        same("with the template's files", (data, data), (site.data(name), site.data(f"{name}-elder")))
        site.delete(name, f"{name}-elder")
    same("Ceph's trash is empty", "", lab.run("rbd", "trash", "ls", "--all"))


def larger_than_its_cache(lab):
    """The roots have 1.5 GiB, so their caches would have 1."""
    def attempts(template):
        made = [site.create(name, "roomy", template=template, format="raw", disk=1536 * MIB) for name in ("a", "b")]
        same("both have the large file", [str(GIB)] * 2, [site.inside(name, "/bin/busybox stat -c %s /zeros")
                                                          for name in ("a", "b")])
        site.delete("a", "b")
        return [site.has_unpacked(task) for task in made]

    site = open_site(lab)
    lab.sh("""set -e; cd /srv/local; truncate -s 6G roomy.img; mkfs.xfs -q roomy.img
        mount -m -o loop roomy.img /srv/roomy; truncate -s 1G zeros
        cp $1 plain.tar; tar rf plain.tar ./zeros; zstd -q1 plain.tar -o dense.tar.zst""", TEMPLATE)
    site.rpc.call("storage.add", storage="roomy", kind="dir", path="/srv/roomy")
    same("an archive whose size tells it is not tried", [False, False], attempts("/srv/local/plain.tar"))
    same("any other is tried only once", [True, False], attempts("/srv/local/dense.tar.zst"))
    lab.sh("cd /srv/local; rm plain.tar dense.tar.zst zeros")


def warnings(lab):
    site = open_site(lab)
    lab.run("python3", "-c", """if True:
        import sys, tarfile
        with tarfile.open(sys.argv[1], "a") as archive:
            member = tarfile.TarInfo("./tool")
            member.pax_headers = {"SCHILY.xattr.security.capability": "invalid"}
            archive.addfile(member)""", TEMPLATE)
    made = [site.create(name, "fast") for name in ("one", "two")]
    same("of two containers from one cache", [True, False], [site.has_unpacked(task) for task in made])
    same("each says once what it lacks", [1, 1], [str(task["result"].get("warnings")).count("unpacking the template")
                                                  for task in made])
    site.delete("one", "two")
    site.delete_caches("fast")


def explained(lab):
    site = open_site(lab)
    site.create("one", "xfs", format="raw", disk=GIB)
    site.delete("one")
    cache = site.caches("xfs")[0]
    holds("a cache says what it is", "harms no guest", lab.gantry("volume", "show", cache))
    holds("the plan to remove its storage lists it", f"Stays: {cache}", lab.gantry("storage", "rm", "xfs", "--plan"))
    site.delete_caches("xfs")


def space(lab):
    def used(path):
        return int(lab.sh("sync -f $1; df -B1 --output=used $1 | tail -n 1", path))

    site = open_site(lab)
    for storage, path in (("fast", "/srv/btrfs"), ("xfs", "/srv/xfs")):
        site.create("one", storage)
        before = used(path)
        site.create("two", storage)
        growth = used(path) - before
        check(f"a second container takes little space on {storage}", growth < DATA / 2, growth)
        site.delete("one", "two")
        site.delete_caches(storage)

    site.create("one", "local")
    same("a storage that shares no blocks has no cache", [], site.caches("local"))
    site.delete("one")


def full_storage(lab):
    site = open_site(lab)
    lab.sh("""set -e; cd /srv/local; truncate -s 160M small.img; mkfs.btrfs -q small.img
        mount -m -o loop small.img /srv/small; truncate -s 200M huge; cp $1 huge.tar; tar rf huge.tar ./huge""",
           TEMPLATE)
    site.rpc.call("storage.add", storage="small", kind="btrfs", path="/srv/small")
    refused("a template that does not fit is refused", "failed", "space", site.rpc, "guest.create",
            **site.params("huge", "small", template="/srv/local/huge.tar"))
    same("and leaves nothing", "", lab.run("ls", "-A", "/srv/small/rootdir"))
    site.create("fits", "small")
    site.delete("fits")


def at_once(lab):
    site = open_site(lab)
    names = [f"many{number}" for number in range(5)]
    started = [site.rpc.call("guest.create", **site.params(name, "fast"))["task"] for name in names]
    ended = [site.rpc.call("task.wait", task=task) for task in started]
    same("containers are created at once", ["done"] * 5, [task["state"] for task in ended])
    same("and one of them unpacks the template", 1, sum(map(site.has_unpacked, ended)))
    site.delete(*names)
    site.delete_caches("fast")


def owners_and_sizes(lab):
    site = open_site(lab)
    refused("a template that exceeds the first root", "failed", "does not fit", site.rpc, "guest.create",
            **site.params("tiny", "fast", disk=8 * MIB))
    same("leaves no cache", [], site.volumes("fast"))

    site.create("mapped", "fast", disk=64 * MIB)
    site.create("free", "fast")
    same("a root has no limit but its own", 0, site.rpc.call("guest.disks", guest="free")["disks"][0].get("size") or 0)
    site.create("plain", "fast", unprivileged=False)
    owners = [site.inside(name, "/bin/busybox stat -c %u /data") for name in ("mapped", "plain")]
    same("each ID map has its cache", (2, ["0", "0"]), (len(site.caches("fast")), owners))
    same("a copy has its own limit", 64 * MIB, site.rpc.call("guest.disks", guest="mapped")["disks"][0]["size"])
    refused("one that is too small is refused", "failed", "does not fit", site.rpc, "guest.create",
            **site.params("tiny", "fast", disk=8 * MIB))

    unused = [one["volume"] for one in site.rpc.call("volume.list", storage="fast", unused=True)["volumes"]]
    same("caches count as unused volumes", site.caches("fast"), unused)

    cache = site.caches("fast")[0]
    refused("a cache cannot be attached", "params", "cache", site.rpc, "guest.disk_attach", guest="plain", volume=cache,
            path="/mnt")
    refused("nor changed", "params", "cache", site.rpc, "volume.resize", volume=cache, size=GIB)
    site.delete("mapped", "free", "plain")
    site.delete_caches("fast")
    same("nothing is left", [], site.volumes("fast"))


def tenants(lab):
    site = open_site(lab)
    lab.run("cp", TEMPLATE, f"{IMAGES}/template/cache/public.tar")
    anna = tenant_site.tenant(lab, "anna", disk=200 * MIB)
    lab.run("runuser", "-u", "anna", "--", "gantry", "image", "put", TEMPLATE, "local")

    def create(name, template, size):
        return site.params(name, "fast", template=template, disk=size * MIB)

    done("a tenant creates a container from her upload", anna, "guest.create", **create("own", "large.tar", 64))
    same("which gets no cache", [], site.caches("fast"))
    before = tenant_site.usage(anna)["disk"]
    done("and one from a public template", anna, "guest.create", **create("public", "public.tar", 64))
    same("whose cache is not hers", (1, 64 * MIB), (len(site.caches("fast")), tenant_site.usage(anna)["disk"] - before))
    refused("her quota holds", "limit", "quota", anna, "guest.create", **create("more", "public.tar", 100))

    cache = site.caches("fast")[0]
    refused("she cannot delete the cache", "not-allowed", "", anna, "volume.delete", volume=cache, confirm=cache)
    check("nor see it", "cache-" not in str(anna.call("volume.list")))
    site.delete("own", "public")
    site.delete_caches("fast")


def of_applications(lab):
    site = open_site(lab)
    applications.serve(lab, ["node1"])
    applications.build_small_images(lab)
    image = applications.image(lab, "app:latest")

    applications.push(lab, "1", "app:latest")
    first, second = (site.create(name, "fast", template=image) for name in ("one", "two"))
    same("only the first application unpacks its image", [True, False],
         [site.has_unpacked(first), site.has_unpacked(second)])
    becomes("the second runs with the image's command and user", "1,",
            lambda: applications.inside(lab, "two", "/bin/busybox cat /data/starts"))

    applications.push(lab, "2", "app:latest")
    site.create("three", "fast", template=image)
    becomes("a tag that has moved gives the new image", "2,",
            lambda: applications.inside(lab, "three", "/bin/busybox cat /data/starts"))
    done("an application from the cache is updated", site.rpc, "guest.update", guest="two", trial=0, leave_data=True)
    site.delete("one", "two", "three")
    site.delete_caches("fast")


def expiry(lab):
    site = open_site(lab)
    data = site.renew()
    site.create("old", "fast")
    lab.sh("touch -d '8 days ago' /var/lib/gantry/template-caches/*")
    unused = site.caches("fast")
    site.renew()
    site.create("new", "fast")
    used = sorted(set(site.caches("fast")) - set(unused))

    site.rpc = lab.agent_restart()
    becomes("a cache that was not used for a week goes by itself, and no other", used, lambda: site.caches("fast"))
    same("its container keeps its files", data, site.data("old"))
    site.delete("old", "new")
    site.delete_caches("fast")


def kills(lab):
    site = open_site(lab)

    def ready():
        if site.rpc.guest("killed"):
            site.rpc.task("guest.delete", guest="killed", confirm="killed", all_disks=True, unused=True)
        site.renew()
        return site.params("killed", "fast")

    def wrong():
        """Hidden names are those of unfinished volumes."""
        return lab.sh("cd /srv/btrfs/rootdir; ls -A | grep '^[.]'; "
                      "for tree in *; do [ $(stat -c %s $tree/data) = $1 ] || echo $tree; done", DATA)

    kill_rounds("a container", site.rpc, "guest.create", lib.rounds(20, 3), lib.chance(), ready, wrong)
    ready()
    site.delete_caches("fast")


lib.run_cases([on_btrfs, in_directories, in_image_files, on_ceph, deleted_by_another_node, larger_than_its_cache,
               warnings, explained, space, at_once, owners_and_sizes, tenants, of_applications,
               expiry, full_storage, kills], prepare=prepare)
