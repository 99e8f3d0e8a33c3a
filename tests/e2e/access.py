"""access.py - what the tests of roles and tokens share: users, sessions, and the lists of methods and routes."""
import contextlib
import json
import os
import subprocess
import urllib.parse

import lib
from lib import done
from making import MIB, media

ROLES = ["viewer", "operator", "admin"]


def add_user(lab, name, nodes=("node1",)):
    for node in nodes:
        lab.run("useradd", "-M", "-N", "-G", "gantry", name, node=node)


def session(lab, user="root", at="node1", **hello):
    """A session whose hello has further parameters: a token, or a node to be forwarded to."""
    rpc = lab.rpc(at, user=user, hello=False)
    rpc.hello = rpc.call("hello", major=1, minor=0, **hello)
    return rpc


def sequence(method, /, **params):
    return {"title": "t", "steps": json.dumps([{"method": method, "params": params}])}


def refuse_lesser(lab, method, params, node="node1"):
    """For an admin's call that root makes next: checks that the lesser roles get the permission error, and no task."""
    found = []
    for user in ("viewer", "operator"):
        with contextlib.closing(lab.rpc(node, user=user)) as rpc:
            found.append(getattr(rpc.refusal(method, **params), "code", None))
            found += [task for task in rpc.call("task.list")["tasks"]
                      if (task["owner"], task["method"]) == (user, method)]
    lib.same(f"{method} is refused below admin", ["not-allowed"] * 2, found)


def guarded_route(lab, *words, pvesh="pvesh"):
    """Runs pvesh for an admin's route: it must be refused to the lesser roles, and succeed for root."""
    for user in ("viewer", "operator"):
        lib.holds(f"{words[1]} is refused to the {user}", "needs the role admin",
                  lab.try_run("runuser", "-u", user, "--", pvesh, *words).stderr)
    return lab.run(pvesh, *words)


def make_guests(lab, root):
    """The container box (ct/100) and the VM web (vm/101), both off."""
    media(lab)
    done("there is a container", root, "guest.create", type="ct", name="box", number=100, template="busybox",
         bridge="none")
    done("and a VM", root, "guest.create", type="vm", name="web", number=101, disk=8 * MIB, memory=64 * MIB,
         bridge="none", iso="local:template/iso/tiny.iso")


def routes():
    """{(verb, path): [required parameter]}"""
    text = subprocess.check_output([os.path.join(lib.BUILD, "tests/e2e/routes-probe")], text=True)
    return {(verb, path): required for verb, path, *required in map(str.split, text.splitlines())}


def paths_of(pattern, **values):
    """The paths of a route for the guests of make_guests(); what values does not name is "x"."""
    class Values(dict):
        def __missing__(self, key):
            return "x"
    guests = [("qemu", 101)] * ("{lxc}" not in pattern) + [("lxc", 100)] * ("{qemu}" not in pattern)
    return sorted({pattern.replace("*}", "}").format_map(Values(
        {"node": "node1", "storage": "local", "pos": 0, "kind": kind, "qemu": kind, "lxc": kind, "vmid": number,
         **values})) for kind, number in guests})


CLIENT = """
import http.client, json, ssl, sys, time
connection = http.client.HTTPSConnection("node1", 8006, context=ssl._create_unverified_context())
used = 0
for line in sys.stdin:
    if time.monotonic() > used + 30:  # well before the server closes an idle connection
        connection.close()
    verb, path, query, token = json.loads(line)
    in_body = verb in ("POST", "PUT")
    body, kind = query if in_body else None, "application/x-www-form-urlencoded"
    if path.endswith("/upload"):
        part = '--end\\r\\nContent-Disposition: form-data; name="%s"%s\\r\\n\\r\\n%s\\r\\n'
        body = part % ("content", "", "iso") + part % ("filename", '; filename="up.iso"', "x" * 999) + "--end--\\r\\n"
        kind = "multipart/form-data; boundary=end"
    connection.request(verb, "/api2/json" + path + ("" if in_body or not query else "?" + query), body,
                       {"Authorization": "PVEAPIToken=" + token, "Content-Type": kind})
    answer = connection.getresponse()
    print(json.dumps([answer.status, answer.reason + " " + answer.read().decode(errors="replace")]), flush=True)
    used = 0 if path.endswith("/upload") else time.monotonic()
"""


class Https:
    """A client of the lab's gantry-api, on the workstation."""

    def __init__(self, lab):
        self.process = lab.popen("ws", "/usr/bin/python3", "-c", CLIENT, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                 text=True)

    def __call__(self, token, verb, path, /, **params):
        """The status, and the reason with the body."""
        print(json.dumps([verb, path, urllib.parse.urlencode(params), token]), file=self.process.stdin, flush=True)
        return tuple(json.loads(self.process.stdout.readline()))
