#!/usr/bin/env python3
"""test_faults.py - what the agent does while libvirt, LXC, a file system or a disk does not do its part."""
import statistics
import time

import lib
from lib import becomes, check, done, eventually, holds, refused, same

CONFIG = "/etc/gantry/gantryd.yaml"
QUICK = 50  # ms
PATIENT = 8000  # ms, less than any deadline of the agent for what hangs
# a file system whose server never answers: its descriptor is held and never read
HANG = r"""
import ctypes, os, sys
fd = os.open("/dev/fuse", os.O_RDWR)
libc = ctypes.CDLL(None, use_errno=True)
data = f"fd={fd},rootmode=40000,user_id=0,group_id=0".encode()
if libc.mount(b"hang", sys.argv[1].encode(), b"fuse", 0, data):
    sys.exit(os.strerror(ctypes.get_errno()))
print("mounted", flush=True)
sys.stdin.read()
"""


def measure(rpc, seconds=2.0, more=()):
    """Times of many calls, in ms."""
    times = []
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        for method, params in (("session.ping", {}), ("guest.list", {}), ("node.list", {}), ("storage.list", {}),
                               ("task.list", {}), ("link.list", {}), *more):
            begin = time.monotonic()
            rpc.call(method, **params)
            times.append((time.monotonic() - begin) * 1000)
    return sorted(times)


def quick(what, times, usual):
    """What hangs is given up after many seconds: nobody waits for it, and most answers take 50 ms, or
    on a machine that is busy with other things as long as usual there."""
    median, high = statistics.median(times), times[int(len(times) * 0.95)]
    lib.note(f"{what}: {len(times)} calls, median {median:.1f}, 95 % within {high:.1f}, max {times[-1]:.1f} ms")
    check(f"{what}: all else is answered within {QUICK} ms",
          median < max(QUICK, 3 * statistics.median(usual)) and times[-1] < PATIENT,
          f"median {median:.1f}, 95 % within {high:.1f}, max {times[-1]:.1f} ms; usually {statistics.median(usual):.1f}")


def driver(rpc, name):
    return next(d["state"] for d in rpc.call("node.list")["nodes"][0]["drivers"] if d["name"] == name)


def libvirt_hangs(lab, rpc, usual):
    before = rpc.call("guest.list")["guests"]
    lab.fault("stop", "libvirtd")
    try:
        shown = rpc.send("guest.show", guest="v1")
        quick("libvirtd stopped", measure(rpc, 4), usual)
        becomes("its VMs are shown as stale", True, lambda: bool(rpc.guest("v1").get("stale_since")))
        check("with their age", 0 < time.time() - rpc.guest("v1")["stale_since"] < 60, rpc.guest("v1"))
        same("containers are not", None, rpc.guest("c1").get("stale_since"))
        same("the node says which driver is silent", ("stale", "ok"), (driver(rpc, "kvm"), driver(rpc, "lxc")))
        detail = rpc.receive(shown)
        check("the VM is shown as it was, with the problem", detail["name"] == "v1" and detail["problem"], detail)
        done("a container is acted on meanwhile", rpc, "guest.pause", guest="c1")
        done("and resumed", rpc, "guest.resume", guest="c1")
    finally:
        lab.fault("cont", "libvirtd")
    becomes("afterwards they are fresh again", None, lambda: rpc.guest("v1").get("stale_since"))
    becomes("with figures", True, lambda: rpc.guest("v1").get("cpu") is not None)
    same("no guest was lost or doubled", sorted(g["id"] for g in before),
         sorted(g["id"] for g in rpc.call("guest.list")["guests"]))
    done("and are acted on", rpc, "guest.pause", guest="v1")
    same("as virsh says", "paused", lab.domstate("v1"))
    done("resumed", rpc, "guest.resume", guest="v1")


def libvirt_dies(lab, rpc):
    becomes("before libvirtd is killed the VM runs", "running", lambda: rpc.state("v1"))
    before = {g["id"]: (g["name"], g["state"]) for g in rpc.call("guest.list")["guests"]}
    started = rpc.guest("v1")["started"]
    lab.fault("kill", "libvirtd")
    eventually(lambda: lab.try_run("virsh", "uri").returncode == 0)
    becomes("after kill -9 of libvirtd the driver answers again", "ok", lambda: driver(rpc, "kvm"))
    becomes("nothing is lost or doubled", before,
            lambda: {g["id"]: (g["name"], g["state"]) for g in rpc.call("guest.list")["guests"]})
    check("nor started anew", abs(rpc.guest("v1")["started"] - started) <= 1, rpc.guest("v1"))
    lab.virsh("suspend", "v1")
    becomes("events come again", "paused", lambda: rpc.state("v1"))
    lab.virsh("resume", "v1")
    becomes("and figures", True, lambda: rpc.state("v1") == "running" and rpc.guest("v1").get("cpu") is not None)


def libvirt_dies_starting(lab, rpc):
    """What libvirtd leaves behind when it is killed just before it has the process of a VM that comes in."""
    status = "/run/libvirt/qemu/v1.xml"
    lab.fault("stop", "libvirtd")
    lab.sh("kill -9 $(cat /run/libvirt/qemu/v1.pid)")
    lab.run("sed", "-i", "-e", "s|<domstatus .*|<domstatus state='paused' reason='starting up' pid='0'>|",
            "-e", "s|^ *<libDir |<job type='none' async='migration in' phase='prepare' flags='0x279'/>&|", status)
    lab.fault("kill", "libvirtd")
    becomes("after that libvirt has a VM without a process", "paused", lambda: lab.domstate("v1"))
    becomes("the driver answers", "ok", lambda: driver(rpc, "kvm"))
    task = rpc.task("guest.stop", guest="v1")
    check("which it can't end, and the task says what to do",
          task["state"] == "failed" and status in (task["error"] or ""), task)
    lab.fault("stop", "libvirtd")
    lab.sh(f"rm {status}")
    lab.fault("kill", "libvirtd")
    becomes("that helps", "stopped", lambda: rpc.state("v1"))
    done("it starts again", rpc, "guest.start", guest="v1")


def monitor_hangs(lab, rpc, usual):
    monitor = rpc.call("guest.show", guest="c1")["detail"]["monitor_pid"]
    lab.run("kill", "-STOP", monitor)
    try:
        shown = rpc.send("guest.show", guest="c1")
        quick("a container's monitor stopped", measure(rpc, 3, (("guest.show", {"guest": "c2"}),)), usual)
        same("another container shows all", None, rpc.call("guest.show", guest="c2")["problem"])
        done("and is acted on", rpc, "guest.pause", guest="c2")
        done("and back", rpc, "guest.resume", guest="c2")
        answer = rpc.receive(shown)
        check("the hung one is shown as it was, with the problem", answer["name"] == "c1" and answer["problem"], answer)
        task = rpc.task("guest.pause", guest="c1")
        check("an act on it fails, with the reason", task["state"] == "failed" and "monitor" in task["error"], task)
    finally:
        lab.run("kill", "-CONT", monitor)
    becomes("afterwards it is well", True, lambda: rpc.call("guest.show", guest="c1")["problem"] is None)
    done("and acted on", rpc, "guest.pause", guest="c1")
    done("and back", rpc, "guest.resume", guest="c1")


def storage(rpc, name):
    return next((s for s in rpc.call("storage.list")["storages"] if s["id"] == name), {})


def storage_hangs(lab, rpc, usual):
    if lab.try_run("test", "-c", "/dev/fuse").returncode:
        lib.skip("a storage that never answers", "no /dev/fuse here")
        return
    lab.sh("mkdir -p /srv/hang && printf '  - name: hang\\n    path: /srv/hang\\n' >> /etc/gantry/gantryd.yaml")
    lab.fault("hup", "gantryd")
    becomes("a storage is added by a reload", "available", lambda: storage(rpc, "hang").get("state"))
    server = lab.popen("run", "node1", "python3", "-c", HANG, "/srv/hang", stdin=-1, stdout=-1, text=True)
    same("a file system that never answers", "mounted", server.stdout.readline().strip())
    shown = rpc.send("storage.show", storage="hang")
    quick("a storage hangs", measure(rpc, 3, (("storage.show", {"storage": "local"}),)), usual)
    becomes("it is shown as silent", "silent", lambda: storage(rpc, "hang").get("state"))
    check("with its age", storage(rpc, "hang").get("stale_since"), storage(rpc, "hang"))
    same("others are available", "available", storage(rpc, "local").get("state"))
    try:
        rpc.receive(shown)
        check("looking into it is refused", False, "it was answered")
    except lib.Refused as error:
        check("looking into it is refused", error.code in ("timeout", "unavailable"), error)
    quick("it hangs for longer", measure(rpc, 2), usual)
    server.stdin.close()
    server.wait()
    lab.try_run("umount", "-l", "/srv/hang")
    becomes("afterwards it is available", "available", lambda: storage(rpc, "hang").get("state"))
    becomes("and not stale", None, lambda: storage(rpc, "hang").get("stale_since"))


def corosync_conf_hangs(lab, rpc):
    def is_raised():
        return "corosync.conf can't be used" in str([alarm["text"] for alarm in rpc.call("alarm.list")["alarms"]])

    if lab.try_run("test", "-c", "/dev/fuse").returncode:
        lib.skip("a corosync.conf that is read too late", "no /dev/fuse here")
        return

    server = lab.popen("run", "node1", "python3", "-c", HANG, "/etc/corosync", stdin=-1, stdout=-1, text=True)
    server.stdout.readline()
    rpc.call("cluster.status")
    becomes("a corosync.conf that is read too late is an alarm", True, is_raised)

    lab.run("umount", "-lc", "/etc/corosync")
    server.stdin.close()
    server.wait()
    becomes("until the agent has read it by itself", False, is_raised)


def state_directory(lab, path):
    """The agent with its state elsewhere."""
    lab.sh(f"sed -i '/^state:/d' {CONFIG}; printf 'state: %s\\n' \"$1\" >> {CONFIG}", path)
    return lab.agent_restart()


def guests_listed(what, rpc):
    becomes(what, ["c1", "c2", "v1"], lambda: sorted(g["name"] for g in rpc.call("guest.list")["guests"]))


def disk_full(lab):
    lab.sh("mkdir -p /srv/small && mount -t tmpfs -o size=8m tmpfs /srv/small")
    rpc = state_directory(lab, "/srv/small")
    guests_listed("the agent runs on a small disk", rpc)
    lab.sh("dd if=/dev/zero of=/srv/small/fill bs=4k 2>/dev/null; :")
    said = None

    def is_refused():
        nonlocal said
        said = rpc.refusal("guest.set", guest="c1", notes="x" * 60000) or rpc.refusal("guest.pause", guest="c1")
        if not said:
            lib.poll(lambda: rpc.refusal("guest.resume", guest="c1") is None or rpc.state("c1") == "running", 5)
        lab.sh("dd if=/dev/zero of=/srv/small/fill bs=4k 2>/dev/null oflag=append conv=notrunc; :")
        return said
    eventually(is_refused)
    check("disk full: a change is refused, with the reason", said and said.code == "storage", said and (said.code, said.message))
    guests_listed("reading goes on", rpc)
    same("and looking", "c1", rpc.call("guest.show", guest="c1")["name"])
    lab.sh("rm /srv/small/fill")
    becomes("with room again a change is taken", None,
            lambda: getattr(rpc.refusal("guest.set", guest="c1", notes="well"), "message", None))
    same("and kept", "well", rpc.call("guest.show", guest="c1").get("notes"))
    becomes("tasks too", "done", lambda: rpc.task("guest.autostart", guest="c1", enable=False)["state"]
            if not rpc.refusal("session.ping") else None)
    becomes("the alarm has gone", [], lambda: [a for a in rpc.call("alarm.list")["alarms"] if a["severity"] == "error"])


def corrupt(lab):
    lab.sh("mkdir -p /srv/bad && head -c 20000 /dev/urandom >/srv/bad/local.db && echo nonsense >/srv/bad/store.db")
    rpc = state_directory(lab, "/srv/bad")
    guests_listed("with two files that are no databases the guests are listed", rpc)
    alarms = eventually(lambda: [a["text"] for a in rpc.call("alarm.list")["alarms"]
                                 if "store.db" in a["text"] or "local.db" in a["text"]])
    check("both are reported", any("store.db" in a for a in alarms) and any("local.db" in a for a in alarms), alarms)
    error = rpc.refusal("guest.pause", guest="c1")
    check("a task is refused, with the file", error and error.code == "storage" and "local.db" in error.message,
          error and error.message)
    # a page in the middle of good ones
    lab.sh("mkdir -p /srv/hurt && cp /var/lib/gantry/*.db* /srv/hurt/ && cd /srv/hurt && for f in local store; do "
           "python3 -c 'import sqlite3,sys; c=sqlite3.connect(sys.argv[1]); c.execute(\"pragma wal_checkpoint(truncate)\"); c.close()' $f.db; "
           "dd if=/dev/urandom of=$f.db bs=1024 seek=5 count=3 conv=notrunc 2>/dev/null; done")
    rpc = state_directory(lab, "/srv/hurt")
    guests_listed("with damaged databases too", rpc)
    check("the agent looks at c1", rpc.call("guest.show", guest="c1")["detail"])
    lab.sh(f"sed -i '/^state:/d' {CONFIG}")
    rpc = lab.agent_restart()
    guests_listed("with the good ones again", rpc)
    same("all is well", [], [a for a in rpc.call("alarm.list")["alarms"] if ".db" in a["text"]])
    return rpc


def reload(lab, rpc):
    before = lab.agent_pid()
    good = lab.command("run", "node1", "cat", CONFIG).stdout
    lab.run("tee", CONFIG, input=good.replace("viewer: ", "viewer: ").replace("users: [viewer]", "users: [viewer, visitor"))
    lab.fault("hup", "gantryd")
    check("a broken configuration is reported with its place", eventually(
        lambda: "not reloaded" in lab.sh("grep 'gantryd.yaml:[0-9]*:[0-9]*' /var/log/gantryd.log; :")),
        lab.sh("tail -n 5 /var/log/gantryd.log"))
    same("and not used", "viewer", lab.role("viewer"))
    same("nor good to --check", 2, lab.try_run("gantryd", "--check", CONFIG).returncode)
    lab.run("tee", CONFIG, input=good.replace("users: [operator]", "users: [operator, viewer]"))
    lab.fault("hup", "gantryd")
    becomes("a good one is used", "operator", lambda: lab.role("viewer"))
    same("by the same process", before, lab.agent_pid())
    same("whose sessions go on", {}, rpc.call("session.ping"))
    lab.run("tee", CONFIG, input=good)
    lab.fault("hup", "gantryd")
    becomes("and the first again", "viewer", lambda: lab.role("viewer"))


def stop(lab):
    said = lab.sh("""
        printf 'socket: /run/other.sock\\nstate: /srv/local/other-state\\n' >/tmp/other.yaml
        gantryd --config /tmp/other.yaml 2>/var/log/other.log & pid=$!
        for i in $(seq 300); do [ -S /run/other.sock ] && break; sleep 0.1; done
        gantry -H unix:/run/other.sock whoami >/dev/null || echo "no answer"
        kill -TERM $pid; wait $pid; echo "status $?"
        [ ! -e /run/other.sock ] || echo "its socket is left"
        grep -E 'critical|CRITICAL|WARNING' /var/log/other.log; :""")
    if not same("SIGTERM ends it cleanly, with its socket", "status 0", said):
        lib.note(lab.run("cat", "/var/log/other.log"))


def test(lab):
    lab.ct("c1", "--start")
    lab.ct("c2", "--start")
    lab.vm("v1", "--start")
    rpc = lab.rpc()
    becomes("all guests run", {"c1": "running", "c2": "running", "v1": "running"},
            lambda: {g["name"]: g["state"] for g in rpc.call("guest.list")["guests"]})
    eventually(lambda: rpc.guest("v1")["agent"])
    usual = measure(rpc)
    quick("as usual", usual, usual)
    libvirt_hangs(lab, rpc, usual)
    libvirt_dies(lab, rpc)
    libvirt_dies_starting(lab, rpc)
    monitor_hangs(lab, rpc, usual)
    storage_hangs(lab, rpc, usual)
    corosync_conf_hangs(lab, rpc)
    reload(lab, rpc)
    stop(lab)
    disk_full(lab)
    rpc = corrupt(lab)


lib.run(test)
