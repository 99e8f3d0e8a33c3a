"""killing.py - a task is killed at moments of chance, again and again, and what it left is looked at."""
import time

from lib import kill_task, poll, rounds, same

ROUNDS = rounds(100, 2)  # kills of each act


def kill_rounds(what, rpc, method, kills, chance, ready, wrong):
    """ready() makes all as the act expects it and gives its parameters; wrong() lists what is not as it shall be.
    The first round is not killed, and tells how long the act takes. A kill that comes too late does not count."""
    took, found, hits = None, [], 0
    while hits < kills and not found:
        task = rpc.call(method, **ready())["task"]
        moment = took and chance.random() * took
        time.sleep(moment or 0)
        hit = bool(took) and kill_task(task)
        ended = rpc.call("task.wait", task=task)
        hits += hit
        if not hit:
            took = ended["ended"] - ended["started"]
        if (not hit and ended["state"] != "done") or "could not be finished or undone" in (ended.get("error") or "") \
                or not poll(lambda: not wrong(), 60):
            found = [hits, moment, ended["state"], ended.get("error"), wrong()]
    return same(f"{kills} kills of {method} of {what}: all is whole", [], found)
