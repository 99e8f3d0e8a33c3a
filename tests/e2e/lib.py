"""lib.py - what end-to-end tests share. Prints TAP.

    import lib

    def renamed_guest(lab):
        rpc = lab.rpc()
        ...
    lib.run_cases([renamed_guest, ...])

run_cases() brings a lab up, calls each case, and takes the lab down however they ended. run() does so for one function.
A check that fails is counted and the test goes on; an exception ends its case as failed.
"""
import contextlib
import contextvars
import itertools
import json
import os
import random
import re
import select
import signal
import subprocess
import sys
import time
import traceback
import weakref

HERE = os.path.dirname(os.path.realpath(__file__))
LAB_COMMAND = os.path.realpath(os.path.join(HERE, "../lab/lab"))
BUILD = os.path.realpath(os.environ.get("BUILD", os.path.join(HERE, "../../build")))
os.environ["BUILD"] = BUILD
os.environ.setdefault("LAB", f"e{os.getpid()}")
LAB_DIRECTORY = os.path.join(os.environ.get("LAB_BASE", "/var/tmp/gantry-lab"), os.environ["LAB"])

SLOW = float(os.environ.get("PATIENCE", 240))  # what must happen does so within this on the busiest machine
TASK = 600.0  # and a task, which may copy disks, within this
SHORT = "SHORT" in os.environ  # `run --short`
QUICK = "QUICK" in os.environ  # plain ./test.sh: a test may do only its main path


def rounds(full, short):
    """How often a test repeats something, in its full and in its short form. $ROUNDS overrides both."""
    return int(os.environ.get("ROUNDS", short if SHORT else full))


def chance():
    """Random numbers that $SEED repeats. The short form of a test has the same ones in each run."""
    seed = int(os.environ.get("SEED", 1 if SHORT else time.time()))
    note(f"SEED={seed}")
    return random.Random(seed)


# ---- results ----

class Results:
    count = failed = 0
    case = ""  # what the names of checks begin with


def note(text):
    # Without a screen's empty rows, which would push its content past the limit.
    for line in re.sub(r"(?m)^│[│ ]*\n", "", str(text))[-16000:].splitlines():
        print(f"#   {line}", flush=True)


def check(what, good, found=""):
    """One thing proved, or not: then `found` says what was there instead."""
    Results.count += 1
    print(f"{'ok' if good else 'not ok'} {Results.count} - {Results.case}{what}", flush=True)
    if not good:
        Results.failed += 1
        note(found)
    return bool(good)


def same(what, expected, found):
    return check(what, expected == found, f"expected: {expected!r}\nfound: {found!r}")


def holds(what, word, text):
    return check(what, word in str(text), f"no {word!r} in: {text}")


def succeeds(what, ended):
    """Of a command that has ended, as subprocess.run() and Lab.try_run() return it."""
    return check(what, ended.returncode == 0, ended)


def fails(what, ended, status=1):
    """Of a command that must refuse with that exit status, so that a crash or a missing program does not count."""
    return check(what, ended.returncode == status and not has_crashed(ended), ended)


def has_crashed(ended):
    """A shell reports a signal as 128 + its number. Sanitizers end with status 1, so only their report tells."""
    faults = (signal.SIGSEGV, signal.SIGABRT, signal.SIGBUS, signal.SIGILL, signal.SIGFPE)
    return (any(ended.returncode in (-fault, 128 + fault) for fault in faults) or
            bool(ended.returncode and re.search(r"ERROR: \w+Sanitizer|: runtime error: ", str(ended.stderr))))


def skip(what, why):
    Results.count += 1
    print(f"ok {Results.count} - {Results.case}{what} # SKIP {why}", flush=True)


POLLING = contextvars.ContextVar("polling", default=False)


def poll(ask, seconds):
    """Asks until the answer is true or the time is over, which is no failure; returns the last answer. A question that
    costs much is asked less often as time goes by: it takes the processor from the very thing that it waits for."""
    start = time.monotonic()
    while True:
        asked = time.monotonic()
        question = POLLING.set(True)
        try:
            answer = ask()
        finally:
            POLLING.reset(question)
        now = time.monotonic()
        if answer or now > start + seconds:
            return answer
        time.sleep(max(0.05, min(4 * (now - asked), (now - start) / 3, 3)))


def eventually(ask, seconds=SLOW):
    """Asks until the answer is true, and returns the last answer. A timeout is a failed check, and the test goes on."""
    answer = poll(ask, seconds)
    if not answer:
        caller = traceback.extract_stack(limit=2)[0]
        check(f"the wait at {os.path.basename(caller.filename)}:{caller.lineno} ends within {seconds:g} s", False, answer)
    return answer


class Failed(Exception):
    """Why a step of a test did not work."""


class Skipped(Exception):
    """Ends a case of run_cases() with a reason from tests/skips.txt."""


def until(condition, what, patience=SLOW):
    """Asks until the condition is true, and returns what it gave."""
    found = poll(condition, patience)
    if not found:
        raise Failed(f"not within {patience:g} s: {what() if callable(what) else what}")
    return found


@contextlib.contextmanager
def proves(what):
    """A check of several steps: the body comes to its end, or raises Failed."""
    try:
        yield
    except (Failed, AssertionError, subprocess.SubprocessError, OSError) as error:
        check(what, False, error)
    else:
        check(what, True)


def becomes(what, expected, ask, seconds=SLOW):
    found = []

    def look():
        found[:] = [ask()]
        return found[0] == expected
    poll(look, seconds)
    return same(what, expected, found[0])


def within(what, act, ask):
    """Noticed by itself, as a watcher sees it. The time is only noted: on a busy machine it is mostly other people's."""
    act()
    start = time.monotonic()
    seen = poll(ask, SLOW)
    took = time.monotonic() - start
    check(what, seen, f"not within {took:.2f} s")
    note(f"noticed after {took:.2f} s")


# ---- the protocol ----

class Refused(Exception):
    def __init__(self, error):
        super().__init__(error.get("message"))
        self.message = error.get("message", "")
        data = error.get("data") or {}
        self.code = data.get("code")
        self.field = data.get("field")
        self.reason = data.get("reason")
        self.task = data.get("task")


class Closed(Exception):
    pass


def end_bridge(process):
    if process.poll() is None:
        process.kill()
    process.wait()
    for stream in (process.stdin, process.stdout, process.stderr):
        with contextlib.suppress(OSError):
            stream.close()


class Rpc:
    """A session with an agent: `gantryd bridge` in a node, as one of its users."""

    def __init__(self, lab, node="node1", user="root", hello=True, socket="/run/gantry.sock"):
        command = ["gantryd", "bridge", "--socket", socket]
        if user != "root":
            command = ["runuser", "-u", user, "--"] + command
        self.process = subprocess.Popen(command_line("run", node, *command), stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        lab.closing.callback(end_bridge, self.process)
        # A long wait that opens a session for each question would reach the agent's limit of sessions.
        if POLLING.get():
            weakref.finalize(self, end_bridge, self.process)
        self.numbers = itertools.count(1)
        self.buffer = b""
        self.answers = {}
        self.notified = []
        self.hello = self.call("hello", major=1, minor=0) if hello else None

    def close(self):
        end_bridge(self.process)

    def write(self, data):
        self.process.stdin.write(data)
        self.process.stdin.flush()

    def send(self, method, /, **params):
        number = next(self.numbers)
        message = {"jsonrpc": "2.0", "id": number, "method": method, "params": params}
        self.write(json.dumps(message).encode() + b"\n")
        return number

    def read_message(self, seconds=SLOW):
        """The next message; Closed at the end, TimeoutError when none comes."""
        end = time.monotonic() + seconds
        while b"\n" not in self.buffer:
            left = end - time.monotonic()
            if left <= 0 or not select.select([self.process.stdout], [], [], left)[0]:
                raise TimeoutError(f"no message within {seconds} s")
            piece = os.read(self.process.stdout.fileno(), 1 << 20)
            if not piece:
                raise Closed("the agent closed the session")
            self.buffer += piece
        line, self.buffer = self.buffer.split(b"\n", 1)
        return json.loads(line)

    def receive(self, number, seconds=SLOW):
        end = time.monotonic() + seconds
        while number not in self.answers:
            message = self.read_message(max(0, end - time.monotonic()))
            if message.get("id"):
                self.answers[message["id"]] = message
            else:
                self.notified.append(message)
        answer = self.answers.pop(number)
        if "error" in answer:
            raise Refused(answer["error"])
        return answer["result"]

    def call(self, method, /, **params):
        return self.receive(self.send(method, **params))

    def refusal(self, method, /, **params):
        """The error that a call gets; None when it is not refused."""
        try:
            self.call(method, **params)
        except Refused as refused:
            return refused
        return None

    def task(self, method, /, **params):
        """Runs a task to its end; what task.wait says of it."""
        return self.receive(self.send("task.wait", task=self.call(method, **params)["task"]), TASK)

    def watch(self, **params):
        """Opens a watch; its deltas up to the end of the first listing."""
        self.call("watch.open", **params)
        deltas = [self.read_message()["params"]]
        while not deltas[-1].get("ready"):
            deltas.append(self.read_message()["params"])
        return deltas

    def await_tasks(self, patience=SLOW):
        """A task holds its guest for a moment after its effect shows."""
        until(lambda: all(task["state"] not in ("queued", "running") for task in self.call("task.list")["tasks"]),
              "the tasks end", patience)

    def guest(self, name):
        """The guest of that name in the list, or None."""
        for guest in self.call("guest.list")["guests"]:
            if guest["name"] == name:
                return guest
        return None

    def state(self, name):
        guest = self.guest(name)
        return guest and guest["state"]


def done(what, rpc, method, **params):
    """Checks that a task ends well; what task.wait says of it, or {}."""
    try:
        task = rpc.task(method, **params)
    except Refused as refused:
        check(what, False, f"refused: {refused.message}")
        return {}
    check(what, task["state"] == "done", f"{task['state']}: {task['error']}")
    return task


class Reason(str):
    """An error's reason, which refused() takes in the place of words."""


def refused(what, code, words, rpc, method, **params):
    """Checks that a call, or the task that it starts, is refused with that code, and that Reason or those words."""
    def matches(reason, message):
        return reason == words if isinstance(words, Reason) else words in message

    try:
        answer = rpc.call(method, **params)
        if "task" not in answer:
            return check(what, False, f"not refused: {answer}")
        task = rpc.call("task.wait", task=answer["task"])
        return check(what, task["state"] == "failed" and task["code"] == code
                     and matches(task.get("reason"), task["error"]),
                     f"expected {code}, {words!r}; found {task['code']}: {task['error']}\n{task}")
    except Refused as error:
        return check(what, error.code == code and matches(error.reason, error.message),
                     f"expected {code}, {words!r}; found {error.code}, {error.reason}: {error.message}")


# ---- the lab ----

def command_line(*words):
    """Of `lab WORDS`. For `run` it is the script that the lab would end in."""
    words = list(map(str, words))
    if words[0] == "run" and len(words) > 2 and os.path.exists(enter := f"{LAB_DIRECTORY}/{words[1]}/enter"):
        return ["/bin/sh", enter, *words[2:]]
    return [LAB_COMMAND, *words]


class Lab:
    build = "/opt/gantry/build"  # BUILD as the nodes see it: their /tmp, /root and /home are their own

    def __init__(self):
        self.closing = contextlib.ExitStack()

    def command(self, *words, **options):
        options.setdefault("text", True)
        ended = subprocess.run(command_line(*words), stdin=options.pop("stdin", subprocess.DEVNULL)
                               if "input" not in options else None, capture_output=True, check=False, **options)
        if has_crashed(ended):  # here, because many tests take any status but 0 for a refusal
            check("a command does not crash", False, ended)
        return ended

    def __call__(self, *words, **options):
        """A lab command that must succeed; what it printed."""
        ended = self.command(*words, **options)
        if ended.returncode:
            raise Failed(f"lab {' '.join(map(str, words))}: {ended.stderr or ended.stdout}")
        return ended.stdout.strip()

    def run(self, *words, node="node1", **options):
        """A command in a node that must succeed; what it printed."""
        return self("run", node, *words, **options)

    def sh(self, script, *words, node="node1"):
        return self.run("sh", "-c", script, "sh", *words, node=node)

    def try_run(self, *words, node="node1", **options):
        return self.command("run", node, *words, **options)

    def gantry(self, *words, **options):
        """The command line in a node, which must succeed; what it printed."""
        return self.run("gantry", *words, **options)

    def try_gantry(self, *words, **options):
        return self.try_run("gantry", *words, **options)

    def gantry_json(self, *words, **options):
        return json.loads(self.gantry(*words, "--json", **options))

    def popen(self, *words, **options):
        process = subprocess.Popen([LAB_COMMAND, *map(str, words)], **options)
        self.closing.callback(process.wait)
        self.closing.callback(process.kill)
        return process

    def rpc(self, node="node1", **options):
        return Rpc(self, node, **options)

    def role(self, user, node="node1"):
        """The role that a new session of this user gets."""
        with contextlib.closing(self.rpc(node, user=user)) as session:
            return session.hello["role"]

    def fault(self, act, daemon, node="node1"):
        self("fault", act, node, daemon)

    def agent_pid(self, node="node1"):
        """The agent's process in its node, the one that init started; or None."""
        found = self.try_run("sh", "-c", "for p in /proc/[0-9]*; do read -r pid comm state parent rest <$p/stat; "
                             "[ \"$comm$parent\" != '(gantryd)1' ] || echo $pid; done 2>/dev/null", node=node).stdout
        return int(found.split()[0]) if found.split() else None

    def agent_restart(self, act="term", node="node1"):
        """Ends the agent; a session with the one that init starts in its place."""
        before = self.agent_pid(node)
        self.fault(act, "gantryd", node)
        eventually(lambda: self.agent_pid(node) not in (None, before))
        return self.agent_session(node)

    def agent_session(self, node="node1"):
        last = None
        end = time.monotonic() + SLOW
        while time.monotonic() < end:
            rpc = self.rpc(node, hello=False)
            try:
                rpc.hello = rpc.call("hello", major=1, minor=0)
                return rpc
            except (Closed, BrokenPipeError, TimeoutError, Refused) as error:
                last = error
                rpc.close()
                time.sleep(0.05)
        raise RuntimeError(f"the agent does not answer: {last!r}")

    # what libvirt's and LXC's own tools say

    def virsh(self, *words):
        return self.run("virsh", "-q", *words)

    def domstate(self, name, node="node1"):
        return self.try_run("virsh", "-q", "domstate", name, node=node).stdout.strip() or None

    def dominfo(self, name):
        lines = self.virsh("dominfo", name).splitlines()
        return {key.strip(): value.strip() for key, _, value in (line.partition(":") for line in lines)}

    def domstats(self, name, *words):
        lines = self.virsh("domstats", name, *words).splitlines()[1:]
        return dict(line.strip().split("=", 1) for line in lines)

    def lxc_state(self, name, path="/var/lib/lxc", node="node1"):
        return self.try_run("lxc-info", "-P", path, "-n", name, "-sH", node=node).stdout.strip() or None

    def lxc_freeze(self, name, path="/var/lib/lxc", node="node1"):
        """lxc-freeze asks once, and waits for ever if cgroup v1 has missed a process that forked."""
        until(lambda: self.try_run("timeout", "3", "lxc-freeze", "-P", path, "-n", name, node=node).returncode == 0,
              f"{name} freezes")

    def vm(self, name, *options):
        return self("guest", "node1", "vm", name, *options)

    def ct(self, name, *options):
        return self("guest", "node1", "ct", name, *options)


def distant_time_of_day():
    """For a daily schedule that must not fire during the test."""
    return f"{(time.localtime().tm_hour + 12) % 24:02}:30"


def kill_task(task, number=signal.SIGKILL):
    """kill -9 of the process of that task, and of nothing else; whether it had one. From outside of its node, since a
    short task would be over before a command had entered the node."""
    hit = False
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError), open(f"/proc/{pid}/comm", "rb") as name:
            if name.read() == b"gantryd-task\n":
                with open(f"/proc/{pid}/cmdline", "rb") as words:
                    if task.encode() in words.read().split(b"\0"):
                        os.kill(int(pid), number)
                        hit = True
    return hit


def _interrupted(number, _frame):
    raise SystemExit(128 + number)


def run(test, nodes=1, cluster=False):
    """cluster: the nodes are one, else they do not know each other. nodes=0: the test brings the lab up."""
    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        signal.signal(number, _interrupted)
    lab = Lab()
    try:
        if nodes:
            lab("up", *([] if cluster else ["--apart"]), nodes)
        with lab.closing:
            test(lab)
    except BaseException:  # an interruption too: the lab must go
        check("the test came to its end", False, traceback.format_exc())
    finally:
        for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
            signal.signal(number, signal.SIG_IGN)
        down = lab.command("down")
        if down.returncode:
            check("the lab goes down", False, down.stderr)
    print(f"1..{Results.count}")
    sys.exit(1 if Results.failed else 0)


def run_cases(cases, nodes=1, cluster=False, prepare=None):
    """Runs the cases in one lab, after prepare(lab). None relies on another, so $CASES can name those to run."""
    by_name = {case.__name__: case for case in cases}
    names = os.environ.get("CASES", "").split() or list(by_name)
    for name in names:
        if name not in by_name:
            sys.exit(f"there is no case {name}; the cases are: {' '.join(by_name)}")

    def test(lab):
        if prepare:
            prepare(lab)
        for name in names:
            Results.case = f"{name}: "
            try:
                by_name[name](lab)
            except Skipped as reason:
                skip("the rest of the case", reason)
            except Exception:
                check("the case came to its end", False, traceback.format_exc())
        Results.case = ""
    run(test, nodes, cluster)
