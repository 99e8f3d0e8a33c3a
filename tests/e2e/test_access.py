#!/usr/bin/env python3
"""test_access.py - a call made through a sequence or with a token has no more rights than its caller."""
import json

import lib
from lib import check, done, refused, same
from making import MIB, media

PRIVATE = "/srv/local/private"
HOOK = 'lxc.hook.pre-start = /bin/sh -c "id >/root/mark"'


def with_token(lab, name, role):
    rpc = lab.rpc(hello=False)
    rpc.call("hello", major=1, minor=0, token=lab.run("gantry", "token", "add", name, "--role", role))
    return rpc


def sequence(method, **params):
    return {"title": "t", "steps": json.dumps([{"method": method, "params": params}])}


def sequences(lab, root, operator):
    root.call("guest.set", guest="box", protection=True)
    unprotect = sequence("guest.set", guest="box", protection=False)
    refused("an operator's sequence cannot switch protection off", "not-allowed", "needs the role admin",
            operator, "task.sequence", **unprotect)
    same("protection is still on", True, root.call("guest.spec", guest="box")["spec"]["protection"])
    done("root's sequence can", root, "task.sequence", **unprotect)
    done("an operator's sequence can set tags", operator, "task.sequence",
         **sequence("guest.set", guest="box", tags=["x"]))

    for guest, field, value in (("box", "lxc", HOOK), ("web", "args", "-no-reboot")):
        spec = root.call("guest.spec", guest=guest)["spec"]
        spec.pop("unknown", None)
        change = sequence("guest.change", guest=guest, spec={**spec, field: value})
        refused(f"an operator's sequence cannot set {field}", "not-allowed", "admin",
                operator, "task.sequence", **change)
        check("the guest is unchanged", not root.call("guest.spec", guest=guest)["spec"].get(field))
        done("the same sequence works for root", root, "task.sequence", **change)


def tokens(lab, root):
    lab.sh("head -c 64K /dev/zero >$1; chmod 600 $1", PRIVATE)
    admin, operator, viewer = (with_token(lab, role, role) for role in ("admin", "operator", "viewer"))
    insert = {"guest": "web", "iso": PRIVATE}
    refused("root's operator token cannot name a file of the node", "not-allowed", "root",
            operator, "guest.insert", **insert)
    refused("nor through a sequence", "not-allowed", "root", operator, "task.sequence",
            **sequence("guest.insert", **insert))
    done("root's admin token can", admin, "guest.insert", **insert)
    refused("root's viewer token cannot make tokens for others", "not-allowed", "admin", viewer, "token.add",
            name="t", user="operator")
    refused("a viewer token cannot remove an admin token", "not-allowed", "role admin", viewer, "token.remove",
            name="admin")
    refused("nor lower its role", "not-allowed", "role admin", viewer, "token.set", name="admin", role="viewer")
    admin.call("token.remove", name="viewer")
    same("an admin token can remove a viewer token", 2, len(root.call("token.list")["tokens"]))


def snapshots(lab, root):
    done("the VM gets a snapshot", root, "guest.snapshot", guest="web", name="first")
    for user in ("viewer", "operator"):
        spec = lab.rpc(user=user).call("guest.spec", guest="web", snapshot="first")["spec"]
        same(f"a {user} reads the snapshot's configuration", 64 * MIB, spec["memory"])


def test(lab):
    media(lab)
    root = lab.rpc()
    done("there is a container", root, "guest.create", type="ct", name="box", template="busybox", bridge="none")
    done("and a VM", root, "guest.create", type="vm", name="web", disk=8 * MIB, memory=64 * MIB, bridge="none",
         iso="local:template/iso/tiny.iso")
    snapshots(lab, root)
    tokens(lab, root)
    sequences(lab, root, lab.rpc(user="operator"))


lib.run(test)
