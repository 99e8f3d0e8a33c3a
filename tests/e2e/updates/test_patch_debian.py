#!/usr/bin/env python3
# long: five containers with a whole Debian 13 are updated some forty times
"""test_patch_debian.py - updates of real Debian containers: what ends well, what fails, and the way back."""
import datetime
import signal
import subprocess

import lib
from access import add_user
from killing import kill_rounds
from lib import Reason, becomes, check, done, fails, holds, kill_task, proves, refused, same, succeeds, until
from patching import Patient
from terminal import Terminal

NODES = ("node1", "node2", "node3")
GUESTS = {}
BROKEN = "exit 1"
# Makes the stored answer's packages a week older.
AGE = """import json, sqlite3, sys
with sqlite3.connect("/var/lib/gantry/store.db") as store:
    answer = json.loads(store.execute("SELECT content FROM document WHERE path = ?", sys.argv[1:]).fetchone()[0])
    for package in answer["packages"]:
        package["since"] = package.get("since", 0) - 7 * 86400
    store.execute("UPDATE document SET content = ? WHERE path = ?", (json.dumps(answer).encode(), sys.argv[1]))"""
RECEIVER = """
import http.server
class Receiver(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        with open("/srv/shared/hook", "ab") as log:
            log.write(self.rfile.read(int(self.headers["Content-Length"])) + b"\\n")
        self.send_response(204)
        self.end_headers()
    def log_message(self, *words):
        pass
server = http.server.HTTPServer(("", 8123), Receiver)
print("ready", flush=True)
server.serve_forever()
"""


def prepare(lab):
    for node in NODES:
        lab.sh("truncate -s 4G /srv/local/fast.img && mkfs.btrfs -q /srv/local/fast.img && "
               "mount -m -o loop /srv/local/fast.img /srv/fast && btrfs quota enable /srv/fast", node=node)
    lab.rpc().call("storage.add", storage="fast", kind="btrfs", path="/srv/fast")


def patient(lab, name="web", node="node1", storage="fast"):
    """Each case leaves its guests healthy, for the next."""
    if name not in GUESTS:
        guest = Patient(lab, "ct", name)
        guest.create(60 + len(GUESTS), "--storage", storage, "--node", node, "--start")
        guest.await_systemd()
        GUESTS[name] = guest.prepare()
    return GUESTS[name]


def problems_of(lab, code):
    return [problem for node in NODES for problem in lab.rpc(node).call("problem.list")["problems"]
            if problem.get("check") == code]


def bad_updates(lab):
    return problems_of(lab, "bad-update")


def unpatched(lab):
    return problems_of(lab, "unpatched")


def counts(row):
    return [row.get(key) for key in ("status", "pending", "security", "held")]


def good(lab):
    web = patient(lab)
    old = web.installed("tool")
    new = web.publish("tool", archive="lab-security")
    web.publish_shop()
    web.sh("echo mine >/etc/tool.conf; systemd-run --unit=doomed false")
    same("the list counts the updates", ["pending", 2, 1, 0], counts(web.row("--refresh")))
    same("it names the system", "debian 13", web.row()["system"])
    same("and so does the guest", "2 (1 security)", lab.rpc().guest("web")["updates"])
    holds("and the packages", "tool", lab.gantry("guest", "updates", "web", "--packages"))
    lib.note(lab.gantry("guest", "updates"))

    before = web.snapshots()
    plan = web.update("--plan")
    lib.note(plan.stdout + plan.stderr)
    holds("the plan names them", "tool, shop", plan.stdout)
    same("and changes nothing", (old, before), (web.installed("tool"), web.snapshots()))

    ended = web.update()
    lib.note(ended.stdout + ended.stderr)
    succeeds("the update works, although a unit had failed before", ended)
    same("the package is new", new, web.installed("tool"))
    same("the changed file is kept", "mine", web.sh("cat /etc/tool.conf"))
    holds("and named", "/etc/tool.conf", ended.stderr)
    same("the guest is up to date", ["up to date", 0, 0, 0], counts(web.row()))
    holds("its history names the packages", "tool, shop", lab.gantry("guest", "history", "web", "--kind", "change"))
    web.is_sound()

    succeeds("the user's undo takes it back", lab.try_gantry("undo", "--yes"))
    web.await_systemd()
    same("to the old package", old, web.installed("tool"))
    same("and the list no longer trusts its answer", "unknown", web.row()["status"])
    fails("a second undo does not discard more data", lab.try_gantry("guest", "update", "web", "--undo", "--yes"))

    succeeds("it is updated again", web.update())
    same("one snapshot is kept", 1, len(web.snapshots()))
    web.publish("tool", archive="lab-security")
    succeeds("and again, with a snapshot that expires at once", web.update("--keep", 0))
    becomes("which is deleted", [], web.snapshots)


def held(lab):
    web = patient(lab)
    old = web.installed("tool")
    web.sh("apt-mark hold tool")
    web.publish("tool")
    task = done("a held package is no failure", lab.rpc(), "guest.update", guest="web")
    holds("but the outcome names it", "held back", task.get("outcome"))
    same("it is counted apart, and stays", (["held", 0, 0, 1], old), (counts(web.row()), web.installed("tool")))
    web.sh("apt-mark unhold tool")


def removal(lab):
    web = patient(lab)
    web.publish("extra")
    web.sh("apt-get -q update; apt-get -qy install extra; apt-mark auto extra; "
           "CONFLICTS=extra publish lab tool $1", web.version + 1)
    web.version += 1
    refused("an update that removes a package is an obstacle", "state", Reason("removed-packages"), lab.rpc(),
            "guest.update", guest="web")
    holds("the plan names it", "would remove extra", web.update("--plan").stderr)
    succeeds("it stays", web.try_sh("dpkg -s extra"))

    succeeds("the obstacle can be accepted", web.update("--accept", "removed-packages"))
    same("and then it is removed", "rc", web.sh("dpkg-query -W -f '${db:Status-Abbrev}' extra"))
    web.is_sound()


def superseded(lab):
    web = patient(lab)
    web.publish("tool", archive="lab-security")
    web.publish("tool")
    same("a security update below a newer version counts", ["pending", 1, 1, 0], counts(web.row("--refresh")))
    succeeds("and is installed", web.update())


def half_installed(lab):
    web = patient(lab)
    web.publish("tool")
    web.sh("dpkg --unpack --force-confold /srv/repo/lab/tool.deb")
    same("an unpacked package is not up to date", "unknown", web.row("--refresh")["status"])
    ended = web.update()
    fails("and fails the update", ended)
    holds("which names the repair", "dpkg --configure -a", ended.stderr)

    web.publish("tool", "[ -e /run/killed ] || { touch /run/killed; kill -9 $PPID; }")
    web.try_sh("dpkg --force-confold -i /srv/repo/lab/tool.deb")
    new = web.publish("tool")
    refused("an interrupted dpkg is an obstacle", "state", Reason("unhealthy"), lab.rpc(), "guest.update", guest="web")
    succeeds("which can be accepted", web.update("--accept", "unhealthy"))
    same("and is repaired", new, web.installed("tool"))
    web.is_sound()

    web.sh("mv /var/lib/dpkg/info/apt.md5sums /srv")
    web.publish("tool")
    succeeds("a package without checksums is no obstacle", web.update())
    web.sh("mv /srv/apt.md5sums /var/lib/dpkg/info")


def overdue(lab):
    web = patient(lab)
    web.publish("tool", archive="lab-security")
    same("a new security update is no problem", (1, []), (web.row("--refresh")["security"], unpatched(lab)))

    for node in NODES:
        lab.run("python3", "-c", AGE, f"guest/{web.row()['id'][3:]}/updates", node=node)
    for node in NODES:
        lab.agent_restart(node=node)
    until(lambda: lab.try_gantry("guest", "updates", "web", "--refresh").returncode == 0, "it is asked again")
    problem = until(lambda: unpatched(lab), "one that has been pending for a week is")[0]
    same("which leads to the list", "guest.updates", problem["remedy_call"]["method"])
    lib.note(lab.gantry("problem", "ls"))

    succeeds("the update works", web.update())
    becomes("and ends the problem", [], lambda: unpatched(lab))


def rebooting(lab):
    web = patient(lab)
    web.publish("tool", "touch /run/reboot-required; echo linux-image-9 >/run/reboot-required.pkgs")
    succeeds("a kernel is installed", web.update("--reboot"))
    same("a container needs no reboot for it", "up to date", web.row()["status"])

    web.publish("tool", "echo libc6 >>/run/reboot-required.pkgs")
    holds("another package asks for one", "needs a reboot", web.update().stderr)
    same("which is not made unasked", "needs reboot", web.row()["status"])
    succeeds("it is allowed", web.update("--reboot"))
    same("and made", ("up to date", ""), (web.row()["status"], web.sh("ls /run | grep reboot-req || :")))


def old_library(lab):
    web, library = patient(lab), "/usr/lib/libshop.so.1"
    web.sh('cp /usr/lib/*/libz.so.1 $1; systemd-run -p Type=exec -E LD_PRELOAD=$1 sleep infinity', library)
    web.publish("tool", f"cp {library} {library}.new; mv {library}.new {library}")
    succeeds("a library is replaced", web.update())
    same("a process that still uses it needs a reboot", "needs reboot", web.row()["status"])
    succeeds("which works", web.update("--reboot"))
    same("and ends that", "up to date", web.row()["status"])


def routine_restart(lab):
    web = patient(lab)
    web.sh("systemd-run --unit=worker -p Restart=always sh -c "
           "'if [ -e /run/recycle ]; then exec sleep infinity; fi; until [ -e /run/recycle ]; do sleep 0.1; done'")
    web.publish("tool", "touch /run/recycle")
    succeeds("a service that is restarted once fails no update", lab.try_gantry("guest", "update", "web", "--trial", 3))
    same("although it was", "1", web.sh("systemctl show -P NRestarts worker; systemctl stop worker; rm /run/recycle"))


def broken_service(lab):
    web, rpc = patient(lab), lab.rpc()
    old = web.installed("shop")
    new = web.publish_shop(BROKEN)
    ended = web.update()
    lib.note(ended.stderr)
    fails("a service that breaks fails the command", ended)
    holds("which names it", "shop.service", ended.stderr)
    same("the guest does not go back unasked", (new, "failed"), (web.installed("shop"), web.row()["status"]))
    problem = until(lambda: bad_updates(lab), "it is a problem")[0]
    same("whose remedy is the undo", "undo.run", problem["remedy_call"]["method"])
    refused("another update would end the way back", "state", Reason("unhealthy"), rpc, "guest.update", guest="web")
    web.is_sound()

    succeeds("--undo works", lab.try_gantry("guest", "update", "web", "--undo", "--yes"))
    web.await_systemd()
    same("the service is back", (old, "active"), (web.installed("shop"), web.sh("systemctl is-active shop")))
    becomes("and the problem ends", [], lambda: bad_updates(lab))

    before = web.snapshots()
    fails("with --require-check it fails too", web.update("--require-check"))
    web.await_systemd()
    same("and goes back by itself", (old, before, []), (web.installed("shop"), web.snapshots(), bad_updates(lab)))

    fails("it breaks once more", web.update())
    web.sh("echo exec sleep infinity >/usr/lib/shop; systemctl restart shop")
    same("a repair by hand ends the failure", "up to date", web.row("--refresh")["status"])
    web.is_sound()


def crash_loop(lab):
    web, override = patient(lab), "/etc/systemd/system/shop.service.d"
    web.sh('mkdir -p $1; printf "[Service]\\nRestart=always\\n" >$1/loop.conf', override)
    web.publish_shop("sleep 3; exit 1")
    ended = lab.try_gantry("guest", "update", "web", "--trial", 10)
    fails("a service that keeps crashing fails the command", ended)
    holds("which names it", "shop.service", ended.stderr)
    same("and a refresh does not take it for repaired", "failed", web.row("--refresh")["status"])

    web.sh("rm -r $1; echo exec sleep infinity >/usr/lib/shop; systemctl daemon-reload; systemctl restart shop",
           override)
    same("until it is", "up to date", web.row("--refresh")["status"])


def failing_check(lab):
    web, rpc = patient(lab), lab.rpc()
    web.gantry("set", "check=exec:test ! -e /srv/sick")
    web.publish("tool", "touch /srv/sick")
    web.sh("touch /srv/sick")
    refused("a check that fails before is an obstacle", "state", Reason("unhealthy"), rpc, "guest.update", guest="web")
    fails("also in the plan", web.update("--plan"))

    web.sh("rm /srv/sick")
    ended = web.update("--timeout", 20, "--require-check")
    holds("one that fails afterwards fails the update", "its check fails", ended.stderr)
    web.await_systemd()
    succeeds("which goes back", web.try_sh("test ! -e /srv/sick"))
    web.gantry("set", "--unset", "check")

    web.publish("tool", "echo the secret is swordfish; exit 1")
    task = rpc.task("guest.update", guest="web", require_check=True)
    holds("a failing script is quoted", "swordfish", task.get("output"))
    seen = lab.rpc(user="viewer").call("task.show", task=task["id"])
    check("but not to a viewer", "swordfish" not in str(seen), seen)
    web.await_systemd()
    web.is_sound()
    web.publish("tool")


def refusals(lab):
    web = patient(lab)
    succeeds("the guest is up to date", web.update())
    before = web.installed("tool"), web.snapshots()

    def is_refused(what, words, *options):
        ended = web.update(*options)
        fails(f"{what} fails the update", ended)
        holds("with the cause", words, ended.stderr)
        same("and changes nothing", before, (web.installed("tool"), web.snapshots()))

    # Nothing listens on the guest's own port.
    web.sh("echo 'deb [trusted=yes] http://127.0.0.1:9/ ./' >/etc/apt/sources.list.d/gone.list; "
           "echo 'Acquire::Retries 0;' >/etc/apt/apt.conf.d/once")
    fails("an unreachable mirror fails the refresh", lab.try_gantry("guest", "updates", "web", "--refresh"))
    same("and is not up to date", "unknown", web.row()["status"])
    is_refused("it", "mirror")
    web.sh("rm /etc/apt/sources.list.d/gone.list")
    web.is_sound()

    web.publish("tool")
    web.sh("sed -i 's/^Label: .*/Label: other/' /srv/repo/lab/Release")
    is_refused("a source with a new name", "--allow-releaseinfo-change")

    new = web.publish("tool", size=100000)
    web.sh("systemd-run --unit=locker -p Type=notify -p NotifyAccess=all python3 -c \"$1\"",
           "import fcntl, os, time; lock = open('/var/lib/dpkg/lock-frontend', 'w'); fcntl.lockf(lock, fcntl.LOCK_EX); "
           "os.system('systemd-notify --ready'); time.sleep(9999)")
    is_refused("a held lock", "lock", "--timeout", 2)
    rpc = lab.rpc()
    task = rpc.call("guest.update", guest="web", trial=0)["task"]
    until(lambda: "lock" in (rpc.call("task.show", task=task).get("doing") or ""), "an update waits for the lock")
    web.sh("systemctl stop locker")
    same("and goes on when it is free", ("done", new),
         (rpc.call("task.wait", task=task)["state"], web.installed("tool")))
    web.is_sound()

    before = new, web.snapshots()
    web.publish("tool", size=100000)
    web.sh("fallocate -l $(($(df -k --output=avail / | tail -n 1) - 60000))K /srv/filler; sync -f /srv")
    is_refused("a disk with too little room", "too full")
    web.sh("cat /dev/zero >/srv/rest || :; sync -f /srv")
    is_refused("a full disk", "full")
    web.sh("rm /srv/filler /srv/rest; sync -f /srv")
    web.is_sound()
    succeeds("with room it works", web.update())


def without_snapshot(lab):
    plain, rpc = patient(lab, "plain", storage="local"), lab.rpc()
    old = plain.installed("tool")
    plain.publish("tool")
    refused("a storage without live snapshots is an obstacle", "state", Reason("no-snapshot"), rpc, "guest.update",
            guest="plain")
    ended = plain.update("--plan")
    fails("also in the plan", ended)
    holds("which offers a shutdown", "--restart", ended.stderr)

    succeeds("that works", plain.update("--restart"))
    succeeds("and so does its undo", lab.try_gantry("guest", "update", "plain", "--undo", "--yes"))
    plain.await_systemd()
    same("to the old package", old, plain.installed("tool"))

    succeeds("the obstacle can be accepted", plain.update("--accept", "no-snapshot"))
    same("and no older snapshot passes for its way back", [], plain.snapshots())
    plain.is_sound()
    plain.gantry("stop", "--yes")


def breaks_and_goes_back(guest):
    guest.publish("tool", "touch /run/reboot-required")
    succeeds("an update with a reboot works", guest.update("--reboot"))

    old = guest.installed("shop")
    guest.publish_shop(BROKEN)
    fails("one that breaks a service fails", guest.update())
    succeeds("its undo works", guest.lab.try_gantry("guest", "update", guest.name, "--undo", "--yes"))
    guest.await_systemd()
    fails("with --require-check it goes back unasked", guest.update("--require-check"))
    guest.await_systemd()
    same("to the old package", (old, "active"), (guest.installed("shop"), guest.sh("systemctl is-active shop")))
    guest.is_sound()


def protected(lab):
    kept = patient(lab, "kept")
    lab.gantry("replica", "add", "kept", "node2", "--every", "10s")
    lab.gantry("ha", "add", "kept")
    breaks_and_goes_back(kept)

    succeeds("its replication goes on", lab.try_gantry("replica", "run", "kept"))
    becomes("and so does its protection", ["protected"],
            lambda: [row["state"] for row in lab.rpc().call("ha.list")["guests"]])
    lab.gantry("ha", "remove", "kept")
    lab.gantry("replica", "rm", "kept", "node2", "--yes")
    kept.gantry("stop", "--yes")


def on_ceph(lab):
    lab("ceph", "node1")
    lab.rpc().call("storage.add", storage="ceph", kind="rbd", pool="rbd")
    block = patient(lab, "block", storage="ceph")
    breaks_and_goes_back(block)
    block.gantry("stop", "--yes")


def console(lab):
    web = patient(lab)
    succeeds("the guest is up to date", web.update())
    old = web.installed("shop")
    web.publish_shop(BROKEN)
    with Terminal("--view", "guest-updates", "node1", size=(120, 30)) as screen:
        with proves("the console lists a guest's updates"):
            screen.shows(" web ")
            screen.go(["/", "web", "Enter"], "filter: web")
            screen.go("R", r"web .*pending +1 ", r"shop +\d+ -> \d+")
        with proves("shows the plan and the progress"):
            screen.go("u", "Reboot if needed")
            screen.go("F10", "web would get 1 package: shop")
            screen.go("y", r"web .*watching")
        with proves("and the failure"):
            lib.note(screen.shows(r"web .*failed"))
        with proves("whose way back is a key"):
            screen.go("-", "The way back", "Go on")
            screen.go("y", "undone")
    web.await_systemd()
    same("to the old package", old, web.installed("shop"))
    web.publish_shop()


# ---- interruptions ----

SLOW = "sleep 2; touch /run/reboot-required"
STEPS = ("fetching", "listing", "downloading", "installing", "rebooting", "watching")


def await_step(rpc, task, seen):
    """The first word of what the task does next, or None at its end."""
    while (shown := rpc.call("task.show", task=task))["state"] in ("queued", "running"):
        step = (shown.get("doing") or "").partition(" ")[0]
        if step and step not in seen:
            return step
    return None


def agent_kills(lab):
    web, rpc = patient(lab), lab.rpc()
    new = web.publish("tool", SLOW)
    task, seen = rpc.call("guest.update", guest="web", trial=2, reboot=True)["task"], []

    # The task stands still meanwhile, so that no step passes unseen.
    while step := await_step(rpc, task, seen):
        seen.append(step)
        kill_task(task, signal.SIGSTOP)
        rpc = lab.agent_restart("kill")
        kill_task(task, signal.SIGCONT)

    lib.note(" ".join(seen))
    check("the agent was killed at each step", len(seen) >= len(STEPS) and "installing" in seen, seen)
    same("the update has ended well", ("done", new), (rpc.call("task.wait", task=task)["state"], web.installed("tool")))
    becomes("and its result is kept", "up to date", lambda: web.row()["status"])
    web.is_sound()


def task_kills(lab):
    web, rpc = patient(lab), lab.rpc()
    for wanted in ("downloading", "installing", "watching"):
        old, new = web.installed("tool"), web.publish("tool", SLOW)
        task, seen = rpc.call("guest.update", guest="web", trial=2, reboot=True)["task"], []
        while (step := await_step(rpc, task, seen)) not in (wanted, None):
            seen.append(step)
        check(f"the task is killed while {wanted}", kill_task(task), seen)
        ended = rpc.call("task.wait", task=task)
        if "was finished" not in ended["error"]:
            same("nothing was installed", (old, True), (web.installed("tool"), wanted == "downloading"))
            continue

        same("its recovery has finished the update", (new, "up to date"), (web.installed("tool"), web.row()["status"]))
        web.is_sound()

    succeeds("and that has its way back", lab.try_gantry("guest", "update", "web", "--undo", "--yes"))
    web.await_systemd()
    same("to the old package", old, web.installed("tool"))

    def ready():
        web.publish("tool")
        return {"guest": "web", "trial": 0}

    def wrong():
        return web.sh("dpkg --audit") or web.snapshots()[1:] or web.row().get("failure")
    kill_rounds("a container", rpc, "guest.update", lib.rounds(6, 2), lib.chance(), ready, wrong)


def cancelling(lab):
    web, rpc = patient(lab), lab.rpc()
    new = web.publish("tool", "touch /run/began; until [ -e /run/go ]; do sleep 0.2; done; rm /run/began /run/go")
    task = rpc.call("guest.update", guest="web", require_check=True)["task"]
    until(lambda: web.try_sh("test -e /run/began").returncode == 0, "dpkg is at work")
    rpc.call("task.cancel", task=task)
    ended = rpc.call("task.wait", task=task)
    same("a cancelled update is not called good", "failed", web.row()["status"])
    lib.note(ended["error"])

    web.sh("touch /run/go")
    until(lambda: web.try_sh("apt-get -qq check").returncode == 0, "dpkg ends")
    same("dpkg was left to finish", (new, "up to date"), (web.installed("tool"), web.row("--refresh")["status"]))
    web.is_sound()


# ---- several guests ----

def fleet(lab):
    nodes = dict(web="node1", two="node2", three="node3", four="node1", five="node2")
    guests = [patient(lab, name, node) for name, node in nodes.items()]
    lab.gantry("guest", "set", *nodes, "tags+=prod")
    return guests


def versions(guests):
    return [guest.installed("shop") for guest in guests]


def five_guests(lab):
    guests = fleet(lab)
    old = versions(guests)
    new = [guest.publish_shop(BROKEN) if guest.name == "three" else guest.publish_shop() for guest in guests]
    lab.gantry("guest", "updates", "tag:prod", "--refresh")
    plan = lab.try_gantry("guest", "update", "tag:prod", "--plan")
    check("the plan covers all five", all(f"snapshot of {guest.name}" in plan.stdout for guest in guests), plan)

    ended = lab.try_gantry("guest", "update", "tag:prod", "--trial", 1)
    lib.note(ended.stdout + ended.stderr + lab.gantry("guest", "updates", "tag:prod"))
    fails("the run fails", ended)
    same("and stops at the third", new[:3] + old[3:], versions(guests))
    fails("a second run stops there too", lab.try_gantry("guest", "update", "tag:prod", "--trial", 1))
    same("so the bad package spreads no further", old[3:], versions(guests[3:]))

    problems = until(lambda: bad_updates(lab), "it is a problem")
    same("of that guest alone", 1, len(problems))
    remedy = problems[0]["remedy_call"]
    same("its remedy works from any node", "done", lab.rpc().task(remedy["method"], **remedy["params"])["state"])
    guests[2].await_systemd()
    same("and rolls back that one alone", new[:2] + old[2:], versions(guests))
    for guest in guests:
        guest.is_sound()

    guests[2].publish_shop()
    guests[1].gantry("migrate", "node3", "--yes", "--restart")
    guests[1].await_systemd()
    same("the snapshot has not blocked a migration, and the answer has moved", ("node3", "up to date"),
         (guests[1].row()["node"], guests[1].row()["status"]))


def schedule(lab):
    guests, rpc = fleet(lab), lab.rpc()
    lab.popen("run", "node1", "python3", "-c", RECEIVER, stdout=subprocess.PIPE, text=True).stdout.readline()
    lab.gantry("notify", "add", "hook", "http://node1:8123/", "--severity", "warning")
    old = versions(guests)
    new = [guest.publish_shop() for guest in guests]

    def window(*hours):
        now = datetime.datetime.strptime(lab.run("date", "+%H:%M"), "%H:%M")
        return "window=" + "-".join(f"{now + datetime.timedelta(hours=hour):%H:%M}" for hour in hours)

    def messages(word):
        return [line for line in lab.sh("cat /srv/shared/hook 2>/dev/null || :").splitlines() if word in line]

    lab.gantry("schedule", "add", "patch", lib.distant_time_of_day(), "guest.update_all",
               "--with", f"tags=prod,trial=0,{window(2, 3)}")
    ended = lab.try_gantry("schedule", "run", "patch")
    holds("outside its window a run begins with no guest", "not begun", ended.stderr)
    same("and changes none", old, versions(guests))

    lab.gantry("schedule", "set", "patch", "--with", window(-1, 2))
    succeeds("within it, it works", lab.try_gantry("schedule", "run", "patch"))
    same("on all guests", new, versions(guests))
    summaries = until(lambda: messages("updated: "), "a summary is sent")
    lib.note(str(summaries))
    check("one, with all guests", len(summaries) == 1 and all(one.name in summaries[0] for one in guests), summaries)

    tasks = sorted((task["started"], task["ended"]) for node in NODES
                   for task in lab.rpc(node).call("task.list")["tasks"] if task["method"] == "guest.update")
    check("one guest at a time", all(one[1] <= other[0] for one, other in zip(tasks, tasks[1:])), tasks)
    rpc.call("schedule.remove", name="patch")


def tenant(lab):
    web, other, rpc = patient(lab), patient(lab, "four"), lab.rpc()
    add_user(lab, "anna", NODES)
    rpc.call("pool.add", pool="red", private=True)
    rpc.call("guest.set", guest="web", pool="red", add_tags=["shop"], accept=["former-network"])
    rpc.call("guest.set", guest="four", add_tags=["shop"])
    rpc.call("role.set", who="anna", role="admin", pool="red")
    old = [web.installed("tool"), other.installed("tool")]
    new = web.publish("tool")
    other.publish("tool")

    anna = lab.rpc(user="anna")
    done("a tenant updates a tag", anna, "action.run", guests=["tag:shop"], in_turn=True,
         work={"calls": [{"method": "guest.update", "params": {"trial": 0}}]})
    same("which reaches only her guest", [new, old[1]], [web.installed("tool"), other.installed("tool")])
    same("she undoes it", "done", anna.task("undo.run", of="web", method="guest.update")["state"])
    web.await_systemd()
    same("to the old package", old[0], web.installed("tool"))


lib.run_cases([good, held, removal, superseded, half_installed, overdue, rebooting, old_library, routine_restart,
               broken_service, crash_loop, failing_check, refusals, without_snapshot, protected, console, agent_kills,
               task_kills, cancelling, five_guests, schedule, tenant, on_ceph], nodes=3, cluster=True, prepare=prepare)
