#!/usr/bin/env python3
"""test_tree_copies.py - moves, clones, snapshots, rollbacks and migrations keep all of a container's files."""
import lib
from lib import done, holds, refused, same
from making import IMAGES, MIB, media

FILL = r"""set -e; cd "$1"; mkdir -p srv; cd srv
btrfs -q subvolume create db; echo precious >db/f; btrfs qgroup limit 30M db
odd=db/deep/$(printf 'a b\377'); mkdir db/deep; btrfs -q subvolume create "$odd"; echo inner >"$odd/f"
btrfs -q subvolume snapshot -r db frozen
mkdir sealed; btrfs -q subvolume create sealed/in; btrfs -q subvolume create sealed/in/most
echo kept >sealed/in/most/f; btrfs property set sealed/in ro true; touch -d 2001-02-03 sealed; chattr +i sealed
mkdir journal; chattr +C journal; echo log >journal/f
echo x >tagged; setfattr -n user.tag -v one tagged; setfattr -n trusted.t -v two tagged
setfattr -n security.capability -v 0x0100000200200000000000000000000000000000 tagged
ln tagged linked; setfacl -m u:100033:rw tagged; mkdir shared; setfacl -d -m g:100033:rwx shared
truncate -s 1G sparse; echo end >>sparse; mkfifo pipe; ln -s /nowhere dangling
echo packed >packed; chattr +c packed
echo fixed >db/fixed; chattr +i db/fixed; mkdir logs; echo line >logs/f; chattr +a logs/f logs
"""
# All that every kind of storage must keep.
DESCRIBE = r"""cd "$1/srv"; export LC_ALL=C
{ find . ! -type d -printf '%p %y %m %U:%G %s %n %T@ %l\n'; find . -type d -printf '%p %m %U:%G\n'
  find . -type f -size -2 -exec md5sum {} +; getfattr -d -m - -e hex tagged shared
  stat -c '%n %Y' sealed; lsattr -dl sealed db/fixed logs logs/f tagged | grep -oE '^[^ ]+|Immutable|Append_Only'
  [ "$(stat -c %b sparse)" -lt 100 ] && echo holes; } | sort | cat -v
"""
# And what only btrfs can.
DESCRIBE_BTRFS = r"""cd "$1/srv"; export LC_ALL=C
{ find . -type d -inum 256; btrfs property get frozen ro; btrfs property get sealed/in ro
  lsattr -dl journal journal/f packed
  btrfs qgroup show -rf --raw db | awk 'END { print "limit", $4 }'; } | sort | cat -v
"""


def root_of(rpc, guest):
    return rpc.call("guest.disks", guest=guest)["disks"][0]["where"]


def limits(rpc):
    return {volume["name"]: volume["size"] for volume in rpc.call("storage.show", storage="fast")["volumes"]}


def subvolume_field(lab, path, name):
    return lab.sh(f"btrfs subvolume show {path} | sed -n 's/^\\s*{name}:\\s*//p'")


def warnings(task):
    return (task.get("result") or {}).get("warnings", [])


def prepare(lab, rpc):
    for node in ("node1", "node2"):
        lab.sh("mkdir -p /srv/btrfs && truncate -s 1G /srv/local/btrfs.img && mkfs.btrfs -q /srv/local/btrfs.img && "
               "mount -o loop /srv/local/btrfs.img /srv/btrfs && btrfs quota enable /srv/btrfs", node=node)
    media(lab)
    rpc.call("storage.add", storage="fast", kind="btrfs", path="/srv/btrfs")
    done("a container on btrfs", rpc, "guest.create", type="ct", name="box", number=100, template="busybox",
         storage="fast", disk=50 * MIB)


def snapshots(lab, rpc, whole):
    root = root_of(rpc, "box")
    done("a snapshot before it has subvolumes", rpc, "guest.snapshot", guest="box", name="plain")
    lab.sh(FILL, root)
    whole.update(files=lab.sh(DESCRIBE, root), btrfs=lab.sh(DESCRIBE_BTRFS, root))
    holds("the original has holes", "holes", whole["files"])
    holds("and a nested limit", f"limit {30 * MIB}", whole["btrfs"])
    done("a snapshot with them", rpc, "guest.snapshot", guest="box", name="full")
    done("back to the first", rpc, "guest.rollback", guest="box", snapshot="plain")
    same("which has none", "", lab.sh(f"ls {root}/srv 2>/dev/null; true"))
    done("back to the second", rpc, "guest.rollback", guest="box", snapshot="full")
    is_whole("after a rollback", lab, root, whole)
    same("the root keeps its limit", 50 * MIB, limits(rpc)["rootdir/ct-100-disk-0"])
    done("it grows", rpc, "guest.disk_resize", guest="box", disk="/", size=10 * MIB, grow=True)
    same("the file system has no limit for that", "none",
         lab.sh("btrfs qgroup show -r /srv/btrfs | awk '$1 == \"0/5\" { print $4 }'"))
    for name in ("plain", "full"):
        done(f"the snapshot {name} is deleted", rpc, "guest.snapshot_delete", guest="box", snapshot=name)
    same("nothing is left of them", "ct-100-disk-0", lab.sh("ls -A /srv/btrfs/rootdir"))


def is_whole(when, lab, root, whole, node="node1", btrfs=True):
    same(f"{when} files, attributes, ACLs, flags and holes are there", whole["files"],
         lab.sh(DESCRIBE, root, node=node))
    if btrfs:
        same(f"{when} subvolumes and their limits are", whole["btrfs"], lab.sh(DESCRIBE_BTRFS, root, node=node))


def clones(lab, rpc, whole):
    task = done("a clone", rpc, "guest.clone", guest="box", name="twin", number=101)
    same("without a warning", [], warnings(task))
    root = root_of(rpc, "twin")
    is_whole("in a clone", lab, root, whole)
    same("it has the limit", 60 * MIB, limits(rpc)["rootdir/ct-101-disk-0"])

    for part in ("", "/srv/db", "/srv/sealed/in/most"):
        same(f"{part or '/'} is a btrfs snapshot of the original",
             subvolume_field(lab, root_of(rpc, "box") + part, "UUID"), subvolume_field(lab, root + part, "Parent UUID"))

    lab.sh(f"mount -t tmpfs none {root}/tmp")
    refused("a clone does not leave a mount behind", "state", f"mounted on {root}/tmp", rpc, "guest.clone",
            guest="twin", name="third")
    refused("nor does a snapshot", "state", f"mounted on {root}/tmp", rpc, "guest.snapshot", guest="twin", name="no")
    refused("a mount in it is not left behind", "state", f"mounted on {root}/tmp", rpc, "guest.disk_move",
            guest="twin", disk="/", storage="local")
    lab.sh(f"umount {root}/tmp; mkdir /srv/poor; mount -t ramfs none /srv/poor")
    moved = lab.try_run("gantry", "guest", "disk-move", "twin", "/", "local", "--format", "tree")
    lib.succeeds("it moves to ext4", moved)
    holds("the command line warns of the subvolume", "Warning: the btrfs subvolume /srv/db is a plain", moved.stderr)
    holds("and of the limit", "is not limited to 60.0", moved.stderr)
    root = root_of(rpc, "twin")
    is_whole("on ext4", lab, root, whole, btrfs=False)
    done("a snapshot there", rpc, "guest.snapshot", guest="twin", name="one")
    done("and a rollback", rpc, "guest.rollback", guest="twin", snapshot="one")
    is_whole("after it", lab, root, whole, btrfs=False)
    done("the snapshot goes, with its immutable files", rpc, "guest.snapshot_delete", guest="twin", snapshot="one")

    rpc.call("storage.add", storage="poor", kind="dir", path="/srv/poor")
    lab.sh(f"rm {root}/srv/sparse")
    refused("a file system without ACLs is refused", "failed", "not supported", rpc, "guest.disk_move", guest="twin",
            disk="/", storage="poor")
    lab.sh(f"cd {root}/srv; setfacl -b tagged shared")
    refused("and one without attributes", "storage", "cannot get its extended attribute", rpc, "guest.disk_move",
            guest="twin", disk="/", storage="poor")
    lab.sh(f"rm {root}/srv/tagged {root}/srv/linked")
    refused("and one without flags", "storage", "cannot get its flags", rpc, "guest.disk_move", guest="twin", disk="/",
            storage="poor")
    same("and the original stays", (root, ""), (root_of(rpc, "twin"), lab.sh("ls -A /srv/poor/rootdir")))
    lab.sh(f"cd {root}; for i in 1 2 3; do d=$(printf 'long-name/%.0s' $(seq 300)); mkdir -p $d; cd -P $d; done")
    done("it is deleted", rpc, "guest.delete", guest="twin", confirm="twin", all_disks=True)
    same("with immutable and deep files", "", lab.sh(f"ls -A {IMAGES}/rootdir"))


def migration(lab, rpc, whole):
    root = root_of(rpc, "box")
    rpc.task("guest.disk_add", guest="box", size=MIB, format="tree", path="/old", storage="local")
    rpc.task("guest.disk_detach", guest="box", disk="/old")
    done("the container starts", rpc, "guest.start", guest="box")
    task = done("and migrates", rpc, "guest.migrate", guest="box", node="node2", mode="restart")
    same("only its unused volume stays", ["unused0 is not migrated: local:rootdir/ct-100-disk-0 stays on node1"],
         warnings(task))
    is_whole("on the other node", lab, root, whole, node="node2")
    same("it has its limit there", 60 * MIB, limits(lab.rpc("node2"))["rootdir/ct-100-disk-0"])
    same("and has left nothing", "", lab.sh("ls -A /srv/btrfs/rootdir"))


def test(lab):
    rpc, whole = lab.rpc(), {}
    prepare(lab, rpc)
    snapshots(lab, rpc, whole)
    clones(lab, rpc, whole)
    migration(lab, rpc, whole)


lib.run(test, nodes=2, cluster=True)
