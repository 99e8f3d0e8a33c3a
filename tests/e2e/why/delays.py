"""delays.py - real causes of waiting, for the tests of guest.why.

Other labs may load the machine's CPUs meanwhile, so the tests assert causes and names, and no percentages."""
import contextlib
import json

import lib

SPIN = "while :; do :; done"
CROWDED = "/srv/crowded"
VICTIMS = ("vm", "box")


def prepare(lab):
    """The victims, a neighbour, and the storage `crowded`: a disk that takes 40 requests a second from all its users
    together. Each guest has a disk there."""
    lab.sh("""cd /run && truncate -s 900M crowded.img && : >crowded.fuse &&
        mkfs.ext4 -q -E lazy_itable_init=0,lazy_journal_init=0 crowded.img &&
        qemu-storage-daemon --daemonize --object throttle-group,id=rate,x-iops-total=40 \\
            --blockdev file,node-name=file,filename=/run/crowded.img,discard=unmap \\
            --blockdev throttle,node-name=slow,throttle-group=rate,file=file,discard=unmap \\
            --export fuse,id=disk,node-name=slow,mountpoint=/run/crowded.fuse,writable=on""")
    # QEMU's export mixes up the data of concurrent writes, so it gets one request at a time.
    lab.sh("""mkdir /run/fuse && mount -t fusectl none /run/fuse &&
        echo 1 >"/run/fuse/$(stat -c %Ld /run/crowded.fuse)/max_background" """)
    lab.sh(f'mkdir {CROWDED} && mount "$(losetup --find --show --direct-io=on /run/crowded.fuse)" {CROWDED}')
    # With cgroup v1, a newer kernel counts a group's requests only on a disk that has had a limit.
    lab.sh("""limit=/sys/fs/cgroup/blkio/blkio.throttle.write_iops_device
        [ ! -e $limit ] || echo "$(mountpoint -d "$1") 1000000" >$limit""", CROWDED)
    # Its server is a process of the lab, which ends before the file system would.
    lab.closing.callback(lab.try_run, "umount", "--detach-loop", CROWDED)
    lab.gantry("storage", "add", "crowded", "dir", "--path", CROWDED, "--content", "images,rootdir,backup")

    lab.vm("vm")
    lab.gantry("guest", "disk-add", "vm", "16M", "--storage", "crowded", "--bus", "virtio", "--format", "raw")
    lab.gantry("guest", "disk-set", "vm", "vdb", "--cache", "none")
    for name in ("box", "hog"):
        lab.ct(name)
        lab.gantry("guest", "disk-add", name, "64M", "--storage", "crowded", "--path", "/crowded", "--format", "tree")


def inside(lab, name, script):
    """Starts a script in the guest's background."""
    script = f"({script}) </dev/null >/dev/null 2>&1 &"
    if name == "vm":
        command = {"execute": "guest-exec", "arguments": {"path": "/bin/sh", "arg": ["-c", script]}}
        lab.virsh("qemu-agent-command", name, json.dumps(command))
    else:
        lab.run("lxc-attach", "-n", name, "--", "sh", "-c", script)


def write_for_ever(lab, name, block="4k", count=1000):
    """To its disk on `crowded`, one request at a time."""
    target = "/dev/vdb" if name == "vm" else "/crowded/file"
    write = f"dd if=/dev/zero of={target} bs={block} count={count} oflag=direct conv=notrunc"
    inside(lab, name, f"while :; do {write}; done")


@contextlib.contextmanager
def running(lab, *names):
    """A start also begins the time that `why` looks at. Yields a session."""
    rpc = lab.rpc()
    try:
        for name in names:
            lab.gantry("guest", "start", name)
        if "vm" in names:
            ping = ("virsh", "qemu-agent-command", "vm", '{"execute":"guest-ping"}')
            lib.until(lambda: lab.try_run(*ping).returncode == 0, "the VM's agent answers")
        yield rpc
    finally:
        lab.gantry("guest", "stop", *names, "--yes")


def explains(what, rpc, guest, cause, culprit=None, **params):
    """Checks that the answer becomes that cause, with that name in its first culprit's; returns the answer."""
    answer = {}

    def is_right():
        answer.clear()
        answer.update(rpc.call("guest.why", guest=guest, **params))
        first = answer["culprits"][0]["name"] if answer["culprits"] else None
        return answer["cause"] == cause and (culprit in (first or "") if culprit else first is None)

    lib.check(f"{guest}: {what}", lib.poll(is_right, lib.SLOW), json.dumps(answer, indent=1))
    lib.note(answer["text"] + "\n" + answer.get("command", ""))
    return answer


def apply_remedy(what, rpc, answer):
    call = answer["remedy_call"]
    lib.done(what, rpc, call["method"], **call["params"])
