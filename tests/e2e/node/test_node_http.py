#!/usr/bin/env python3
"""test_node_http.py - downloads from unreliable servers, and the proxy of each kind of request."""
import base64
import contextlib
import json
import subprocess

import backup_servers
import lib
from buckets import disk_sum, make_vm, result_of
from console_steps import fill, form, select, submit
from lib import becomes, check, done, refused, same
from making import IMAGES
from terminal import Terminal

WEB, SECURE = "http://127.0.0.1:8090", "https://127.0.0.1:8091"
CLOSED = "http://127.0.0.1:8092"  # only the proxy answers for it


class Sums:
    first = newer = None


def prepare(lab):
    server = lab.popen("run", "node1", "python3", "/opt/gantry/src/tests/lib/web_server.py", stdout=subprocess.PIPE,
                       stderr=subprocess.DEVNULL, text=True)
    Sums.first, Sums.newer = server.stdout.readline().split()
    lab.sh("rm $(realpath $(command -v curl))")


def requests(lab, word):
    return [one for one in map(json.loads, lab.run("cat", "/run/web/requests").splitlines()) if word in one["path"]]


def download(lab, rpc, name, url, **params):
    """The checksum of what was stored."""
    result_of(rpc.task("image.get", image=name, url=url, **params))
    return lab.run("sha256sum", f"{IMAGES}/import/{name}.raw").split()[0]


@contextlib.contextmanager
def proxy(lab, url):
    lab.gantry("cluster", "settings", f"http_proxy={url}")
    try:
        yield
    finally:
        lab.rpc().call("cluster.settings_set", unset=["http_proxy", "no_proxy"])


def cuts(lab):
    rpc = lab.rpc()
    same("a file and its list of sums arrive in pieces", Sums.first,
         download(lab, rpc, "cut", f"{WEB}/cut/a.raw", checksum=f"{WEB}/cut/SUMS"))
    same("none twice", [None, "bytes=50000-", "bytes=100000-"],
         [one.get("Range") for one in requests(lab, "cut/a.raw")])

    for fault, expected in (("moved", Sums.first), ("rangeless", Sums.first), ("busy", Sums.first),
                            ("changed", Sums.newer), ("untagged", Sums.newer)):
        same(f"{fault}: one whole version is stored, without a checksum", expected,
             download(lab, rpc, fault, f"{WEB}/{fault}/a.raw", unchecked=True))

    refused("a missing file fails", "failed", "404", rpc, "image.get", image="no", url=f"{WEB}/missing/a.raw",
            unchecked=True)
    same("without a retry", 1, len(requests(lab, "missing")))
    refused("a list of sums has a limit", "limit", "16", rpc, "image.get", image="no", url=f"{WEB}/whole/no.raw",
            checksum=f"{WEB}/huge/SUMS")


def stalls(lab):
    rpc = lab.rpc()
    params = {"url": f"{WEB}/dead/a.raw", "checksum": Sums.first}
    refused("a download ends when its retry stalls too", "failed", "60 s", rpc, "image.get", image="dead", **params)
    same("the next one completes it", Sums.first, download(lab, rpc, "dead", **params))


def authorities(lab):
    rpc = lab.rpc()
    url = f"{SECURE}/whole/a.raw"
    refused("an unknown authority is refused", "failed", "certificate", rpc, "image.probe", url=url)
    refused("also for SSH keys", "failed", "certificate", rpc, "node.key_add", key=url)
    done("unless the caller accepts it", rpc, "image.probe", url=url, insecure=True)

    certificate = lab.run("cat", "/run/web/certificate")
    for what, text in (("a path", "/run/web/certificate"), ("a cut certificate", certificate[:200]),
                       ("a private key", f"{certificate}\n-----BEGIN PRIVATE KEY-----")):
        same(f"{what} is no authority", "http_ca", rpc.refusal("cluster.settings_set", http_ca=text).field)

    lab.gantry("cluster", "settings", f"http_ca={certificate}")
    lib.holds("the table of settings has its first line", "CERTIFICATE----- ...", lab.gantry("cluster", "settings"))
    same("the cluster's authority is trusted", 150_000, result_of(rpc.task("image.probe", url=url))["size"])
    refused("a list of keys has a limit", "failed", "64", rpc, "node.key_add", key=url)
    rpc.call("cluster.settings_set", unset=["http_ca"])
    refused("until it is removed", "failed", "certificate", rpc, "image.probe", url=url)

    other = lab.sh("openssl req -x509 -newkey ed25519 -nodes -keyout /dev/null -subj /CN=other 2>/dev/null")
    rpc.call("cluster.settings_set", http_ca=other)
    refused("another authority does not help", "failed", "certificate", rpc, "image.probe", url=url)
    own = "/etc/ssl/certs/" + lab.sh("openssl x509 -in /run/web/certificate -noout -hash").strip() + ".0"
    lab.run("cp", "/run/web/certificate", own)
    done("the node's own are trusted beside it", rpc, "image.probe", url=url)
    lab.run("rm", own)
    rpc.call("cluster.settings_set", unset=["http_ca"])


def pinning(lab):
    """The server is no bucket, and has a certificate of Ed25519, which libcurl cannot describe."""
    def add(fingerprint):
        return lab.rpc().refusal("storage.add", storage="s3", kind="s3", url=f"{SECURE}/whole/pinned", access_key="a",
                                 secret="b", fingerprint=fingerprint, accept=["unencrypted"])

    real = lab.sh("openssl x509 -in /run/web/certificate -noout -fingerprint -sha256").strip().partition("=")[2]
    lib.holds("a wrong fingerprint is refused, with the right one", real.lower(), str(add(":".join(["00"] * 32))))
    same("before any request", [], requests(lab, "pinned"))
    add(real)
    check("the right one is trusted", requests(lab, "pinned"))


def cluster_proxy(lab):
    rpc = lab.rpc()
    for field, value in (("http_proxy", "proxy"), ("http_proxy", "http://(secret)@proxy:1"),
                         ("http_proxy", "http://proxy:70000"), ("no_proxy", "*.example.org")):
        same(f"{field}={value} is refused", field, rpc.refusal("cluster.settings_set", **{field: value}).field)

    with proxy(lab, WEB.replace("//", "//anna:s3cret%40@")):
        same("a download takes the cluster's proxy", Sums.first,
             download(lab, rpc, "far", f"{CLOSED}/whole/far.raw", checksum=Sums.first))
        same("with its login", b"anna:s3cret@",
             base64.b64decode(requests(lab, "far.raw")[0]["Proxy-Authorization"].split()[1]))
        shown = str([rpc.call(method) for method in ("cluster.settings", "cluster.status", "audit.list")])
        check("which is not shown", "s3cret" not in shown, shown)

        lab.gantry("notify", "add", "hook", f"{CLOSED}/busy/hook")
        lab.gantry("notify", "test", "hook")
        check("so does a webhook, which is retried", len(requests(lab, f"{CLOSED}/busy/hook")) >= 2)
        rpc.call("notify.remove", name="hook")

        rpc.refusal("storage.add", storage="s3", kind="s3", url=f"{CLOSED}/whole/bucket", access_key="a", secret="b",
                    accept=["unencrypted", "plain-http"])
        check("and a bucket", requests(lab, "prefix=bucket"))

        for host, entry in (("127.0.0.1", "127.0.0.0/8"), ("127.0.0.1", "0.0.0.0/0"), ("[::1]", "::/64"),
                            ("[0:0::1]", "::1"), ("[::1]", "0::1/128")):
            url = f"{CLOSED}/whole/a.raw".replace("127.0.0.1", host)
            lab.gantry("cluster", "settings", "no_proxy=example.org,10.0.0.0/8,fd00::/8")
            done(f"{host} takes the proxy", rpc, "image.probe", url=url)
            lab.gantry("cluster", "settings", f"no_proxy=example.org, {entry}")
            refused(f"and goes directly with the exception {entry}", "failed", "", rpc, "image.probe", url=url)
    refused("as does everything without the setting", "failed", "", rpc, "image.probe", url=f"{CLOSED}/whole/a.raw")


def backup_server(lab):
    """It listens on the loopback address, so only the proxy finds it under the node's."""
    rpc = lab.rpc()
    settings = backup_servers.Server(lab, "127.0.0.1").settings() | {"storage": "pbs", "server": lab("addr", "node1")}
    same("it cannot be reached directly", "unavailable", rpc.refusal("storage.add", **settings).code)

    with proxy(lab, WEB):
        rpc.call("storage.add", **settings)
        disk = make_vm(lab, rpc, "web")
        backup = result_of(rpc.task("backup.run", guest="web", storage="pbs"))["backup"]
        result_of(rpc.task("backup.restore", backup=backup, storage="pbs", name="copy"))
        same("a backup and its restore take the cluster's", disk, disk_sum(lab, rpc, "copy"))
        rpc.await_tasks()
        rpc.call("storage.remove", storage="pbs", confirm="pbs")


def in_console(lab):
    rpc = lab.rpc()
    with proxy(lab, ""), Terminal("node1", size=(160, 45)) as console:
        console.shows("node1")
        console.go(":", "Command")
        console.go("proxy", ": proxy ", "[Ss]etting")
        console.go("Enter", r"\[Settings\]")
        select(console, "HTTP proxy")
        form(console, "Enter", "Change a cluster setting")
        fill(console, "HTTP proxy", WEB)
        submit(console)
        becomes("the console sets the proxy", WEB, lambda: rpc.call("cluster.settings")["settings"]["http_proxy"])


lib.run_cases([cuts, stalls, authorities, pinning, cluster_proxy, backup_server, in_console], prepare=prepare)
