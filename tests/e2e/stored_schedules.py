"""stored_schedules.py - what the tests of schedules' times and authors share."""
import json

from lib import until

STORE = """import sqlite3, sys
with sqlite3.connect("/var/lib/gantry/store.db") as store:
    for path, content in zip(sys.argv[1::2], sys.argv[2::2]):
        store.execute("INSERT INTO document VALUES (?, 1, ?)", (path, content.encode()))"""


def store_as_0_5(lab, documents):
    """Gives a node without a cluster these schedules, by name. Returns a session with its restarted agent."""
    words = []
    for name, document in documents.items():
        words += [f"schedule/{name}", json.dumps(document)]
    lab.run("python3", "-c", STORE, *words)

    rpc = lab.agent_restart()
    until(lambda: not rpc.refusal("schedule.list"), "the store is read")
    return rpc


def schedule(rpc, name):
    return next(row for row in rpc.call("schedule.list")["schedules"] if row["name"] == name)


def problem(rpc, key):
    return next((row for row in rpc.call("problem.list")["problems"] if row["key"] == key), None)
