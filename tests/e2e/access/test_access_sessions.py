#!/usr/bin/env python3
"""test_access_sessions.py - a token of root with a lesser role does not use up the limits of root."""
import lib
from access import session
from lib import check, same

LIMIT = 8


def connects(lab, user, **hello):
    try:
        return bool(session(lab, user, **hello))
    except (lib.Refused, lib.Closed, BrokenPipeError):
        return False


def test(lab):
    token = lab.rpc().call("token.add", name="dashboard", role="viewer")["token"]
    lab.sh('echo "sessions: {max: $1}" >>/etc/gantry/gantryd.yaml', str(LIMIT))
    lab.agent_restart()
    same("the token's sessions count against the limit for other users", [True] * LIMIT + [False],
         [connects(lab, "viewer", token=token) for _ in range(LIMIT + 1)])
    check("root still gets more, for its tasks", all(connects(lab, "root") for _ in range(LIMIT + 1)))


lib.run(test)
