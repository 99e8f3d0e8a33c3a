#!/usr/bin/env python3
"""test_access_output.py - who sees what a guest has printed, and what a change of private pool hides."""
import json

import applications
import lib
from applications import image
from lib import becomes, check, done, same

# The output is not among the container's values, so it is not masked.
FAILS = "sh -c 'echo hunter$((1+1)); exit 3'"
SECRET = "hunter2"
READ_MARK = "import os; os.getxattr('/var/lib/lxc/chat/console.log', 'trusted.gantry.cut')"
SQL = """import sqlite3, sys
with sqlite3.connect("/var/lib/gantry/local.db") as database: database.execute(sys.argv[1], sys.argv[2:])"""


def prepare(lab):
    applications.serve(lab, ["node1"])
    applications.build_small_images(lab)
    rpc = lab.rpc()
    rpc.call("storage.add", storage="safe", kind="dir", path="/srv/shared/safe", content=["backup"])
    for pool in ("red", "blue"):
        rpc.call("pool.add", pool=pool, private=True)
        rpc.call("user.add", user=pool, role="admin", pool=pool)
    rpc.call("user.add", user="looker", role="viewer", pool="red")


def create(lab, rpc, name, start=True, **more):
    return done(f"{name} is created", rpc, "guest.create", type="ct", name=name, template=image(lab, "app:1"),
                bridge="none", pool="red", start=start, **more)["object"]


def alarm(rpc, guest):
    return lib.until(lambda: next((one for one in rpc.call("alarm.list")["alarms"] if one["id"] == f"ended/{guest}"),
                                  None), "the alarm is raised")


def places(lab, user, guest, word):
    """The methods that show the word to the user."""
    rpc, replies = lab.rpc(user=user), {}
    for method in ("alarm.list", "problem.list", "event.list", "doctor.check", "task.list", "backup.list",
                   "guest.history", "guest.logs"):
        try:
            replies[method] = rpc.call(method, **({"guest": guest} if method.startswith("guest.") else {}))
        except lib.Refused as refusal:
            assert refusal.code == "not-allowed", refusal.message
    replies["task.log"] = [rpc.call("task.log", task=task["id"]) for task in replies["task.list"]["tasks"]
                           if task["state"] == "failed"]
    replies["watch"] = rpc.watch()
    rpc.close()
    return {method for method, reply in replies.items() if word in json.dumps(reply)}


def failure(lab):
    rpc = lab.rpc()
    lab.sh("printf '#!/bin/sh\\ncat >>/tmp/mail\\n' >/tmp/sendmail; install /tmp/sendmail /usr/sbin/sendmail")
    lab.gantry("notify", "add", "mail", "root@localhost", "--severity", "warning")
    guest = create(lab, rpc, "shop", start=False, command=FAILS)
    lib.until(lambda: rpc.guest("shop")["pool"], "it is in its pool")
    rpc.task("guest.start", guest=guest)
    same("the output is a field", SECRET, alarm(rpc, guest).get("output"))
    shown = {"alarm.list", "problem.list", "event.list", "guest.history", "guest.logs", "watch"}
    for user, expected in ("operator", shown | {"doctor.check"}), ("red", shown), ("viewer", set()), ("looker", set()):
        same(f"what {user} sees", expected, places(lab, user, guest, SECRET))
    lib.holds("the command line shows it", SECRET, lab.gantry("problem", "ls"))
    lib.holds("and the console gets it in the text", SECRET,
              next(one["text"] for delta in lab.rpc().watch() for one in delta["objects"]
                   if one["id"] == f"ended/{guest}"))

    lib.until(lambda: "shop" in lab.try_run("cat", "/tmp/mail").stdout, "the problem is mailed")
    check("without the output", SECRET not in lab.run("cat", "/tmp/mail"))

    rpc.call("guest.set", guest=guest, pool="blue")
    same("the next pool sees none of it", set(), places(lab, "blue", guest, SECRET))
    lab.agent_restart()
    same("root still does after a restart", SECRET, alarm(lab.rpc(), guest).get("output"))
    same("but not the next pool", set(), places(lab, "blue", guest, SECRET))

    blue = lab.rpc(user="blue")
    done("which starts it", blue, "guest.start", guest=guest)
    becomes("and sees its own failure", SECRET, lambda: alarm(blue, guest).get("output"), 20)


def tasks(lab):
    rpc = lab.rpc()
    guest = create(lab, rpc, "db", volume=["/data:16M"])
    task = rpc.task("guest.update", guest=guest, template=image(lab, "app:dies"))
    same("a failed update has the field", "no such table", task.get("output"))
    same("which the pool's admin sees", {"task.list", "event.list", "guest.history", "guest.logs", "watch"},
         places(lab, "red", guest, "no such table"))

    rpc.task("guest.stop", guest=guest)
    rpc.task("guest.update", guest=guest, template=image(lab, "app:dies"))
    backup = done("it is backed up", rpc, "backup.run", guest=guest, storage="safe")["result"]["backup"]
    lib.holds("a boot test shows the output", "no such table",
              lab.try_gantry("backup", "test", backup, "--storage", "safe").stderr)
    same("a viewer sees neither", set(), places(lab, "viewer", guest, "no such table"))
    same("nor through the API", [True, False],
         ["no such table" in lab("ws", "ssh", f"{user}@node1", "pvesh get /nodes/node1/tasks --output-format json")
          for user in ("operator", "viewer")])


def move(lab):
    rpc, blue = lab.rpc(), lab.rpc(user="blue")
    guest = create(lab, rpc, "chat", env=["A=b"], command="sh -c 'echo before; until [ -e /go ]; do busybox sleep 0.1; "
                   "done; echo after; exec busybox sleep 9999'")
    lib.until(lambda: "before" in rpc.call("guest.logs", guest=guest)["text"], "it prints")
    earlier = {event["id"] for event in rpc.call("event.list")["events"]}
    cursor = rpc.call("guest.logs", guest=guest)["cursor"].split("+")[0] + "+0"

    lab.gantry("guest", "set", "chat", "--unset", "env", "--pool", "blue")
    lib.until(lambda: blue.guest("chat"), "it has moved")
    # The agent marks the move in the background, and hides all that is printed until then.
    lib.until(lambda: lab.try_run("python3", "-c", READ_MARK).returncode == 0, "the log is marked")
    applications.inside(lab, "chat", ">/go")
    lib.until(lambda: "before\nafter" in rpc.call("guest.logs", guest=guest)["text"], "root has the whole log")
    for more in {}, {"cursor": cursor}:
        same(f"the new pool has the rest {more}", "after\n", blue.call("guest.logs", guest=guest, **more)["text"])

    stop = rpc.task("guest.stop", guest=guest)
    events = {event["id"] for event in blue.call("event.list")["events"] if event["object"] == guest}
    check("and only the later events", events and not events & earlier, events)
    same("and tasks", [stop["id"]], [task["id"] for task in blue.call("task.list")["tasks"] if task["object"] == guest])
    same("also in brief", *([task["id"] for task in blue.call("task.list", brief=brief)["tasks"]]
                            for brief in (False, True)))

    # Records have whole seconds, so the second copy's are backdated.
    for copy in "cp -p console.log copy", "sed -E 's/[0-9]{4}(-..-..T)/2001\\1/' console.log >copy":
        lab.sh(f"cd /var/lib/lxc/chat && {copy} && mv copy console.log")
        check(f"a log without its mark shows no more: {copy}",
              "before" not in blue.call("guest.logs", guest=guest)["text"])


def stored_by_0_4(lab):
    rpc = lab.rpc()
    guest = create(lab, rpc, "old")
    task = rpc.task("guest.stop", guest=guest)["id"]
    text = "old is still down: its application exited with status 3 after printing: the swordfish"
    lab.run("python3", "-c", SQL, "INSERT INTO event (time, severity, object, text) "
            "VALUES (unixepoch() + 1, 'warning', ?, ?)", guest, text)
    for user, expected in ("operator", {"event.list"}), ("red", {"event.list"}), ("viewer", set()):
        same(f"what {user} sees of an old event", expected, places(lab, user, guest, "swordfish"))

    lab.sh('echo "$2" >/var/lib/gantry/tasks/$1/log', task, text)
    for offset in 0, text.index("the sword"):
        same(f"and of an old log from {offset}", [True, False],
             ["swordfish" in lab.rpc(user=user).call("task.log", task=task, offset=offset)["text"]
              for user in ("operator", "viewer")])


def report(lab):
    rpc = lab.rpc()
    guest = create(lab, rpc, "reported", start=False)
    done("it prints two lines", rpc, "guest.configure", guest=guest,
         command="sh -c 'echo hunter$((1+1)); echo hunter$((2+1)); sleep 2; exit 3'")
    rpc.task("guest.start", guest=guest)
    lib.holds("root sees the output in the problem", "hunter3", alarm(rpc, guest)["text"])
    for options in ([], ["--json"]):
        text = lab.gantry("node", "report", *options)
        same(f"a report {options} has the failure, but none of the output", (True, False, False),
             ("status 3" in text, "hunter2" in text, "hunter3" in text))


lib.run_cases([failure, report, tasks, move, stored_by_0_4], prepare=prepare)
