#!/usr/bin/env python3
"""test_container_oci.py - containers from OCI images, of a registry on the node and of an archive."""
import re

import lib
from lib import becomes, done, refused, same
from making import IMAGES
from terminal import Terminal

REGISTRY = "127.0.0.1:5000"
PROGRAM = """trap 'exit' QUIT; echo "$(busybox id -u):$(busybox id -g) $PWD $TEXT $0" | busybox tee -a index.html
trap 'exit 3' USR1; echo $$ >/dev/shm/pid; busybox httpd -f & wait"""
TEXT = """it's "$(quoted)" \\n"""
PAGE = f"33:44 /www {TEXT} two words;"


def serve(lab):
    """The image has no /bin/sh, /etc or /proc."""
    lab.sh("""set -e; mkdir -p /srv/local/oci; cd /srv/local/oci; umask 022; mkdir -p root/bin root/www
        cp "$(command -v busybox)" root/bin; chown 33 root/www; tar cf layer.tar -C root .
        umoci init --layout web; umoci new --image web:1; umoci raw add-layer --image web:1 layer.tar
        umoci config --image web:1 --tag broken --config.entrypoint /missing
        umoci config --image web:1 --tag foreign --config.entrypoint /bin/busybox --architecture s390x
        mkdir -p s6/etc; echo app:x:33:44::/:/bin/sh >s6/etc/passwd; printf 'app:x:44:\\nssl:x:55:app\\n' >s6/etc/group
        printf '#!/bin/busybox sh\\necho $$ $(busybox id) >/dev/shm/pid; exec busybox sleep 999\\n' >s6/init
        chmod +x s6/init; tar cf s6.tar -C s6 init etc; umoci raw add-layer --image web:1 --tag s6 s6.tar
        umoci config --image web:s6 --config.entrypoint /init --config.user app
        skopeo copy -q --dest-compress-format zstd oci:web:s6 oci-archive:s6.tar
        umoci config --image web:1 --config.user 33:44 --config.workingdir /www --config.env "TEXT=$3" \
            --config.stopsignal SIGQUIT --config.entrypoint busybox --config.entrypoint sh --config.entrypoint=-c \
            --config.cmd "$2" --config.cmd 'two words;'
        echo "{version: 0.1, storage: {inmemory: {}}, http: {addr: '$1'}}" >registry.yml
        printf '[[registry]]\nlocation = "%s"\ninsecure = true\n' $1 >/etc/containers/registries.conf
        docker-registry serve registry.yml >registry.log 2>&1 &
        ip link add apps up type bridge; ip address add 192.0.2.1/24 dev apps
        dnsmasq -C /dev/null -p 0 -z -i apps --no-ping -l $PWD/leases -F 192.0.2.9,192.0.2.9 -O 6,192.0.2.53
        skopeo copy -q oci:web:1 oci-archive:web.tar; head -c 100000 web.tar >cut.tar""", REGISTRY, PROGRAM, TEXT)
    lib.until(lambda: lab.run("ss", "-Hltn", "sport = 5000"), "the registry listens")
    for tag in ("1", "broken", "foreign"):
        lab.run("skopeo", "copy", f"oci:/srv/local/oci/web:{tag}", f"docker://{REGISTRY}/web:{tag}")


def proxies(lab, rpc):
    """The registry also answers as a proxy, for a name at whose own address nothing listens."""
    lab.sh("""echo 127.0.0.1 far.test near.test >>/etc/hosts
        printf '[[registry]]\nlocation = "%s"\ninsecure = true\n' far.test:5001 near.test:5000 \\
            >>/etc/containers/registries.conf""")
    for what, name, port, proxy in (("through the proxy", "far", 5001, REGISTRY),
                                    ("directly if that fails", "near", 5000, "127.0.0.1:5001")):
        rpc.call("cluster.settings_set", http_proxy=f"http://{proxy}")
        done(f"an image is fetched {what}", rpc, "guest.create", type="ct", name=name, bridge="none",
             template=f"docker://{name}.test:{port}/web:1")
    rpc.call("cluster.settings_set", unset=["http_proxy"])


def private_authority(lab, rpc):
    lab.sh("""set -e; cd /srv/local/oci
        openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=registry -addext subjectAltName=IP:127.0.0.1 \\
            -keyout key -out certificate 2>/dev/null
        echo "{version: 0.1, storage: {inmemory: {}},
            http: {addr: '127.0.0.1:5443', tls: {certificate: $PWD/certificate, key: $PWD/key}}}" >secure.yml
        docker-registry serve secure.yml >secure.log 2>&1 &""")
    lib.until(lambda: lab.run("ss", "-Hltn", "sport = 5443"), "the registry with TLS listens")
    image = "docker://127.0.0.1:5443/web:1"
    lab.run("skopeo", "copy", "--dest-tls-verify=false", "oci:/srv/local/oci/web:1", image)

    params = {"type": "ct", "name": "secure", "bridge": "none", "template": image}
    lib.refused("a registry's unknown authority is refused", "failed", "certificate", rpc, "guest.create", **params)
    rpc.call("cluster.settings_set", http_ca=lab.run("cat", "/srv/local/oci/certificate"))
    done("the cluster's is trusted", rpc, "guest.create", **params)
    rpc.call("cluster.settings_set", unset=["http_ca"])


def test(lab):
    def page(address):
        return lab.try_run("busybox", "wget", "-Y", "off", "-qO-", f"http://{address}/").stdout.strip()
    serve(lab)
    lab.sh("echo {} >/etc/gantry/registry-auth.json")
    rpc, web = lab.rpc(), dict(type="ct", name="web", bridge="apps")
    for what, code, words, template in (
            ("an unknown image", "failed", "manifest unknown", f"docker://{REGISTRY}/none:1"),
            ("a registry that is down", "failed", "connection refused", "docker://127.0.0.1:5001/web:1"),
            ("an image without its program", "params", "entry point '/missing'", f"docker://{REGISTRY}/web:broken"),
            ("one for another architecture", "params", "architecture s390x", f"docker://{REGISTRY}/web:foreign"),
            ("a truncated archive", "failed", "cut.tar: the archive is truncated", "/srv/local/oci/cut.tar")):
        refused(f"{what} is refused", code, words, rpc, "guest.create", template=template, **web)
    lab.sh("cd /srv/local/oci; mkdir outside; ln -s $PWD/outside link; touch outside/file\n"
           "tar cf linked.tar -C web oci-layout -C .. link link/file; rm outside/file")
    refused("an archive with a link to the node's files is refused", "failed", "", rpc, "guest.create",
            template="/srv/local/oci/linked.tar", **web)
    same("and writes nothing through it", "", lab.sh("ls /srv/local/oci/outside"))
    same("and leaves nothing", "", lab.sh(f"find {IMAGES}/rootdir /var/lib/lxc -mindepth 1"))
    done("a container is made from the registry", rpc, "guest.create", template=f"docker://{REGISTRY}/web:1", **web)
    lab.run("lxc-start", "-n", "web")
    becomes("it runs as the image says, at an address from DHCP", PAGE, lambda: page("192.0.2.9"))
    lib.holds("it has a name server", "192.0.2.53", lab.sh(f"cat {IMAGES}/rootdir/*/etc/resolv.conf"))
    lib.until(lambda: rpc.state("web") == "running", "the agent sees it")
    with Terminal("-H", "node1", "guest", "console", "web") as console, lib.proves("its output is on its console"):
        console.shows(re.escape(PAGE))
    done("it reboots", rpc, "guest.reboot", guest="web")
    becomes("and runs again", f"{PAGE}\n{PAGE}", lambda: page("192.0.2.9"))
    for address, expected in ("192.0.2.8/24", "192.0.2.8"), ("dhcp", "192.0.2.9"):
        done(f"it changes to {address} while it runs", rpc, "guest.configure", guest="web", address=address)
        becomes("and answers there", f"{PAGE}\n{PAGE}", lambda: page(expected))
    done("it shuts down", rpc, "guest.shutdown", guest="web")
    done("another is made from an archive, in an image file", rpc, "guest.create", type="ct", name="file",
         bridge="apps",
         template="/srv/local/oci/web.tar", address="192.0.2.7/24", format="raw", disk=32 << 20, start=True)
    becomes("and has its static address", PAGE, lambda: page("192.0.2.7"))
    lab.try_run("lxc-attach", "-n", "file", "--", "/bin/busybox", "sh", "-c", "kill -USR1 $(cat /dev/shm/pid)")
    becomes("an entry point that fails is reported", "init failed",
            lambda: rpc.call("guest.show", guest="file").get("reason"))
    done("a third has zstd layers and /init", rpc, "guest.create", type="ct", name="s6", bridge="none",
         template="/srv/local/oci/s6.tar", start=True)
    becomes("which is process 1, has its user's groups, and can use /dev/shm",
            "1 uid=33(app) gid=44(app) groups=44(app),55(ssl)",
            lambda: lab.try_run("lxc-attach", "-n", "s6", "--", "/bin/busybox", "cat", "/dev/shm/pid").stdout.strip())
    proxies(lab, rpc)
    private_authority(lab, rpc)


lib.run(test)
