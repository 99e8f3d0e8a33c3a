#!/usr/bin/env python3
"""A Proxmox Backup Server, as far as a client sees it. Written from the protocol's documentation, from what the
source of releases 3.2 and 4.2 checks, and from the replies of a running 4.2.0; shares no code with Gantry.

  backup_server.py DIRECTORY ADDRESS PORT    prints its certificate's fingerprint once it listens

It has one datastore, "store", in DIRECTORY/store and in the real layout, and the tokens of TOKENS. Each request is a
line of DIRECTORY/requests. DIRECTORY/fault makes it misbehave: "WHAT WORD..." does WHAT to each request whose path has
a WORD. WHAT is hang, cut, drip (a byte now and then), endless (an answer without end), flip (one bit of the answer) or
garbage. If DIRECTORY/verify-new exists, it verifies each new backup. Its certificate is for ADDRESS, and signed by
DIRECTORY/authority.pem. DIRECTORY/pid has its process ID. Like the real one, which is not root, it cannot read a file
that another user than the datastore's keeps private.
"""
import calendar
import collections
import contextlib
import datetime
import glob
import hashlib
import ipaddress
import json
import os
import re
import shutil
import socket
import ssl
import stat
import struct
import sys
import threading
import time
import urllib.parse

import h2.config
import h2.connection
import h2.events
import h2.exceptions
import h2.settings
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from datastore import DYNAMIC, FIXED, Damaged, Index, Store, is_encrypted, read, unwrap, wrap

# Secret and privileges. "backup" and "prune" apply only to the groups that the token owns.
ADMIN = {"audit", "backup", "modify", "prune", "read", "verify"}
TOKENS = {"node@pbs!all": ("s3cret/all", ADMIN),
          "node@pbs!append": ("s3cret-append", {"backup"}),
          "node@pbs!audit": ("s3cret-audit", {"audit", "backup", "prune"}),
          "node@pbs!read": ("s3cret-read", {"audit", "read", "verify"}),
          "node@pbs": ("pass word", ADMIN)}
TICKET = "PBS:node@pbs:6A000000::a+b/c=="
MANIFEST, UNIT = "index.json.blob", 4 << 20
SAFE = r"[A-Za-z0-9_][A-Za-z0-9._-]*"
DIGEST, WID = "[0-9a-f]{64}", range(1, 257)
# A parameter is a pattern, a range, bool, or a list of one of these. "?" makes it optional.
SPACE = {"ns?": f"({SAFE}(/{SAFE}){{0,6}})?"}
GROUP = {**SPACE, "backup-type": "vm|ct|host", "backup-id": SAFE}
SNAPSHOT = {**GROUP, "backup-time": range(1, 1 << 63)}
CHUNK = {"wid": WID, "digest": DIGEST, "size": range(1, (16 << 20) + 1), "encoded-size": range(13, (16 << 20) + 45)}
APPEND = {"wid": WID, "digest-list": [DIGEST], "offset-list": [range(1 << 63)]}
top = sys.argv[1]
disk = Store(f"{top}/store")
mutex = threading.Lock()
locks = collections.Counter()  # by path: the number of readers, or -1
tasks = {}


class Refusal(Exception):
    def __init__(self, text, status=400):
        super().__init__(text)
        self.status = status


def need(condition, text, status=400):
    if not condition:
        raise Refusal(text, status)


def convert(name, value, rule, typed):
    if isinstance(rule, list):
        need(isinstance(value, list), f"parameter verification errors: {name}: expected an array")
        return [convert(name, one, rule[0], typed) for one in value]
    if not typed and not isinstance(rule, str):
        value = json.loads(value) if re.fullmatch(r"\d+|true|false", value) else None
    good = (type(value) is bool if rule is bool else type(value) is int and value in rule if isinstance(rule, range)
            else isinstance(value, str) and re.fullmatch(rule, value, re.S))
    need(good, f"parameter verification errors: {name}: value does not match the schema")
    return value


def check(schema, query, body=None):
    """The parameters of a query and of a body in JSON, with "_" for "-"."""
    rules = {name.rstrip("?"): rule for name, rule in schema.items()}
    need(len(query) <= 3072, "URI too long", 414)
    need(len(body or b"") <= 64 << 10, "Request body too large")
    given = [(name, value, False) for name, value in urllib.parse.parse_qsl(query, True)]
    given += [(name, value, True) for name, value in json.loads(body or "{}").items()]
    for name, _, _ in given:
        need(name in rules, f"parameter verification errors: {name}: schema does not allow additional properties")
    params = {name: convert(name, value, rules[name], typed) for name, value, typed in given}
    for name in schema:
        need(name.endswith("?") or name in params, f"parameter verification errors: {name}: parameter is missing")
    return {name.replace("-", "_"): value for name, value in params.items()}


def lock(path, exclusive, refusal):
    """The real server's refusals dump its structures at {}, for longer than a message should be."""
    need(locks[path] == 0 if exclusive else locks[path] >= 0,
         refusal.replace("{}", f"'BackupDir {{ store: DataStore {{ {'inner: DataStoreImpl, ' * 40}}} }}'"))
    locks[path] += -1 if exclusive else 1
    return path


def unlock(path):
    locks[path] += 1 if locks[path] < 0 else -1


# ---- the datastore ----

def space_path(ns=""):
    return os.path.join(disk.path, *(f"ns/{level}" for level in ns.split("/") if level))


def group_path(backup_type, backup_id, ns=""):
    return os.path.join(space_path(ns), backup_type, backup_id)


def snapshot_path(backup_time, **group):
    return os.path.join(group_path(**group), time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(backup_time)))


def time_of(snapshot):
    return calendar.timegm(time.strptime(os.path.basename(snapshot), "%Y-%m-%dT%H:%M:%SZ"))


def load(*parts):
    path = os.path.join(*parts)
    failed = f'reading file "{path}" failed: '
    need(os.path.exists(path), failed + "No such file or directory (os error 2)")
    status = os.stat(path)
    need(status.st_uid == os.stat(disk.path).st_uid or status.st_mode & stat.S_IROTH,
         failed + "Permission denied (os error 13)")
    return read(path)


def manifest_of(snapshot):
    return json.loads(unwrap(load(snapshot, MANIFEST)))


def annotate(snapshot, name, value):
    manifest = manifest_of(snapshot)
    manifest["unprotected"][name] = value
    disk.write(wrap(json.dumps(manifest, indent=2).encode()), snapshot, MANIFEST)


def check_chunk(blob, digest, size):
    """Nothing more can be said of an encrypted one."""
    if not is_encrypted(blob):
        data = unwrap(blob)
        need(len(data) == size, "detected chunk with wrong length")
        need(hashlib.sha256(data).hexdigest() == digest, "detected chunk with wrong digest")


def is_sound(snapshot):
    for file in manifest_of(snapshot)["files"]:
        data, encrypted = load(snapshot, file["filename"]), file["crypt-mode"] == "encrypt"
        if file["filename"].endswith(".blob"):
            need((len(data), hashlib.sha256(data).hexdigest()) == (file["size"], file["csum"]), "wrong blob")
            need(is_encrypted(data) == encrypted, "wrong mode")
            continue
        index = Index(data)
        need((index.size, index.sum.hex()) == (file["size"], file["csum"]), "wrong index")
        for _, size, digest in set((0, size, digest) for _, size, digest in index.chunks):
            path = f"{disk.path}/.chunks/{digest.hex()[:4]}/{digest.hex()}"
            try:
                check_chunk(load(path), digest.hex(), size)
            except (Refusal, Damaged):  # also one that it merely cannot read
                with contextlib.suppress(FileNotFoundError):
                    os.rename(path, f"{path}.0.bad")
                raise
            need(is_encrypted(load(path)) == encrypted, "chunk CryptMode does not match index CryptMode")


def verify_state(snapshot):
    try:
        is_sound(snapshot)
    except (Refusal, Damaged):
        return "failed"
    return "ok"


def verify_new(snapshot):
    """Runs in a thread of its own, which is given the snapshot's shared lock."""
    state = verify_state(snapshot)
    with mutex:
        Api("node@pbs").task("verify", "OK", [(snapshot, state)])
        unlock(snapshot)


def listed_files(snapshot):
    """What the manifest adds to a snapshot's row. The files outside it have no size and no crypt mode."""
    row, files = {}, []
    with contextlib.suppress(Refusal, Damaged):
        manifest = manifest_of(snapshot)
        files = [{key: file[key] for key in ("filename", "size", "crypt-mode")} for file in manifest["files"]]
        files.append({"filename": MANIFEST, "size": len(load(snapshot, MANIFEST)),
                      "crypt-mode": "sign-only" if manifest.get("signature") else "none"})
        extra = manifest["unprotected"]
        row = {"size": sum(file["size"] for file in files), "comment": extra.get("notes", "").split("\n")[0],
               "verification": extra.get("verify_state"), "fingerprint": extra.get("key-fingerprint")}
    others = set(os.listdir(snapshot)) - {file["filename"] for file in files} - {".protected"}
    return {"files": files + [{"filename": name} for name in sorted(others)],
            **{key: value for key, value in row.items() if value}}


class Api:
    """What a token may ask for in HTTP/1.1."""

    def __init__(self, token):
        self.token, self.privileges = token, TOKENS[token][1]

    def owns(self, group):
        """A user also owns the groups of its tokens."""
        owner = load(group, "owner").decode().strip()
        return self.token in (owner, owner.partition("!")[0])

    def may(self, snapshot, privilege):
        group = os.path.dirname(snapshot)
        if privilege not in self.privileges and not self.owns(group):
            raise Refusal(f"backup owner check failed ({self.token} != {load(group, 'owner').decode().strip()})")
        return snapshot

    def sees(self, group):
        return os.path.exists(f"{group}/owner") and ("audit" in self.privileges or self.owns(group))

    def status(self):
        space = shutil.disk_usage(disk.path)
        return {"total": space.total, "used": space.used, "avail": space.free}

    def namespaces(self, parent=""):
        need(os.path.isdir(space_path(parent)), "No such file or directory (os error 2)")
        below = sorted(glob.glob(space_path(parent) + "/ns/*"))
        return [{"ns": parent}] + [row for path in below
                                   for row in self.namespaces(os.path.join(parent, os.path.basename(path)))]

    def add_namespace(self, name, parent=""):
        need("modify" in self.privileges, "permission check failed", 403)
        need(os.path.isdir(space_path(parent)), f"cannot create new namespace, parent {parent} doesn't already exists")
        os.makedirs(space_path(os.path.join(parent, name)), exist_ok=True)
        return os.path.join(parent, name)

    def groups(self, ns=""):
        return [{"backup-type": kind, "backup-id": path.split("/")[-1]} for kind in ("ct", "vm", "host")
                for path in glob.glob(group_path(kind, "*", ns)) if glob.glob(path + "/*Z") and self.sees(path)]

    def snapshots(self, **group):
        if "backup_id" not in group:
            return [row for one in self.groups(**group)
                    for row in self.snapshots(backup_type=one["backup-type"], backup_id=one["backup-id"], **group)]
        path = group_path(**group)
        return [{"backup-type": group["backup_type"], "backup-id": group["backup_id"], "backup-time": time_of(snapshot),
                 "protected": os.path.exists(f"{snapshot}/.protected"), **listed_files(snapshot)}
                for snapshot in (glob.glob(f"{path}/*Z") if self.sees(path) else [])]

    def download(self, file_name, **snapshot):
        return load(self.may(snapshot_path(**snapshot), "read"), file_name)

    def forget(self, **snapshot):
        need("prune" in self.privileges, "permission check failed - missing Datastore.Modify|Datastore.Prune", 403)
        path, failed = self.may(snapshot_path(**snapshot), "modify"), "failed to delete snapshot - "
        unlock(lock(path, True, failed + 'Error {\n    context: "while destroying snapshot \\{}",\n}'))
        need(not os.path.exists(f"{path}/.protected"), failed + '"cannot remove protected snapshot"')
        need(os.path.isdir(path), failed + f'"removing backup snapshot {path} failed - No such file or directory"')
        shutil.rmtree(path)
        if locks[group := os.path.dirname(path)] == 0 and not glob.glob(f"{group}/*Z"):
            shutil.rmtree(group)

    def prune(self, keep_last, **group):
        """A group counts as one guest, whoever wrote its backups. Those that are protected or being read stay."""
        need("prune" in self.privileges, "permission check failed", 403)
        rows = [row for row in self.snapshots(**group) if "size" in row and not row["protected"]]
        for backup_time in sorted(row["backup-time"] for row in rows)[:-keep_last]:
            with contextlib.suppress(Refusal):
                self.forget(backup_time=backup_time, **group)

    def protect(self, protected, **snapshot):
        need(self.privileges & {"modify", "backup"}, "permission check failed", 403)
        path = self.may(snapshot_path(**snapshot), "modify")
        need(os.path.isdir(path), f"snapshot {path} does not exist!")
        unlock(lock(path, True, "while updating the protection status of snapshot {}"))
        disk.write(b"", path, ".protected")
        if not protected:
            os.remove(f"{path}/.protected")

    def notes(self, notes, **snapshot):
        annotate(self.may(snapshot_path(**snapshot), "modify"), "notes", notes)

    def task(self, kind, outcome, verified=()):
        upid = f"UPID:pbs:00000001:00000001:{len(tasks):08X}:{int(time.time()):08X}:{kind}:store:{self.token}:"
        for snapshot, state in verified:
            annotate(snapshot, "verify_state", {"upid": upid, "state": state})
        tasks[upid] = iter([{"status": "running"}, {"status": "stopped", "exitstatus": outcome}])
        return upid

    def verify(self, ns="", ignore_verified=True, **group):
        """A token without the privilege for all backups verifies its own, and the others are passed over."""
        verified = []
        scope = group_path(ns=ns, **group) if group else space_path(ns)
        for path in glob.glob(f"{scope}/**/{MANIFEST}", recursive=True):
            snapshot = os.path.dirname(path)
            if "size" not in (row := listed_files(snapshot)) or ignore_verified and "verification" in row:
                continue
            if "verify" in self.privileges or self.owns(os.path.dirname(snapshot)):
                verified.append((snapshot, verify_state(snapshot)))
        unreadable = [path for path in glob.glob(f"{space_path(ns)}/*/*/*Z")
                      if "size" not in listed_files(path) and locks[path] >= 0]
        failed = unreadable or any(state == "failed" for _, state in verified)
        return self.task("verify", "verification failed - please check the log for details" if failed else "OK",
                         verified)

    def collect(self):
        """An unused chunk stays until its access time is a day old."""
        need("modify" in self.privileges, "permission check failed", 403)
        used = {digest.hex() for path in glob.glob(f"{disk.path}/**/*idx", recursive=True)
                for _, _, digest in Index(read(path)).chunks}
        tasks["gc"] = counts = collections.Counter()
        for path in glob.glob(f"{disk.path}/.chunks/*/*"):
            is_recent = os.path.getatime(path) > time.time() - 86400
            what = "disk" if os.path.basename(path) in used else "pending" if is_recent else "removed"
            counts.update({f"{what}-chunks": 1, f"{what}-bytes": os.path.getsize(path)})
            if what == "removed":
                os.remove(path)
        return self.task("garbage_collection", "OK")

    def call(self, method, path, query, body):
        task = re.fullmatch("/api2/json/nodes/localhost/tasks/([^/]+)/status", path)
        if task:
            return next(tasks[urllib.parse.unquote(task[1])])
        found = re.fullmatch("/api2/json/admin/datastore/([^/]+)/(.*)", path)
        need(found, f"Path '{path}' not found.", 404)
        need(found[1] == "store", f"no such datastore '{found[1]}'")
        routes = {"GET status": (self.status, {}), "GET namespace": (self.namespaces, {"parent?": SPACE["ns?"]}),
                  "POST namespace": (self.add_namespace, {"name": SAFE, "parent?": SPACE["ns?"]}),
                  "GET groups": (self.groups, SPACE),
                  "GET snapshots": (self.snapshots, GROUP if "backup-id" in query else SPACE),
                  "DELETE snapshots": (self.forget, SNAPSHOT),
                  "POST prune": (self.prune, {**GROUP, "keep-last": range(1, 1 << 63)}),
                  "GET download": (self.download, {**SNAPSHOT, "file-name": SAFE}),
                  "PUT protected": (self.protect, {**SNAPSHOT, "protected": bool}),
                  "PUT notes": (self.notes, {**SNAPSHOT, "notes": ".*"}),
                  "POST verify": (self.verify, {**SPACE, "backup-type?": GROUP["backup-type"], "backup-id?": SAFE,
                                                "ignore-verified?": bool}),
                  "POST gc": (self.collect, {}), "GET gc": (lambda: tasks.get("gc", {}), {})}
        need(f"{method} {found[2]}" in routes, f"Path '{path}' not found.", 404)
        function, schema = routes[f"{method} {found[2]}"]
        return function(**check(schema, query, body))


# ---- sessions ----

class Reader:
    PROTOCOL = "proxmox-backup-reader-protocol-v1"

    def __init__(self, api, held, **snapshot):
        self.path, self.allowed = api.may(snapshot_path(**snapshot), "read"), set()
        need(os.path.isdir(self.path), f"snapshot {self.path} does not exist.")
        held.append(lock(self.path, False, "while reading snapshot {}"))
        self.routes = {"GET /download": (self.download, {"file-name": SAFE}),
                       "GET /chunk": (self.chunk, {"digest": DIGEST})}

    def download(self, file_name):
        need(os.path.exists(f"{self.path}/{file_name}"), f"open file {file_name} failed - not found", 404)
        data = load(self.path, file_name)
        if not file_name.endswith(".blob"):
            kind = "fixed" if file_name.endswith(".fidx") else "dynamic"
            failed = f'Unable to open {kind} index "{self.path}/{file_name}" - '
            need(len(data) >= 4096, failed + f"index too small ({len(data)})")
            need(data[:8] in (FIXED, DYNAMIC), failed + "got unknown magic number")
            self.allowed |= {digest.hex() for _, _, digest in Index(data).chunks}
        return data

    def chunk(self, digest):
        need(digest in self.allowed, f"download chunk {digest} not allowed", 401)
        return load(disk.path, ".chunks", digest[:4], digest)

    def end(self):
        pass


class Writer:
    PROTOCOL = "proxmox-backup-protocol-v1"

    def __init__(self, api, held, **snapshot):
        self.path, self.known, self.open, self.count, self.finished = snapshot_path(**snapshot), {}, {}, 0, False
        self.uploads, self.held, group = 0, held, os.path.dirname(self.path)
        need(os.path.isdir(space_path(snapshot.get("ns", ""))), "namespace not found", 404)
        held.append(lock(group, True, f'unable to acquire backup group lock "{group}" while creating locked group'))
        if not os.path.isdir(group):
            disk.write(api.token.encode() + b"\n", group, "owner")
        api.may(self.path, "nobody")
        self.last = os.path.dirname(max(glob.glob(f"{group}/*Z/{MANIFEST}"), default=""))
        if self.last and manifest_of(self.last)["unprotected"].get("verify_state", {}).get("state") == "failed":
            self.last = ""
        if self.last:
            need(snapshot["backup_time"] > time_of(self.last), "backup timestamp is older than last backup.")
            held.append(lock(self.last, False, "while locking last snapshot during backup {}"))
        need(not os.path.exists(self.path), "backup directory already exists.")
        held.append(lock(self.path, True, "while creating locked snapshot {}"))
        os.mkdir(self.path)
        self.routes = {"GET /previous": (self.previous, {"archive-name": SAFE}), "POST /finish": (self.finish, {}),
                       "POST /blob": (self.blob, {"file-name": SAFE, "encoded-size": range(12, (16 << 20) + 45)})}
        for kind, more, least in (("fixed", {"size": range(1, 1 << 63)}, 0), ("dynamic", {}, 1)):
            close = {"wid": WID, "chunk-count": range(least, 1 << 63), "size": range(least, 1 << 63), "csum": DIGEST}
            for route, function, schema in ((f"POST /{kind}_index", self.create, {"archive-name": SAFE, **more}),
                                            (f"POST /{kind}_chunk", self.chunk, CHUNK),
                                            (f"PUT /{kind}_index", self.append, APPEND),
                                            (f"POST /{kind}_close", self.close, close)):
                self.routes[route] = (lambda function=function, kind=kind, **params: function(kind, **params), schema)

    def previous(self, archive_name):
        need(self.last, "no valid previous backup")
        data = load(self.last, archive_name)
        if not archive_name.endswith(".blob"):
            self.known.update((digest.hex(), size) for _, size, digest in Index(data).chunks)
        return data

    def create(self, kind, archive_name, size=0):
        need(archive_name.endswith(f".{kind[0]}idx"), f"wrong archive extension: '{archive_name}'")
        self.count += 1
        self.open[kind, self.count] = {"name": archive_name, "size": size, "entries": {}, "appended": 0, "small": 0}
        return self.count

    def writer(self, kind, wid):
        need((kind, wid) in self.open, f"{kind} writer '{wid}' not registered")
        return self.open[kind, wid]

    def chunk(self, kind, wid, digest, size, encoded_size, upload):
        need(len(upload) == encoded_size, "uploaded chunk has unexpected size.")
        check_chunk(upload, digest, size)
        index = self.writer(kind, wid)
        index["small"] += size < UNIT
        need(kind == "dynamic" or (size <= UNIT and index["small"] <= 1), "fixed writer - got a chunk of a wrong size")
        if not os.path.exists(f"{disk.path}/.chunks/{digest[:4]}/{digest}"):
            disk.write(upload, ".chunks", digest[:4], digest)
        self.known[digest] = size
        self.uploads += 1
        return digest

    def append(self, kind, wid, digest_list, offset_list):
        need(len(digest_list) == len(offset_list), "offset list has wrong length")
        index = self.writer(kind, wid)
        for digest, offset in zip(digest_list, offset_list):
            need(digest in self.known, f"no such chunk {digest}")
            if kind == "fixed":
                need(offset % UNIT == 0 and self.known[digest] == min(UNIT, index["size"] - offset),
                     "got unaligned chunk")
                index["entries"][offset] = bytes.fromhex(digest)
            else:
                need(offset == index["size"], "append chunk failed - got strange chunk offset")
                index["size"] += self.known[digest]
                index["entries"][offset] = struct.pack("<Q", index["size"]) + bytes.fromhex(digest)
            index["appended"] += 1

    def close(self, kind, wid, chunk_count, size, csum):
        index = self.writer(kind, wid)
        del self.open[kind, wid]
        need(chunk_count == index["appended"] and (kind == "dynamic" or chunk_count == -(-size // UNIT)),
             "close failed - unexpected chunk count")
        need(size == index["size"], "close failed - unexpected file size")
        entries = b"".join(entry for _, entry in sorted(index["entries"].items()))
        need(hashlib.sha256(entries).hexdigest() == csum, "close failed - got unexpected checksum")
        head = (FIXED if kind == "fixed" else DYNAMIC) + os.urandom(16) + struct.pack("<q", int(time.time()))
        head += bytes.fromhex(csum) + (struct.pack("<QQ", size, UNIT) if kind == "fixed" else b"")
        disk.write(head.ljust(4096, b"\0") + entries, self.path, index["name"])

    def blob(self, file_name, encoded_size, upload):
        need(file_name.endswith(".blob"), f"wrong blob file extension: '{file_name}'")
        need(len(upload) == encoded_size, "got blob with unexpected length")
        is_encrypted(upload)
        disk.write(upload, self.path, file_name)

    def finish(self):
        need(not self.open, "found open index writer - unable to finish backup")
        annotate(self.path, "chunk_upload_stats", {"count": self.uploads})
        while self.held:
            unlock(self.held.pop())
        self.finished, self.routes = True, {}

    def end(self):
        if not self.finished:
            shutil.rmtree(self.path)
        elif os.path.exists(f"{top}/verify-new") and os.path.isdir(self.path):
            threading.Thread(target=verify_new, args=[lock(self.path, False, "while trying to verify {}")]).start()


# ---- connections ----

def serve(connection, method, target, function):
    """The status, and the body in pieces."""
    with mutex, open(f"{top}/requests", "a") as log:
        print(method, target, file=log)
        words = read(top, "fault").decode().split() if os.path.exists(f"{top}/fault") else []
    fault = words[0] if any(word in target for word in words[1:]) else ""
    if fault == "garbage":
        connection.sendall(b"SSH-2.0-OpenSSH_9.2\r\n" * 10)
    while fault in ("hang", "garbage") and connection.recv(1 << 16):
        pass
    if fault in ("hang", "cut", "garbage"):
        raise ConnectionAbortedError
    if fault == "drip":
        return 200, iter(lambda: time.sleep(0.2) or b" ", None)
    if fault == "endless":
        return 200, iter(lambda: b" " * (1 << 20), None)
    try:
        with mutex:
            result = function(*target.partition("?")[::2])
    except (Refusal, Damaged) as refusal:
        return getattr(refusal, "status", 400), [str(refusal).encode()]
    if isinstance(result, (Reader, Writer)):
        return 101, result
    body = result if isinstance(result, bytes) else json.dumps({"data": result}).encode()
    return 200, [body[:-1] + bytes([body[-1] ^ 1]) if fault == "flip" else body]


def run_session(connection, session):
    peer = h2.connection.H2Connection(h2.config.H2Configuration(client_side=False, header_encoding="ascii"))
    peer.initiate_connection()
    peer.update_settings({h2.settings.SettingCodes.INITIAL_WINDOW_SIZE: 32 << 20})
    peer.increment_flow_control_window(32 << 20)
    requests, answers = {}, {}

    def answer(stream, headers, pieces):
        method, body = headers[":method"], b"".join(pieces)

        def call(path, query):
            need(re.fullmatch(r"(\[.*\]|[^:]*)(:\d+)?", headers[":authority"]), "invalid authority")
            need(f"{method} {path}" in session.routes, f"Path '{path}' not found.", 404)
            function, schema = session.routes[f"{method} {path}"]
            if "encoded-size" in schema:
                return function(upload=body, **check(schema, query))
            need(not body or headers.get("content-type") == "application/json", "unsupported content type")
            return function(**check(schema, query, body))
        status, pieces = serve(connection, method, headers[":path"], call)
        peer.send_headers(stream, [(":status", str(status))])
        answers[stream] = [memoryview(b""), iter(pieces)]

    def send(stream, state):
        while room := min(peer.local_flow_control_window(stream), peer.max_outbound_frame_size):
            state[0] = state[0] or memoryview(next(state[1], b""))
            peer.send_data(stream, bytes(state[0][:room]), end_stream=not state[0])
            connection.sendall(peer.data_to_send())
            if not state[0]:
                del answers[stream]
                return
            state[0] = state[0][room:]
    while True:
        connection.sendall(peer.data_to_send())
        data = connection.recv(1 << 16)
        if not data:
            return
        for event in peer.receive_data(data):
            if isinstance(event, h2.events.RequestReceived):
                requests[event.stream_id] = (dict(event.headers), [])
            elif isinstance(event, h2.events.DataReceived):
                requests[event.stream_id][1].append(event.data)
                peer.acknowledge_received_data(event.flow_controlled_length, event.stream_id)
            elif isinstance(event, h2.events.StreamEnded):
                answer(event.stream_id, *requests.pop(event.stream_id))
        for stream, state in list(answers.items()):
            send(stream, state)


def run_connection(connection, held):
    file = connection.makefile("rb")
    while line := file.readline():
        method, target, _ = line.decode().split()
        fields = (field.decode().split(":", 1) for field in iter(lambda: file.readline().strip(), b""))
        headers = {name.lower(): value.strip() for name, value in fields}
        body = file.read(int(headers.get("content-length", 0)))

        def call(path, query):
            token, _, secret = re.sub("^PBSAPIToken[ =]", "", headers.get("authorization", "")).partition(":")
            if path == "/api2/json/access/ticket":
                need(json.loads(body) == {"username": "node@pbs", "password": "pass word"}, "login failed", 401)
                return {"ticket": TICKET, "CSRFPreventionToken": "6A:x"}
            need("!" in token or not token, "authentication failed", 401)
            if urllib.parse.unquote(headers.get("cookie", "")) == f"PBSAuthCookie={TICKET}":
                need(method == "GET" or headers.get("csrfpreventiontoken") == "6A:x", "missing CSRF token", 401)
                token, secret = "node@pbs", "pass word"
            need(token in TOKENS and TOKENS[token][0] == urllib.parse.unquote(secret), "authentication failed", 401)
            need(os.path.isdir(f"{disk.path}/.chunks"), f"unable to open chunk store at \"{disk.path}/.chunks\" - "
                 "No such file or directory (os error 2)")
            need(not os.path.exists(f"{disk.path}/.maintenance"), "datastore 'store' is in offline maintenance mode")
            kind = {"/api2/json/backup": Writer, "/api2/json/reader": Reader}.get(re.sub("/+", "/", path))
            if not kind:
                need(not body or headers.get("content-type") == "application/json", "unsupported content type")
                return Api(token).call(method, path, query, body)
            params = check({**SNAPSHOT, "store": SAFE, "debug?": bool}, query)
            params.pop("debug", None)
            need(params.pop("store") == "store", "no such datastore")
            need(headers.get("upgrade") == kind.PROTOCOL, "invalid protocol name")
            try:
                return kind(Api(token), held, **params)
            except Refusal:
                while held:
                    unlock(held.pop())
                raise
        status, result = serve(connection, method, target, call)
        if status == 101:
            try:
                connection.sendall(f"HTTP/1.1 101 Switching Protocols\r\nupgrade: {result.PROTOCOL}\r\n\r\n".encode())
                return run_session(connection, result)
            finally:
                with mutex:
                    result.end()
        # As the real one: files and long lists in chunks, the rest with its length.
        if isinstance(result, list) and not re.search("/download|/snapshots", target):
            connection.sendall(b"HTTP/1.1 %d X\r\ncontent-length: %d\r\n\r\n%s" % (status, len(result[0]), result[0]))
            continue
        connection.sendall(b"HTTP/1.1 %d X\r\ntransfer-encoding: chunked\r\n\r\n" % status)
        for piece in result:
            connection.sendall(b"%X\r\n%s\r\n" % (len(piece), piece))
        connection.sendall(b"0\r\n\r\n")


def run_thread(context, plain):
    held = []
    plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    try:
        with context.wrap_socket(plain, server_side=True) as connection:
            run_connection(connection, held)
    except (OSError, h2.exceptions.ProtocolError):
        pass
    finally:
        with mutex:
            for path in held:
                unlock(path)


def make_certificate():
    key, signer = ec.generate_private_key(ec.SECP256R1()), ec.generate_private_key(ec.SECP256R1())
    now, pem = datetime.datetime.now(datetime.timezone.utc), serialization.Encoding.PEM

    def sign(subject, its_key, extension):
        names = [x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)]) for name in ("authority", subject)]
        return x509.CertificateBuilder(*names, its_key.public_key(), x509.random_serial_number(),
                                       now - datetime.timedelta(1), now + datetime.timedelta(1)
                                       ).add_extension(extension, False).sign(signer, hashes.SHA256())
    disk.write(sign("authority", signer, x509.BasicConstraints(True, None)).public_bytes(pem), top, "authority.pem")
    certificate = sign("pbs", key, x509.SubjectAlternativeName([x509.IPAddress(ipaddress.ip_address(sys.argv[2]))]))
    disk.write(key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()) +
               certificate.public_bytes(pem), top, "server.pem")


def main():
    disk.write(b"%d" % os.getpid(), top, "pid")
    if not os.path.exists(f"{top}/server.pem"):
        make_certificate()
        os.makedirs(f"{disk.path}/.chunks", exist_ok=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(f"{top}/server.pem")
    listener = socket.create_server((sys.argv[2], int(sys.argv[3])),
                                    family=socket.AF_INET6 if ":" in sys.argv[2] else socket.AF_INET)
    print(x509.load_pem_x509_certificate(read(top, "server.pem")).fingerprint(hashes.SHA256()).hex(":"), flush=True)
    while True:
        threading.Thread(target=run_thread, args=(context, listener.accept()[0]), daemon=True).start()


if __name__ == "__main__":
    main()
