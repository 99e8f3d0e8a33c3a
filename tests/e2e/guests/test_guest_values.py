#!/usr/bin/env python3
"""Ordinary spellings of each type of value, through the command line, forms, qm and the HTTPS API: see TABLE."""
import base64
import itertools
import json
import pathlib
import re
import urllib.parse

import console_steps as steps
import lib
import proxmox
from lib import becomes, check, fails, holds, same, succeeds
from making import IMAGES, media
from terminal import Terminal

MIB = 1 << 20
FILE = "/root/value"
WEB = "127.0.0.1:8099"
DOWNLOAD = "/nodes/node1/storage/local/download-url"
NUMBERS = itertools.count(300)
ENCODINGS = {
    "a BOM": lambda text: text.encode("utf-8-sig"),
    "CRLF": lambda text: text.replace("\n", "\r\n").encode(),
    "UTF-16": lambda text: text.encode("utf-16"),
}
# Each gets two keys, one on a line.
KEY_FILES = ENCODINGS | {
    "spaces": lambda text: text.replace(" ", "  ").replace("\n", " \n\n\t").encode(),
    "RFC 4716": lambda text: "".join(
        f"---- BEGIN SSH2 PUBLIC KEY ----\n{data[:64]}\n{data[64:]}\n---- END SSH2 PUBLIC KEY ----\n"
        for data in key_data(text.splitlines())).encode(),
}
STREAMS = {"standard input": f"- <{FILE}", "a pipe": f"<(cat {FILE})"}
# Sizes, with their MiB. In Proxmox's grammar memory has no unit, and a disk's bare number is bytes.
SIZES = {"96": 96, "97m": 97, " 98 MiB ": 98, "99MB": 99, "0,25G": 256, "104857600": 100}
PROXMOX_MEMORY = {"96": 96, "current=97": 97}
PROXMOX_DISK = {"1G": 1024, "+256M": 1280, "1.5G": 1536, "1835008K": 1792, "2147483648": 2048}
# These are formats for a password, and for a file's name.
SECRETS = {"nothing around it": "{}"}
SECRET_PASTES = SECRETS | {"LF": "{}\n", "CRLF": "{}\r\n"}
SECRET_LINES = SECRET_PASTES | {"a BOM": "\ufeff{}\n"}
URLS = {
    "a password and a query": f"http://u:p%40ss@{WEB}/{{}}?a=1&b=2,3",
    "capitals and white space": f" HTTP://{WEB}/{{}} \r\n",
}


def new_key():
    blob = b"\0\0\0\x0bssh-ed25519\0\0\0\x20" + next(NUMBERS).to_bytes(32, "big")
    return f"ssh-ed25519 {base64.b64encode(blob).decode()} anna@desk"


def key_data(lines):
    return [line.split()[1] for line in lines]


def shell(lab, command, content=b""):
    """Runs a command after it has written content to FILE."""
    return lab.try_run("bash", "-c", f"base64 -d >{FILE}; {command}", input=base64.b64encode(content).decode())


class Vm:
    def __init__(self, lab):
        self.lab, self.rpc = lab, lab.rpc()
        self.number = next(NUMBERS)
        self.name = f"vm{self.number}"
        lab.gantry("guest", "create", "vm", self.name, "--number", str(self.number), "--image", "tiny",
                   "--memory", "64M", "--user", "anna")

    def spec(self):
        return self.rpc.call("guest.spec", guest=self.name)["spec"]

    def set(self, options, content=b""):
        return shell(self.lab, f"gantry guest set {self.name} {options}", content)

    def volume(self, pattern):
        return re.search(rf"/\S*{pattern}\S*", self.lab.virsh("domblklist", self.name))[0]

    def disk_key(self):
        return re.search(r"^(\w+): \S*\.qcow2", self.lab.run("qm", "config", self.number), re.M)[1]

    def seeded_user_data(self):
        """What cloud-init would read, with LF for CRLF."""
        return shell(self.lab, f"cd $(mktemp -d); xorriso -osirrox on -indev {self.volume('cloudinit')} "
                               "-extract /user-data out >&2; cat out").stdout

    def warnings(self, **fields):
        task = lib.done("the change is made", self.rpc, "guest.configure", guest=self.name, **fields)
        return task["result"].get("warnings", [])


class Way:
    """A way in. Its methods send a value as it is spelled, and return when the task has ended."""

    def __init__(self, lab):
        self.lab, self.vm = lab, Vm(lab)

    def run(self, command, content=b""):
        ended = shell(self.lab, command, content)
        if ended.returncode:
            raise lib.Failed(ended)
        return ended.stdout + ended.stderr

    def write_snippet(self, content):
        """Returns the value for cicustom."""
        name = f"snippets/{next(NUMBERS)}.yaml"
        self.run(f"install -D {FILE} {IMAGES}/{name}", content)
        return f"user=local:{name}"


class Command(Way):
    def set(self, options, content=b""):
        self.run(f"gantry guest set {self.vm.name} {options}", content)

    def memory(self, text):
        self.set(f"--memory '{text}'")

    def keys(self, content, source=FILE):
        self.set(f"--sshkeys {source}", content)

    def password(self, text):
        self.set(f"--password - <{FILE}", text.encode())

    def user_data(self, content, source=FILE):
        self.set(f"--userdata {source}", content)

    def document(self, encode, mebibytes, source=FILE):
        name = f"spec{next(NUMBERS)}"
        self.run(f"gantry guest create vm {name} --spec {source}", encode(f'{{\n"memory": "{mebibytes}M"\n}}\n'))
        return name

    def download(self, url, name):
        self.lab.gantry("image", "get", name, "--unchecked", "--url", url)


class Form(Way):
    def __init__(self, lab, console):
        super().__init__(lab)
        self.console = console
        console.shows("node1 +● ")
        steps.guest(console, self.vm.name, "Settings")

    def fill(self, row, label, text):
        steps.select(self.console, row)
        steps.form(self.console, "Enter", "Change")
        if label == "User data":
            steps.show_more(self.console)
        steps.fill(self.console, label)
        self.console.paste(text)

    def submit(self):
        def tasks():
            return {task["id"] for task in self.vm.rpc.call("task.list")["tasks"]}

        before = tasks()
        steps.submit(self.console)
        for task in lib.until(lambda: tasks() - before, self.console.screen):
            ended = self.vm.rpc.call("task.wait", task=task)
            if ended["state"] != "done":
                raise lib.Failed(ended["error"])

    def give_file(self, label, content):
        path = pathlib.Path(self.console.home, "value")
        path.write_bytes(content)
        self.fill("Login", label, str(path))
        self.submit()

    def memory(self, text):
        self.fill("Memory", "Memory", text)
        self.submit()

    def keys(self, content):
        self.give_file("SSH keys", content)

    def password(self, text):
        self.fill("Login", "Password", text)
        self.submit()

    def user_data(self, content):
        self.give_file("User data", content)

    def download(self, url, _name):
        steps.search(self.console, "download from a URL", "download from a URL")
        steps.form(self.console, "Enter", "Download")
        self.console.paste(url)
        steps.fill(self.console, "Unchecked", "Space")
        self.submit()


class Qm(Way):
    def set(self, options, content=b""):
        return self.run(f"qm set {self.vm.number} {options}", content)

    def memory(self, text):
        self.set(f"--memory '{text}'")

    def resize(self, text):
        self.lab.run("qm", "resize", self.vm.number, self.vm.disk_key(), text)

    def keys(self, content, source=FILE):
        self.set(f"--sshkeys {source}", content)

    def password(self, text):
        self.set(f"--cipassword <{FILE}", text.encode())

    def user_data(self, content):
        return self.set(f"--cicustom {self.write_snippet(content)}")

    def download(self, url, name):
        self.lab.run("pvesh", "create", DOWNLOAD, "--content", "iso", "--filename", name, "--url", url)


class Api(Way):
    def __init__(self, lab):
        super().__init__(lab)
        proxmox.serve(lab)
        self.token = lab.gantry("token", "add", "values", "--role", "admin")
        self.guest = f"/nodes/node1/qemu/{self.vm.number}"

    def request(self, verb, path, body, kind):
        answer = proxmox.curl(self.lab, path, "-X", verb, "--data-binary", body,
                              "-H", f"Authorization: PVEAPIToken={self.token}",
                              "-H", f"Content-Type: application/{kind}")
        self.vm.rpc.await_tasks()
        return answer

    def send(self, verb, path, **fields):
        answer = self.request(verb, path, urllib.parse.urlencode(fields), "x-www-form-urlencoded")
        if not answer.startswith("HTTP/1.1 200 "):
            raise lib.Failed(answer)

    def set(self, **fields):
        self.send("PUT", f"{self.guest}/config", **fields)

    def put_json(self, body):
        return self.request("PUT", f"{self.guest}/config", body, "json")

    def memory(self, text):
        self.set(memory=text)

    def resize(self, text):
        self.send("PUT", f"{self.guest}/resize", disk=self.vm.disk_key(), size=text)

    def keys(self, content):
        self.set(sshkeys=urllib.parse.quote(content, safe=""))

    def password(self, text):
        self.set(cipassword=text)

    def user_data(self, content):
        self.set(cicustom=self.write_snippet(content))

    def document(self, encode, mebibytes):
        self.put_json(encode(json.dumps({"memory": mebibytes}, indent=1)).decode())
        return self.vm.name

    def download(self, url, name):
        self.send("POST", DOWNLOAD, content="iso", filename=name, url=url)


# Each type sends a new value in one spelling, and returns what must arrive and what did.

def size(way, text, mebibytes):
    way.memory(text)
    return mebibytes * MIB, way.vm.spec()["memory"]


def proxmox_disk_size(way, text, mebibytes):
    way.resize(text)
    info = way.lab.run("qemu-img", "info", "-U", "--output=json", way.vm.volume(r"\.qcow2"))
    return mebibytes * MIB, json.loads(info)["virtual-size"]


def ssh_keys(way, _spelling, encode, **source):
    keys = [new_key(), new_key()]
    way.keys(encode("\n".join(keys) + "\n"), **source)
    return [key.split()[:2] for key in keys], [key.split()[:2] for key in way.vm.spec().get("sshkeys", [])]


def secret(way, _spelling, line):
    password = f" pä$s, 'w\"+%41&={next(NUMBERS)} "
    way.password(line.format(password))
    stored = re.search(r"\$6\$[\w./$]+", way.vm.seeded_user_data())[0]
    return way.lab.run("perl", "-e", "print crypt($ARGV[0], $ARGV[1])", password, stored), stored


def user_data(way, _spelling, encode, **source):
    text = f"#cloud-config\n# é{next(NUMBERS)}\nssh_keys:\n  rsa_private: |\n    -----BEGIN RSA PRIVATE KEY-----\n"
    way.user_data(encode(text), **source)
    return text, way.vm.seeded_user_data()


def json_object(way, _spelling, encode, **source):
    mebibytes = 1024 + next(NUMBERS)
    guest = way.document(encode, mebibytes, **source)
    return mebibytes * MIB, way.vm.rpc.call("guest.spec", guest=guest)["spec"]["memory"]


def http_url(way, _spelling, url):
    name = f"cd{next(NUMBERS)}.iso"
    way.run(f"(echo {name}; head -c 64K /dev/zero) >/srv/web/{name}")
    way.download(url.format(name), name)
    return name, way.lab.run("head", "-1", f"{IMAGES}/template/iso/{name}")


def utf8(spellings):
    """A request to the API is text, not a file."""
    return {name: encode for name, encode in spellings.items() if name != "UTF-16"}


# A cell has the spellings, or says why that way does not take the type. The rows run in this order on one VM, and
# user data takes the place of the file that has the password.
ONE_GRAMMAR = "disks have the sizes of the row above"
TABLE = {
    size: {Command: SIZES, Form: SIZES, Qm: PROXMOX_MEMORY, Api: PROXMOX_MEMORY},
    proxmox_disk_size: {Command: ONE_GRAMMAR, Form: ONE_GRAMMAR, Qm: PROXMOX_DISK, Api: PROXMOX_DISK},
    ssh_keys: {Command: KEY_FILES, Form: KEY_FILES, Qm: KEY_FILES, Api: utf8(KEY_FILES)},
    secret: {Command: SECRET_LINES, Form: SECRET_PASTES, Qm: SECRET_LINES, Api: SECRETS},
    user_data: {Command: ENCODINGS, Form: ENCODINGS, Qm: ENCODINGS, Api: ENCODINGS},
    json_object: {Command: ENCODINGS, Form: "forms leave objects out", Qm: "no option is JSON", Api: utf8(ENCODINGS)},
    http_url: {Command: URLS, Form: URLS, Qm: URLS, Api: URLS},
}


def try_column(way):
    for kind, row in TABLE.items():
        cell = row[type(way)]
        if isinstance(cell, str):
            print(f"# {type(way).__name__} takes no {kind.__name__}: {cell}")
            continue
        for spelling, value in cell.items():
            same(f"{kind.__name__}: {spelling}", *kind(way, spelling, value))


def try_streams(way, *kinds):
    for kind, (name, source) in itertools.product(kinds, STREAMS.items()):
        same(f"{kind.__name__}: UTF-16 from {name}", *kind(way, "UTF-16", ENCODINGS["UTF-16"], source=source))


def command_line(lab):
    way = Command(lab)
    try_column(way)
    try_streams(way, ssh_keys, user_data, json_object)

    vm = way.vm
    ended = vm.set(f"--userdata - --password - <{FILE}", b"s3cret\n#!/bin/sh\ntrue\n")
    same("a password's line comes before a file", "#!/bin/sh\ntrue\n", vm.spec()["userdata"])
    check("the old user data is not printed", "PRIVATE" not in ended.stdout + ended.stderr, ended)
    holds("a missing file is named", "missing.yaml", vm.set("--userdata missing.yaml").stderr)
    holds("so is the fault of a MAC address", "multicast", vm.set("--mac 01:00:5e:00:00:01").stderr)

    ended = lab.try_gantry("pool", "add", "large", "--max-memory", "16384")
    succeeds("an implausible number is accepted", ended)
    holds("with a warning of how it was read", "16.0 TiB", " ".join(ended.stderr.split()))

    ended = shell(lab, f"gantry guest create vm wrong --spec {FILE}", b'{\n"cores": 1,\n}')
    fails("a trailing comma is refused", ended, 2)
    check("with file and line", FILE in ended.stderr and "line 3" in ended.stderr, ended)


def qm(lab):
    way = Qm(lab)
    try_column(way)
    try_streams(way, ssh_keys)

    said = way.set(f"--sshkey {FILE}", new_key()[:60].encode())
    holds("a cut key gets a warning", "SSH key 1", said)
    check("a valid snippet does not", ".yaml" not in said, said)
    holds("one with invalid YAML does", "line 3", way.user_data(b"#cloud-config\na:\n\t- b\n"))

    found = lab.run("pvesh", "get", "/nodes/node1/query-url-metadata", "--url", f" HTTP://{WEB}/tiny.iso\r\n",
                    "--output-format", "json")
    same("a pasted URL is probed", "tiny.iso", json.loads(found)["filename"])


def api(lab):
    way = Api(lab)
    try_column(way)
    holds("a trailing comma is refused with its line", "line 3", way.put_json('{\n"memory": 80,\n}'))


def forms(lab):
    with Terminal("node1", size=(120, 40)) as console:
        way = Form(lab, console)
        way.fill("Memory", "Memory", "32")
        console.go("F10", "32 has no unit")
        way.submit()
        same("an implausible number is sent after its warning", 32 * MIB, way.vm.spec()["memory"])

        try_column(way)


def damaged_values(lab):
    vm, cut = Vm(lab), new_key()[:60]
    for command in ("node key-add", "user add cut --sshkeys"):
        fails(f"{command} refuses a cut key", shell(lab, f"gantry {command} {FILE}", cut.encode()), 2)
    for spelling, encode in KEY_FILES.items():
        shell(lab, f"gantry node key-add - <{FILE}", encode(f"{new_key()}\n{(last := new_key())}\n"))
        same(f"a node takes keys with {spelling}",
             key_data([last]), key_data([lab.sh("tail -1 /root/.ssh/authorized_keys")]))

    made = lab.sh("cd $(mktemp -d); for t in ed25519 ecdsa rsa; do ssh-keygen -qN '' -t $t -f $t && "
                  "ssh-keygen -qs ed25519 -I id -n anna $t.pub; done; cat *.pub").splitlines()
    kind = b"sk-ssh-ed25519@openssh.com"
    blob = b"".join(len(part).to_bytes(4, "big") + part for part in (kind, bytes(32), b"ssh:"))
    made.append(f'verify-required,command="a b" {kind.decode()} {base64.b64encode(blob).decode()}')
    same("OpenSSH's keys, certificates and options get no warning", (7, []), (len(made), vm.warnings(sshkeys=made)))

    holds("a guest's cut key does", "SSH key 2", str(vm.warnings(sshkeys=[new_key(), cut])))
    holds("and invalid YAML", "line 3", str(vm.warnings(userdata="#cloud-config\na:\n\t- b\n")))
    same("an unrelated change does not", [], vm.warnings(cores=2))
    ended = lab.try_gantry("guest", "create", "ct", "box", "--template", "busybox", "--sshkeys", cut)
    holds("a new container's cut key does", "SSH key 1", ended.stdout + ended.stderr)

    backup = vm.rpc.task("backup.run", guest=vm.name, storage="local")["result"]["backup"]
    lab.gantry("backup", "restore", backup, "--name", "restored", "--unique")
    restored = vm.rpc.call("guest.spec", guest="restored")["spec"]
    for field in ("sshkeys", "userdata"):
        same(f"and restored with its {field}", vm.spec()[field], restored[field])


def urls(lab):
    vm, password = Vm(lab), "hunter2"
    succeeds("a pasted URL is read", lab.try_gantry("image", "get", "pasted", "--unchecked",
                                                    "--url", f" HTTP://u:{password}@{WEB}/tiny.iso\r\n"))
    for url in (f"http://u:{password}@{WEB}/a.iso", f"ftp://u:{password}/#@{WEB}/a.iso"):
        for words in (["image", "get"], ["guest", "snapshot", vm.name], ["pool", "add"]):
            check("a URL in a name's place is refused", lab.try_gantry(*words, url).returncode, words)

    notes = f"see http://u:{password}@example.org/?page=1"
    vm.rpc.call("guest.set", guest=vm.name, notes=notes)
    holds("a setting keeps its URL", notes, lab.gantry("guest", "show", vm.name, "--json"))
    for method in ("task.list", "event.list", "audit.list"):
        becomes(f"{method} has the failures", True, lambda: "(secret)@" in str(vm.rpc.call(method)))
        same("without the password", [], [part for part in str(vm.rpc.call(method)).split("{") if password in part])


def prepare(lab):
    media(lab)
    lab.run("install", "-D", f"{IMAGES}/template/iso/tiny.iso", "/srv/web/tiny.iso")
    lab.popen("run", "node1", "python3", "-m", "http.server", "-d", "/srv/web", "-b", *WEB.split(":"))
    lib.until(lambda: lab.try_run("curl", "-sI", f"http://{WEB}/").returncode == 0, "the web server")


lib.run_cases([command_line, qm, api, forms, damaged_values, urls], prepare=prepare)
