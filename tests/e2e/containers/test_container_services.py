#!/usr/bin/env python3
# long: it builds images of nginx, PostgreSQL and redis, and waits for a silent registry
"""test_container_services.py - real applications keep their data through a crash, updates, a restore and a migration.

The images have this machine's programs and their libraries, with the entry points, users, volumes and stop signals of
the usual images."""
import collections
import glob

import applications
import lib
from applications import MIB, WORK, definition, disks, image, inside
from lib import becomes, done, refused, same

NODES = ["node1", "node2", "node3"]
PG = max(glob.glob("/usr/lib/postgresql/*/bin/postgres")).removesuffix("/bin/postgres")
Service = collections.namedtuple("Service", "name programs setup entry config data process write read")

NGINX = Service(
    name="nginx", programs="/usr/sbin/nginx", data="/usr/share/nginx/html", process="nginx",
    setup="""mkdir -p etc/nginx usr/share/nginx/html var/log/nginx var/lib/nginx; echo welcome >usr/share/nginx/html/i
        ln -s /dev/stdout var/log/nginx/access.log; ln -s /dev/stderr var/log/nginx/error.log
        echo 'user nginx; error_log /var/log/nginx/error.log notice; events {}
            http { server { listen 80; root /usr/share/nginx/html; } }' >etc/nginx/nginx.conf""",
    entry='exec "$@"',
    config=["--config.stopsignal=SIGQUIT", "--config.cmd=nginx", "--config.cmd=-g", "--config.cmd=daemon off;"],
    write="test -s /usr/share/nginx/html/i && echo {} >/usr/share/nginx/html/i",
    read="wget -Y off -qO- http://127.0.0.1/i")

PSQL = "PGPASSWORD=sesame psql -h 127.0.0.1 -U postgres -Atqc"
POSTGRES = Service(
    name="postgres", data="/var/lib/postgresql/data", process="postgres",
    programs=" ".join(f"{PG}/{path}" for path in
                      ("bin/postgres", "bin/initdb", "bin/psql", "lib/plpgsql.so", "lib/dict_snowball.so")),
    setup=f"""cp -r --parents {PG.replace('/lib/', '/share/')} /usr/share/zoneinfo/Etc .
        rm -rf usr/share/postgresql/*/man; install -d -o 999 -g 999 -m 700 var/lib/postgresql/data run/postgresql""",
    entry="""[ "$(id -u)" != 0 ] || exec nsenter -F -S 999 -G 999 -- "$0" "$@"
        if [ ! -s "$PGDATA/PG_VERSION" ]; then
            echo "${POSTGRES_PASSWORD:?the superuser needs a password}" >/tmp/password
            initdb --no-sync --wal-segsize=1 --auth=scram-sha-256 --pwfile=/tmp/password
        fi
        exec "$@" """,
    config=["--config.stopsignal=SIGINT", "--config.env=PGDATA=/var/lib/postgresql/data", "--config.cmd=postgres",
            f"--config.env=PATH=/bin:{PG}/bin", "--config.volume=/var/lib/postgresql/data"],
    write=PSQL + """ "drop table if exists t; create table t as select '{}'" """, read=PSQL + " 'table t'")

REDIS = Service(
    name="redis", programs="/usr/bin/redis-check-rdb /usr/bin/redis-cli", data="/data", process="redis-server",
    setup="mv usr/bin/redis-check-rdb usr/bin/redis-server; install -d -o 999 -g 999 data",
    entry='exec "$@"',
    config=["--config.user=redis", "--config.workingdir=/data", "--config.volume=/data", "--config.cmd=redis-server"],
    write="redis-cli -e set word {} && redis-cli -e save", read="redis-cli get word")


def prepare(lab):
    applications.serve(lab, NODES)
    applications.build_small_images(lab)
    applications.add_btrfs(lab, NODES)
    lab.gantry("storage", "add", "common", "dir", "--path", "/srv/shared", "--shared")


def build(lab, service):
    """The tag `bad` gives the program an option that it does not know."""
    lab.sh("""set -e; cd $1; name=$2 programs=$3 setup=$4 entry=$5; shift 5; umask 022; mkdir $name; cd $name
        mkdir -p bin etc run var; mkdir -m 1777 tmp; ln -s ../run var/run; cp "$(command -v busybox)" bin
        for applet in sh id nsenter wget; do ln -s busybox bin/$applet; done
        cp -L --parents $programs $(ldd $programs | grep -o '/[^ ]* (' | tr -d ' (' | sort -u) .
        printf 'root:x:0:0::/root:/bin/sh\\n%s:x:999:999::/:/bin/sh\\n' $name >etc/passwd
        printf 'root:x:0:\\n%s:x:999:\\n' $name >etc/group
        printf '#!/bin/sh -e\\n%s\\n' "$entry" >docker-entrypoint.sh; chmod +x docker-entrypoint.sh; eval "$setup"
        cd ..; tar cf layer.tar -C $name .; umoci new --image all:$name; umoci raw add-layer --image all:$name layer.tar
        umoci config --image all:$name --config.entrypoint /docker-entrypoint.sh "$@"
        umoci config --image all:$name --tag $name-bad "$@" --config.cmd=--unknown=1
        for tag in 1 2; do
            echo $tag >version; tar cf layer.tar version
            umoci raw add-layer --image all:$name --tag $name-$tag layer.tar
        done""", WORK, service.name, service.programs, service.setup, service.entry, *service.config)
    for tag in ("1", "2", "bad"):
        applications.push(lab, f"{service.name}-{tag}", f"{service.name}:{tag}")


def life(lab, service, *options):
    rpc, name = lab.rpc(), service.name

    def run(script, node="node1"):
        return inside(lab, name, f"export PATH=/bin:/usr/bin:{PG}/bin; {script}", node)

    def write(word):
        lib.until(lambda: run(service.write.format(word) + " && echo written").endswith("written"), f"{name} writes")

    def serves(when, version, word, node="node1"):
        becomes(f"{name} has its data {when}", f"{version}\n{word}", lambda: run(f"cat /version; {service.read}", node))

    build(lab, service)
    lab.gantry("ct", "create", name, "--node", "node1", "--template", image(lab, f"{name}:1"), "--bridge", "none",
               "--env", "POSTGRES_PASSWORD=sesame", "--volume", f"{service.data}:100M", "--restart", "on-failure",
               "--start", *options)
    write("first")
    serves("when it is new", 1, "first")
    same("it crashes", "killed", run(f"killall -9 {service.process} && echo killed"))
    serves("after that", 1, "first")

    lab.gantry("guest", "update", name, "--template", image(lab, f"{name}:2"), "--trial", "3")
    serves("after an update", 2, "first")
    write("second")
    before = definition(lab, name), disks(rpc, name)
    failed = lab.try_gantry("guest", "update", name, "--template", image(lab, f"{name}:bad"), "--trial", "200")
    lib.fails("an update to a bad version fails", failed)
    lib.holds("with the program's status", "status 1", failed.stderr)
    serves("after that", 2, "second")
    same("and nothing has changed", before, (definition(lab, name), disks(rpc, name)))

    backup = done("it is backed up", rpc, "backup.run", guest=name)["result"]["backup"]
    done("the backup passes its test", rpc, "backup.test", backup=backup)
    write("third")
    done("it shuts down", rpc, "guest.shutdown", guest=name)
    done("the backup is restored", rpc, "backup.restore", backup=backup, over=name)
    done("it starts", rpc, "guest.start", guest=name)
    serves("as it was saved", 2, "second")

    done("it migrates", rpc, "guest.migrate", guest=name, node="node2", mode="restart", with_disks=True)
    serves("on node2", 2, "second", "node2")
    other = lab.rpc("node2")
    other.await_tasks()
    plan = other.task("guest.update_plan", guest=name, force=True)["result"]
    same("which still knows the image and its files", (plan["digest"], []), (plan["old_digest"], plan["outside"]))
    done("it shuts down there", other, "guest.shutdown", guest=name)


def nginx(lab):
    life(lab, NGINX, "--storage", "local")


def postgres(lab):
    life(lab, POSTGRES, "--storage", "local", "--format", "raw", "--disk", "128M")


def redis(lab):
    life(lab, REDIS, "--storage", "fast", "--disk", "100M")


def create_small(lab, name, storage, **more):
    rpc = lab.rpc()
    done(f"{name} is created", rpc, "guest.create", type="ct", name=name, template=image(lab, "app:1"), bridge="none",
         storage=storage, disk=32 * MIB, volume=["/data:32M"], start=True, **more)
    has_started(lab, name, "1,")
    return rpc


def has_started(lab, name, starts, node="node1"):
    becomes(f"{name} has run as {starts}", starts, lambda: inside(lab, name, "cat /data/starts", node))


def update_after_snapshot(lab, rpc, name):
    done("it shuts down", rpc, "guest.shutdown", guest=name)
    done("a snapshot is taken", rpc, "guest.snapshot", guest=name, name="old")
    done("it starts", rpc, "guest.start", guest=name)
    has_started(lab, name, "1,1,")
    done("it is updated", rpc, "guest.update", guest=name, template=image(lab, "app:2"), trial=1)
    has_started(lab, name, "1,1,2,")


def migrate(lab, rpc, name):
    task = rpc.task("guest.migrate", guest=name, node="node2", mode="restart", with_disks=True)
    if task["state"] != "done":
        raise lib.Failed(task["error"])
    has_started(lab, name, "1,1,2,2,", "node2")
    lab.rpc("node2").await_tasks()


def roll_back_elsewhere(lab, name, storage, **more):
    rpc = create_small(lab, name, storage, **more)
    update_after_snapshot(lab, rpc, name)
    migrate(lab, rpc, name)
    lab.gantry("guest", "rollback", name, "old", node="node2")
    has_started(lab, name, "1,1,", "node2")


def snapshot_migrates(lab):
    roll_back_elsewhere(lab, "moved", "local", format="tree")


def replica(lab):
    rpc = create_small(lab, "copied", "fast")
    lab.gantry("replica", "add", "copied", "node2", "--every", "1h")
    update_after_snapshot(lab, rpc, "copied")
    done("the replica follows", rpc, "replica.run", guest="copied")
    obstacle = lab.try_gantry("guest", "migrate", "copied", "node2", "--restart")
    lib.holds("without the old root, which the snapshot needs", "-disk-0", obstacle.stderr)
    done("the snapshot is deleted", rpc, "guest.snapshot_delete", guest="copied", snapshot="old")
    migrate(lab, rpc, "copied")


def ceph(lab):
    lab("ceph", "node1")
    lab.rpc().call("storage.add", storage="ceph", kind="rbd", pool="rbd")
    roll_back_elsewhere(lab, "block", "ceph")


def high_availability(lab):
    rpc = create_small(lab, "kept", "common")
    lab.gantry("ha", "add", "kept")

    def states():
        return [one["state"] for one in rpc.call("ha.list")["guests"]]
    becomes("HA protects it", ["protected"], states)
    refused("a bad update fails", "failed", "no such table", rpc, "guest.update", guest="kept",
            template=image(lab, "app:dies"), trial=200)
    has_started(lab, "kept", "1,1,")
    done("a good one works", rpc, "guest.update", guest="kept", template=image(lab, "app:2"), trial=3)
    has_started(lab, "kept", "1,1,2,")
    becomes("and it is still protected", ["protected"], states)


def bad_registry(lab):
    rpc = create_small(lab, "calm", "local")
    before = definition(lab, "calm"), disks(rpc, "calm")
    lab.sh("""set -e; cd $1; echo lost >lost; tar cf layer.tar lost
        umoci raw add-layer --image all:2 --tag torn layer.tar""", WORK)
    applications.push(lab, "torn", "app:torn")
    layer = lab.run("skopeo", "inspect", "--format={{index .Layers 2}}", image(lab, "app:torn")).split(":")[1]
    blob = f"{WORK}/registry/docker/registry/v2/blobs/sha256/{layer[:2]}/{layer}/data"
    torn = dict(guest="calm", template=image(lab, "app:torn"))

    lab.sh("echo noise | dd of=$1 bs=1 seek=20 conv=notrunc", blob)
    refused("a damaged layer is refused", "failed", "app:torn", rpc, "guest.update", **torn)

    # The registry remembers the layer's size, and now waits forever for its content.
    lab.sh("rm $1; mkfifo $1", blob)
    stalled = rpc.call("guest.update", **torn)["task"]
    lab.sh("python3 -c \"$1\" >/dev/null 2>&1 &",
           "import signal, socket; listener = socket.create_server(('', 5001)); signal.pause()")
    lib.until(lambda: lab.run("ss", "-Hltn", "sport = 5001"), "a silent server listens")
    refused("a silent registry is given up", "timeout", ":5001", rpc, "guest.create", type="ct", name="never",
            bridge="none", template=f"docker://{applications.address(lab, 5001)}/app:1")
    same("and so is one that stalls", "timeout", rpc.call("task.wait", task=stalled)["code"])

    same("nothing has changed", (*before, None), (definition(lab, "calm"), disks(rpc, "calm"), rpc.guest("never")))
    has_started(lab, "calm", "1,")


lib.run_cases([nginx, postgres, redis, snapshot_migrates, replica, high_availability, bad_registry, ceph],
              nodes=3, cluster=True, prepare=prepare)
