#!/usr/bin/env python3
"""Changes a tree of files at random, and describes one, for tests of backups. Needs root.

  trees.py change DIRECTORY SEED COUNT   prints what it did, and "mount PATH" for each mount that is left
  trees.py describe DIRECTORY            a line for each file; what is mounted below is left out

All files have one of few sizes and one modification time, so that only their identity tells them apart.
"""
import contextlib
import fcntl
import hashlib
import os
import random
import shutil
import stat
import struct
import subprocess
import sys

GETFLAGS, SETFLAGS = 0x80086601, 0x40086602
SYNC, IMMUTABLE, APPEND, NODUMP, NOATIME = 0x8, 0x10, 0x20, 0x40, 0x80
FLAGS = SYNC | IMMUTABLE | APPEND | NODUMP | NOATIME
TIME = 499162500


def flags(path, value=None):
    file = os.open(path, os.O_RDONLY)
    try:
        present = struct.unpack("i", fcntl.ioctl(file, GETFLAGS, bytes(4)))[0]
        if value is not None:
            fcntl.ioctl(file, SETFLAGS, struct.pack("i", present & ~FLAGS | value))
        return present & FLAGS
    finally:
        os.close(file)


def mounts(top):
    return [path for path in (line.split()[1] for line in open("/proc/self/mounts")) if path.startswith(top + "/")]


def walk(top):
    """Every path below, mount points included, in order."""
    mounted = mounts(top)
    for directory, inner, names in os.walk(top):
        inner.sort()
        yield from (os.path.join(directory, name) for name in sorted(inner + names))
        inner[:] = [name for name in inner if os.path.join(directory, name) not in mounted]


def describe(top):
    first = {}
    for path in walk(top):
        status, name = os.lstat(path), os.path.relpath(path, top)
        if os.path.basename(path).startswith("mounted"):
            print(name)
            continue
        facts = [oct(status.st_mode), status.st_uid, status.st_gid, status.st_mtime_ns, status.st_rdev,
                 [(key, os.getxattr(path, key, follow_symlinks=False).hex())
                  for key in sorted(os.listxattr(path, follow_symlinks=False))]]
        if stat.S_ISDIR(status.st_mode):
            facts += [flags(path), "subvolume" if status.st_ino == 256 and status.st_nlink == 1 else "directory"]
        else:
            facts.append(first.setdefault((status.st_dev, status.st_ino), name))
        if stat.S_ISREG(status.st_mode):
            facts += [flags(path), hashlib.sha256(open(path, "rb").read()).hexdigest()[:16]]
        if stat.S_ISLNK(status.st_mode):
            facts.append(os.readlink(path))
        print(name, *facts)


class Changer:
    def __init__(self, top, seed):
        self.top, self.random = top, random.Random(seed)

    def pick(self, kind=None):
        found = [path for path in walk(self.top) if "mounted" not in path[len(self.top):]
                 and stat.S_IFMT(os.lstat(path).st_mode) in ((kind,) if kind else (stat.S_IFDIR, stat.S_IFREG))]
        return self.random.choice(found + [self.top] * (kind == stat.S_IFDIR))

    def new(self, names="abcdef"):
        return os.path.join(self.pick(stat.S_IFDIR), self.random.choice(names))

    def fill(self, path, size, mode="xb"):
        with open(path, mode) as file:
            file.write(self.random.randbytes(size))
        os.utime(path, (TIME, TIME))

    def make_directory(self, path):
        if self.random.random() < 0.5 or subprocess.run(["btrfs", "subvolume", "create", path],
                                                        capture_output=True).returncode:
            os.mkdir(path)

    def exchange(self, one, other):
        if one.startswith(other) or other.startswith(one):
            return
        os.rename(one, one + "~")
        try:
            os.rename(other, one)
            os.rename(one + "~", other)
        except OSError:
            if not os.path.lexists(one):
                os.rename(one + "~", one)
            raise

    def do_file(self):
        self.fill(self.new(), self.random.choice([0, 6, 6, 6, 70000]))

    def do_releases(self):
        """Two directories that differ in nothing but their files' content."""
        base = self.new("rst")
        for path in (base + ".old", base + ".new"):
            self.make_directory(path)
            self.fill(path + "/version", 6)

    def do_swap_releases(self):
        old = self.random.choice([path for path in walk(self.top) if path.endswith(".old")])
        self.exchange(old, old[:-3] + "new")

    def do_overwrite(self):
        path = self.pick(stat.S_IFREG)
        self.fill(path, os.path.getsize(path), "r+b")

    def do_directory(self):
        self.make_directory(self.new())

    def do_rename(self):
        os.rename(self.pick(), self.new())

    def do_swap(self):
        self.exchange(self.pick(), self.pick())

    def do_remove(self):
        path = self.pick()
        if not mounts(path):
            (shutil.rmtree if os.path.isdir(path) else os.unlink)(path)

    def do_link(self):
        os.link(self.pick(stat.S_IFREG), self.new())

    def do_special(self):
        self.random.choice([lambda path: os.symlink("nowhere/at/all", path), os.mkfifo,
                            lambda path: os.mknod(path, stat.S_IFCHR | 0o600, os.makedev(1, 3))])(self.new("xyz"))

    def do_owner(self):
        path = self.pick()
        os.chown(path, self.random.randrange(3000), self.random.randrange(3000))
        os.chmod(path, self.random.randrange(0o10000))

    def do_attribute(self):
        os.setxattr(self.pick(), self.random.choice(["user.a", "trusted.overlay.opaque", "security.b"]),
                    self.random.randbytes(self.random.randrange(20)))

    def do_acl(self):
        """user::rwx user:N:rwx group::r-x mask::rwx other::---"""
        entries = [(1, 7, -1), (2, 7, self.random.randrange(3000)), (4, 5, -1), (16, 7, -1), (32, 0, -1)]
        value = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
        os.setxattr(self.pick(), self.random.choice(["system.posix_acl_access", "system.posix_acl_default"]), value)

    def do_flags(self):
        flags(self.pick(), self.random.choice([0, NODUMP, NOATIME, SYNC, APPEND, IMMUTABLE | NODUMP]))

    def do_mount(self):
        path = self.new(["mounted"])
        os.mkdir(path)
        subprocess.run(["mount", "-t", "tmpfs", "tmpfs", path], check=True)
        self.fill(path + "/elsewhere", 6)

    def run(self, count):
        for path in mounts(self.top):
            subprocess.run(["umount", path], check=True)
            with contextlib.suppress(PermissionError):
                os.rmdir(path)
        steps = [name for name in dir(self) if name.startswith("do_")] + ["do_file", "do_swap_releases"] * 3
        for step in self.random.choices(steps, k=count):
            with contextlib.suppress(OSError, IndexError):  # not every change is possible
                getattr(self, step)()
                print(step[3:])
        for path in mounts(self.top):
            print("mount", os.path.relpath(path, self.top))


if sys.argv[1] == "change":
    Changer(sys.argv[2], sys.argv[3]).run(int(sys.argv[4]))
else:
    describe(sys.argv[2])
