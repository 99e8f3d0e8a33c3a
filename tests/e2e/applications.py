"""applications.py - what the tests of `guest update` share: a registry in node1, and looks at containers."""
import lib

MIB = 1 << 20
WORK = "/srv/local/images"
BUSYBOX = "/.gantry/busybox"


def address(lab, port=5000):
    return f"{lab('addr', 'node1')}:{port}"


def image(lab, name):
    return f"docker://{address(lab)}/{name}"


def serve(lab, nodes):
    """Also makes the layout `all`, in which a test builds its images."""
    for node in nodes:
        lab.sh("""printf '[[registry]]\\nlocation = "%s"\\ninsecure = true\\n' "$@" >/etc/containers/registries.conf""",
               address(lab), address(lab, 5001), node=node)
    lab.sh("""set -e; mkdir -p $1; cd $1; umoci init --layout all
        echo "{version: 0.1, http: {addr: '$2'},
            storage: {filesystem: {rootdirectory: $1/registry}, cache: {blobdescriptor: inmemory}}}" >registry.yml
        docker-registry serve registry.yml >registry.log 2>&1 &""", WORK, address(lab))
    lib.until(lambda: lab.run("ss", "-Hltn", "sport = 5000"), "the registry listens")


def push(lab, tag, name):
    lab.run("skopeo", "copy", "-q", f"oci:{WORK}/all:{tag}", image(lab, name))


def inside(lab, name, script, node="node1"):
    return lab.try_run("lxc-attach", "-n", name, "--", BUSYBOX, "sh", "-c", script, node=node).stdout.strip()


def definition(lab, name, node="node1"):
    return lab.run("cat", f"/var/lib/lxc/{name}/config", node=node)


def disks(rpc, name):
    """The volume at each mount point, and of unused0 and so on."""
    return {disk["disk"]: disk["volume"] for disk in rpc.call("guest.disks", guest=name)["disks"]}


def add_btrfs(lab, nodes):
    for node in nodes:
        lab.sh("""set -e; truncate -s 600M /srv/local/btrfs.img; mkfs.btrfs -q /srv/local/btrfs.img
            mkdir -p /srv/btrfs; mount -o loop /srv/local/btrfs.img /srv/btrfs""", node=node)
    lab.gantry("storage", "add", "fast", "btrfs", "--path", "/srv/btrfs")
    for rpc in map(lab.rpc, nodes):
        lib.until(lambda rpc=rpc: any(one["id"] == "fast" and one["state"] == "available"
                                      for one in rpc.call("storage.list")["storages"]), "the node has the storage")


def build_small_images(lab):
    """app:1 and app:2 log their starts in /data, as a user who may write nowhere else. app:dies exits at once."""
    lab.sh("""set -e; cd $1; umask 022; mkdir -p app/bin app/etc app/data/inner; cp "$(command -v busybox)" app/bin
        echo seed >app/data/inner/seed; chown -R 33:44 app/data; chmod 750 app/data; ln -s data app/link
        touch app/etc/machine-id; umoci new --image all:base
        tar cf layer.tar -C app .; umoci raw add-layer --image all:base layer.tar
        umoci config --image all:base --config.user 33:44 --config.volume /data --config.entrypoint /bin/busybox \\
            --config.cmd sh --config.cmd /main
        for tag in 1 2 dies; do
            echo "echo -n $tag"'$WORD, >>/data/starts; exec busybox sleep 9999' >main
            [ $tag != dies ] || echo 'echo no such table; exit 7' >main
            tar cf layer.tar main; umoci raw add-layer --image all:base --tag $tag layer.tar
        done""", WORK)
    for tag in ("1", "2", "dies"):
        push(lab, tag, f"app:{tag}")
