"""caching.py - a template that is large enough for a cache, and what holds for that on every storage."""
from lib import check, done, same

MIB = 1 << 20
DATA = 12 * MIB
TEMPLATE = "/run/large.tar"


class Cached:
    def __init__(self, lab, rpc, small):
        """small: the path of a template, to which this adds /data."""
        self.lab, self.rpc, self.small = lab, rpc, small

    def renew(self):
        """Overwrites the template, and leaves its size and time. Returns the checksum of its /data."""
        return self.lab.sh("""set -e; cd $(mktemp -d); head -c $3 /dev/urandom >data
            cat $1 >$2; tar rf $2 ./data; touch -d 2020-01-01 $2; md5sum <data | cut -c-32; rm data""",
                           self.small, TEMPLATE, DATA)

    def params(self, name, storage, **more):
        return {"type": "ct", "name": name, "template": TEMPLATE, "storage": storage, "bridge": "none", **more}

    def create(self, name, storage, **more):
        return done(f"{name} is created", self.rpc, "guest.create", **self.params(name, storage, start=True, **more))

    def inside(self, name, script):
        return self.lab.run("lxc-attach", "-n", name, "--", "/bin/busybox", "sh", "-c", script)

    def data(self, name):
        return self.inside(name, "/bin/busybox md5sum /data")[:32]

    def volumes(self, storage):
        return [one["volume"] for one in self.rpc.call("volume.list", storage=storage)["volumes"]]

    def caches(self, storage):
        return [name for name in self.volumes(storage) if "cache-" in name]

    def delete_caches(self, storage):
        for name in self.caches(storage):
            done("a cache is deleted", self.rpc, "volume.delete", volume=name, confirm=name)

    def delete(self, *names):
        for name in names:
            if self.rpc.state(name) == "running":
                self.rpc.task("guest.stop", guest=name)
            done(f"{name} is deleted", self.rpc, "guest.delete", guest=name, confirm=name, all_disks=True, unused=True)

    def has_unpacked(self, task):
        return "unpacking the template into" in str(self.rpc.call("task.log", task=task["id"]))

    def life(self, storage, **more):
        """From the first container until the storage is empty again."""
        old = self.renew()
        first, second = self.create("one", storage, **more), self.create("two", storage, **more)
        same("only the first unpacks the template", [True, False], [self.has_unpacked(one) for one in (first, second)])
        same("the storage lists its cache", 1, len(self.caches(storage)))
        same("both have the template's files, and no file of the cache's own", (old, old, ""),
             (self.data("one"), self.data("two"), self.inside("two", "/bin/busybox find / -xdev -name .gantry-cache")))

        self.inside("one", "echo mine >/data")
        self.create("three", storage, **more)
        same("what one writes reaches no other", (old, old), (self.data("two"), self.data("three")))
        same("each has its own name", "three", self.inside("three", "/bin/busybox cat /etc/hostname"))

        new = self.renew()
        self.create("four", storage, **more)
        same("a renewed template is unpacked anew", (new, 2), (self.data("four"), len(self.caches(storage))))

        self.delete_caches(storage)
        self.delete("three")
        done("a container is stopped", self.rpc, "guest.stop", guest="two")
        done("and starts without the cache", self.rpc, "guest.start", guest="two")
        same("with its files", old, self.data("two"))
        self.delete("one", "two", "four")
        same("nothing is left", [], self.volumes(storage))

    def grows(self, storage, **more):
        """On a storage where a root is an ext4."""
        self.create("odd", storage, disk=1536 * MIB, **more)
        capacity = int(self.inside("odd", "/bin/busybox stat -fc %b /")) * 4096
        check("a root that is larger than the cache has its own size", 1400 * MIB < capacity <= 1536 * MIB, capacity)
        self.delete("odd")
        self.delete_caches(storage)
