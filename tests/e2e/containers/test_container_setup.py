#!/usr/bin/env python3
"""test_container_setup.py - a container from a template is a system of its own: what is unpacked, its identity, its
network in each distribution's files, its CPUs, and the way in. The templates are small and made up, with the files by
which the real ones are recognised; test_container_debian.py boots a real one."""
import io
import re
import struct
import tarfile

import lib
import packets
from lib import check, done, holds, proves, refused, same
from making import inside, media
from packets import Try
from terminal import GANTRY, Terminal

WANTS = "etc/systemd/system/multi-user.target.wants"
NET_RAW = struct.pack("<5I", 0x02000001, 1 << 13, 0, 0, 0).decode("utf-8", "surrogateescape")
FAR = dict(address="203.0.113.9/32", gateway="198.51.100.1", address6="2001:db8::9/128", gateway6="2001:db8:1::1",
           nameserver="192.0.2.53 2001:db8::53", searchdomain="a.example b.example")
IFCFG = "DEVICE=eth0\nBOOTPROTO=dhcp\nONBOOT=yes\nHOSTNAME=LXC_NAME\nTYPE=Ethernet\nMTU=\nDHCP_HOSTNAME=LXC_NAME\n"
SCRIPTS = "etc/sysconfig/network-scripts"
NETWORKD = "etc/systemd/network/10-eth0.network"
KEYFILE = "etc/NetworkManager/system-connections/eth0.nmconnection"
UP_ROUTES = ["address 203.0.113.9/32\n    up ip route replace 198.51.100.1 dev eth0\n",
             "iface eth0 inet6 static\n    address 2001:db8::9/128\n",
             "up ip -6 route replace default via 2001:db8:1::1 dev eth0\n"]
ON_LINK = ["Address=203.0.113.9/32\nAddress=2001:db8::9/128\n", "[Route]\nGateway=198.51.100.1\nGatewayOnLink=yes\n",
           "Gateway=2001:db8:1::1\nGatewayOnLink=yes\n", "DNS=192.0.2.53 2001:db8::53\n"]
# The template's files, what is expected with FAR, and the line for DHCP.
FAMILIES = {
    "debian": ({"sbin/ifup": "", "etc/network/interfaces": "# stock\n"},
               {"etc/network/interfaces": UP_ROUTES, "etc/resolv.conf": ["nameserver 2001:db8::53\n"]},
               "iface eth0 inet dhcp\niface eth0 inet6 auto"),
    "alpine": ({"sbin/ifup": "", "etc/alpine-release": "3.22", "etc/init.d/networking": "the service"},
               {"etc/network/interfaces": UP_ROUTES, "etc/runlevels/boot/networking": ["-> /etc/init.d/networking"]},
               "iface eth0 inet dhcp\niface eth0 inet6 manual"),
    "ubuntu": ({"lib/systemd/systemd-networkd": "", "etc/resolv.conf": "-> ../run/systemd/resolve/stub-resolv.conf"},
               {NETWORKD: ON_LINK, f"{WANTS}/systemd-networkd.service": ["-> /lib/systemd/system/systemd-networkd"],
                "etc/resolv.conf": ["-> ../run/systemd"]}, "DHCP=ipv4\nIPv6AcceptRA=yes"),
    "fedora": ({f"{WANTS}/systemd-networkd.service": "", "usr/sbin/NetworkManager": ""}, {NETWORKD: ON_LINK},
               "DHCP=ipv4"),
    "alma9": ({f"{WANTS}/NetworkManager.service": "", f"{SCRIPTS}/ifcfg-eth0": IFCFG},
              {KEYFILE: ["address1=203.0.113.9/32\ngateway=198.51.100.1\nroute1=198.51.100.1/32\ndns=192.0.2.53;\n",
                         "address1=2001:db8::9/128\ngateway=2001:db8:1::1\n"]}, "[ipv4]\nmethod=auto"),
    "alma8": ({f"{SCRIPTS}/ifup-eth": "", f"{SCRIPTS}/ifcfg-eth0": IFCFG,
               "etc/sysconfig/network": "NETWORKING=yes\nHOSTNAME=LXC_NAME\n"},
              {f"{SCRIPTS}/ifcfg-eth0": ["IPADDR=203.0.113.9\nPREFIX=32\n", "IPV6ADDR=2001:db8::9/128\n",
                                         "DOMAIN='a.example b.example'"],
               f"{SCRIPTS}/route-eth0": ["198.51.100.1 dev eth0\ndefault via 198.51.100.1 dev eth0"],
               f"{SCRIPTS}/route6-eth0": ["default via 2001:db8:1::1 dev eth0"],
               "etc/sysconfig/network": ["NETWORKING=yes\nHOSTNAME=alma8"]}, "BOOTPROTO=dhcp"),
    "suse": ({"usr/sbin/wicked": "", "etc/sysconfig/network/ifcfg-eth0": "STARTMODE='auto'\nBOOTPROTO='dhcp'\n",
              "etc/resolv.conf": "-> /var/run/netconfig/resolv.conf"},
             {"etc/sysconfig/network/ifcfg-eth0": ["static\nIPADDR=203.0.113.9/32\nIPADDR_6=2001:db8::9/128"],
              "etc/sysconfig/network/ifroute-eth0": ["198.51.100.1/32 - - eth0\ndefault 198.51.100.1 - eth0\n"],
              "etc/resolv.conf": ["nameserver 192.0.2.53\n"]}, "BOOTPROTO=dhcp4"),
}


def template(lab, files, prefix="./", beside=(), init=True):
    """files: by path, a text, "-> TARGET", None for a device, or a dict of tar's extended headers."""
    files = {**({"etc/passwd": "", "sbin/init": ""} if init else {}), **files}
    made = io.BytesIO()
    with tarfile.open(fileobj=made, mode="w:gz") as archive:
        for name, content in [(name, "") for name in beside] + [(prefix + name, files[name]) for name in files]:
            entry, data = tarfile.TarInfo(name), b""
            if content is None:
                entry.type, entry.devmajor, entry.devminor = tarfile.CHRTYPE, 1, 3
            elif isinstance(content, dict):
                entry.pax_headers = content
            elif content.startswith("-> "):
                entry.type, entry.linkname = tarfile.SYMTYPE, content[3:]
            else:
                data = content.encode()
            entry.size = len(data)
            archive.addfile(entry, io.BytesIO(data))
    lab.run("sh", "-c", "cat >/srv/made.tar.gz", input=made.getvalue(), text=False)
    return "/srv/made.tar.gz"


def in_root(lab, name, script, *words):
    return lab.sh(f'cd "$(sed -n "s/^lxc.rootfs.path = dir://p" /var/lib/lxc/{name}/config)" && {script}', *words)


def read(lab, name, path):
    return in_root(lab, name, 'if [ -L "$1" ]; then echo "-> $(readlink "$1")"; else cat "$1"; fi 2>&1; echo .', path)


def create(rpc, name, source, **fields):
    return done(f"{name} is created", rpc, "guest.create", type="ct", name=name, template=source, **fields)


def unpacking(lab, rpc):
    files = {"bin/ping": {"SCHILY.xattr.security.capability": NET_RAW, "SCHILY.xattr.user.note": "kept"},
             "srv/log": {"SCHILY.acl.access": "user::rw-\ngroup::r--\ngroup:4242:r--\nmask::r--\nother::---\n"},
             "dev/null": None, "home/dev/notes": "mine"}
    create(rpc, "whole", template(lab, files))
    extents = in_root(lab, "whole", "filefrag -v home/dev/notes")
    lib.check("its files are on the disk when the task ends", "eof" in extents and "delalloc" not in extents, extents)
    holds("a file's capability is unpacked", "cap_net_raw=ep", in_root(lab, "whole", "getcap bin/ping"))
    holds("its ACL, in the container's groups", "group:104242:r--", in_root(lab, "whole", "getfacl -n srv/log"))
    same("its attribute", "b'kept'",
         in_root(lab, "whole", "python3 -c \"import os; print(os.getxattr('bin/ping', 'user.note'))\""))
    holds("only /dev is left out, no other directory of that name", "mine", read(lab, "whole", "home/dev/notes"))
    for name, prefix, beside in (("folder", "my root [1]*/", ()), ("incus", "./rootfs/", ["./metadata.yaml"]),
                                 ("deep", "root/rootfs/", ["root/config"])):
        create(rpc, name, template(lab, files, prefix, beside))
        same(f"the system in {prefix} becomes the root", "bin etc home sbin srv", in_root(lab, name, "echo *"))
    refused("an archive of something else is refused", "params", "is not a root file system", rpc, "guest.create",
            type="ct", name="no", template=template(lab, {"photos/cat.jpg": ""}, init=False))
    refused("so is a root that has no init", "params", "has no /sbin/init", rpc, "guest.create", type="ct", name="no",
            template=template(lab, {"etc/passwd": "", "sbin/init": "-> /bin/sh"}, init=False))
    lab.sh("yes '<html>404</html>' | head -99 >/srv/page.tar.gz")
    refused("and what is no archive", "params", "it is a web page", rpc, "guest.create", type="ct", name="no",
            template="/srv/page.tar.gz")
    same("nothing is left of these", "4", lab.sh("ls /var/lib/libvirt/images/rootdir | wc -l"))


def identity(lab, rpc):
    same_id = "0123456789abcdef0123456789abcdef\n"
    source = template(lab, {"etc/hostname": "LXC_NAME\n", "etc/machine-id": same_id, "var/lib/dbus/machine-id": same_id,
                            "etc/hosts": "127.0.1.1\tLXC_NAME alias\n127.0.0.1 localhost\n10.0.0.1 db",
                            "etc/ssh/ssh_host_ed25519_key": "shared", "etc/ssh/ssh_host_dsa_key": "shared",
                            "etc/ssh/ssh_host_rsa_key": "shared", "etc/ssh/ssh_host_rsa_key.pub": "shared",
                            "etc/ssh/sshd_config": "#HostKey /etc/ssh/ssh_host_rsa_key\n",
                            "etc/shadow": "root:!::0:::::\n"})
    create(rpc, "one", source, sshkeys=["ssh-ed25519 AAAA x"])
    create(rpc, "two.example.org", source)
    same("root is unlocked for a key, and only then", ["root:*::0:::::", "root:!::0:::::"],
         [in_root(lab, name, "cat etc/shadow") for name in ("one", "two.example.org")])
    in_root(lab, "one", "cd var/lib && mkdir dhcp dhcpcd && touch dhcp/dhclient.eth0.leases dhcpcd/duid")
    done("one is cloned", rpc, "guest.clone", guest="one", name="three", address6="2001:db8::3/64")
    same("with the address that was asked for", "2001:db8::3/64",
         rpc.call("guest.fields", guest="three")["fields"].get("address6"))
    same("and without the original's DHCP lease", "", in_root(lab, "three", "find var/lib/dhcp* -type f"))
    done("and renamed", rpc, "guest.rename", guest="one", name="four")
    names = ("two.example.org", "three", "four")
    for name, hosts in zip(names, ("two.example.org two", "three", "four")):
        same(f"{name} has its name, and the other hosts stay",
             f"{name}\n127.0.0.1 localhost\n10.0.0.1 db\n127.0.1.1\t{hosts} alias",
             in_root(lab, name, "cat etc/hostname; grep -v ^::1 etc/hosts"))
    for path in ("etc/machine-id", "var/lib/dbus/machine-id", "etc/ssh/ssh_host_ed25519_key"):
        texts = {read(lab, name, path) for name in names} - {same_id + ".", "shared."}
        same(f"each has its own /{path}", 3, len(texts))
    same("no key of the template's is left", "", in_root(lab, "three", "grep -r shared etc/ssh || true"))

    same("an RSA key that sshd does not ask for is removed", "", in_root(lab, "three", "find etc/ssh -name '*rsa*'"))
    in_root(lab, "three", "echo shared >etc/ssh/ssh_host_rsa_key")
    rpc.task("guest.clone", guest="three", name="twin")
    holds("that of a clone's original is renewed", "ssh-rsa ", read(lab, "twin", "etc/ssh/ssh_host_rsa_key.pub"))

    for name, file in (("five", "sshd_config"), ("six", "sshd_config.d/old.conf")):
        files = {"etc/ssh/ssh_host_rsa_key": "shared", f"etc/ssh/{file}": " hostkey /etc/ssh/ssh_host_rsa_key\n"}
        create(rpc, name, template(lab, files))
        holds(f"and so is one that {file} names", "ssh-rsa ", read(lab, name, "etc/ssh/ssh_host_rsa_key.pub"))


def own_configuration(lab, rpc):
    """What a template says about itself is read, not assumed."""
    others = "source /etc/network/interfaces.d/*\nauto wg0\niface wg0 inet manual\n    up true\n"
    files = {"sbin/ifup": "", "etc/passwd": "root:x:0:0::/var/admin:/bin/sh\n", "etc/hosts": "10.0.0.1 db\n",
             "etc/network/interfaces": "auto lo eth0\niface lo inet loopback\niface eth0 inet dhcp\n" + others}
    settings = dict(searchdomain="example.com other.test", address="192.0.2.5/24")
    create(rpc, "own", template(lab, files), sshkeys=["ssh-ed25519 AAAA x"], **settings)
    holds("the key is in root's home", "AAAA", read(lab, "own", "var/admin/.ssh/authorized_keys"))
    holds("the host name has the domain", "127.0.1.1\town.example.com own\n", read(lab, "own", "etc/hosts"))

    done("its network changes", rpc, "guest.configure", guest="own", address="192.0.2.6/24", searchdomain="new.test")
    done("and its name", rpc, "guest.rename", guest="own", name="mine")
    holds("/etc/hosts follows both", "127.0.1.1\tmine.new.test mine\n", read(lab, "mine", "etc/hosts"))
    interfaces = read(lab, "mine", "etc/network/interfaces")
    check("other interfaces stay, and eth0 is Gantry's",
          others in interfaces and "192.0.2.6" in interfaces and "dhcp" not in interfaces, interfaces)

    files.update({"etc/.pve-ignore.hosts": "", "etc/network/interfaces.d/eth0": "iface eth0 inet dhcp\n"})
    create(rpc, "marked", template(lab, files), **settings)
    same("a marked file is left alone", "10.0.0.1 db\n.", read(lab, "marked", "etc/hosts"))
    interfaces = read(lab, "marked", "etc/network/interfaces")
    check("a second definition of eth0 is not included", "source" not in interfaces, interfaces)


def links(lab, rpc):
    """Links in a template name files of the node."""
    lab.sh("mkdir -p /srv/node/ssh && echo mine | tee /srv/node/file >/srv/node/ssh/ssh_host_dsa_key")
    look = "cd /srv/node && grep -r . | sort"
    before = lab.sh(look)
    for number, (path, target) in enumerate((("etc/hosts", "/file"), ("etc/systemd", ""), ("etc/ssh", "/ssh"),
                                             ("root", ""), ("etc/machine-id", "/file"))):
        source = template(lab, {path: "-> /srv/node" + target, "lib/systemd/systemd-networkd": "",
                                "lib/systemd/systemd": ""})
        task = rpc.task("guest.create", type="ct", name=f"link{number}", template=source, unprivileged=False,
                        sshkeys=["ssh-ed25519 AAAA x"])
        same(f"a link at /{path} leads to nothing of the node's ({task['state']})", before, lab.sh(look))


def networks(lab, rpc):
    for name, (files, expected, dhcp) in FAMILIES.items():
        create(rpc, name, template(lab, files), **FAR)
        for path, parts in expected.items():
            text = read(lab, name, path)
            check(f"{name}: /{path}", all(part in text for part in parts), text)
        done(f"{name} changes to DHCP and SLAAC", rpc, "guest.configure", guest=name, address="dhcp", address6="auto",
             unset=["gateway", "gateway6"])
        holds(f"{name}: its file says so", dhcp, read(lab, name, next(iter(expected))))
        same(f"{name}: no route is left", "", in_root(lab, name, "grep -rl -e 198.51 -e db8:1:: . || true"))
    same("NetworkManager takes only private files", "600 100000", in_root(lab, "alma9", f"stat -c '%a %u' {KEYFILE}"))
    refused("an IPv6 address in the wrong field is pointed to the right one", "params", "use address6", rpc,
            "guest.configure", guest="debian", address="2001:db8::9/64")


def networks_of_old_version(lab, rpc):
    """What 0.1.0 wrote: no route to a far gateway, and LXC's own addresses where it knew no network manager."""
    done("a far gateway", rpc, "guest.configure", guest="debian", address=FAR["address"], gateway=FAR["gateway"],
         unset=["address6"])
    in_root(lab, "debian", 'printf "$1" >etc/network/interfaces', "auto lo\\niface lo inet loopback\\n\\nauto eth0\\n"
            "iface eth0 inet static\\n    address 203.0.113.9/32\\n    gateway 198.51.100.1\\n")
    done("its old file is not taken for somebody's own", rpc, "guest.configure", guest="debian", address="dhcp")
    create(rpc, "old", template(lab, {f"{SCRIPTS}/ifcfg-eth0": IFCFG}), address="10.9.0.2/24")
    in_root(lab, "old", f"touch {SCRIPTS}/ifup-eth")
    done("an address that LXC assigned is changed", rpc, "guest.configure", guest="old", address="10.9.0.3/24")
    holds("the system has it now", "IPADDR=10.9.0.3", read(lab, "old", f"{SCRIPTS}/ifcfg-eth0"))
    same("and LXC no longer", "", lab.sh("grep ipv4 /var/lib/lxc/old/config || true"))


def dhcpcd(lab, rpc):
    """test_container_debian.py shows that a real one obeys these files."""
    files = {"sbin/ifup": "", "sbin/dhclient": "", "sbin/dhcpcd": "", "etc/network/interfaces": "",
             "etc/resolv.conf.head": "options ndots:2\n"}
    create(rpc, "leased", template(lab, files), address="dhcp", address6="dhcp", nameserver="192.0.2.53",
           searchdomain="mine.test")
    same("dhcpcd gets the DNS settings", "options ndots:2\nnameserver 192.0.2.53\nsearch mine.test",
         in_root(lab, "leased", "cat etc/resolv.conf.head etc/resolv.conf.tail"))
    holds("dhclient does DHCPv6", "inet6 dhcp", read(lab, "leased", "etc/network/interfaces"))

    in_root(lab, "leased", "rm sbin/dhclient")
    done("the file for dhclient is still Gantry's own", rpc, "guest.configure", guest="leased", address="192.0.2.5/24",
         unset=["nameserver", "searchdomain"])
    holds("dhcpcd does DHCPv6", "up dhcpcd -6 -b eth0", read(lab, "leased", "etc/network/interfaces"))
    same("and loses the DNS settings", "options ndots:2",
         in_root(lab, "leased", "cat etc/resolv.conf.head etc/resolv.conf.tail"))


def ping(lab, rpc):
    def groups():
        return lab.sh("nsenter -n -t $(lxc-info -pHn pings) cat /proc/sys/net/ipv4/ping_group_range").split()
    node = lab.sh("cat /proc/sys/net/ipv4/ping_group_range")
    create(rpc, "pings", "busybox", start=True, address="192.0.2.5/24")
    same("all its groups may ping", ["0", "2147483647"], groups())
    done("it stops", rpc, "guest.stop", guest="pings")

    lab.sh("LXC_PID=$$ LXC_CONFIG_FILE=/var/lib/lxc/pings/config "
           "/usr/local/lib/gantry/before-start pings lxc start-host")
    same("in the node's network, the hook changes nothing", node, lab.sh("cat /proc/sys/net/ipv4/ping_group_range"))


def live_addresses(lab, rpc):
    create(rpc, "box", "busybox", start=True, **FAR)
    shown = inside(lab, "box", "ip addr; ip route; ip -6 route") or ""
    check("LXC sets up a system that has no network manager", all(part in shown for part in (
        "203.0.113.9/32", "2001:db8::9/128", "default via 198.51.100.1", "default via 2001:db8:1::1")), shown)
    task = done("its address is changed", rpc, "guest.configure", guest="box", address="203.0.113.10/32")
    same("which does not wait", [], task["result"]["pending"])
    done("and once more", rpc, "guest.configure", guest="box", address="203.0.113.11/32", gateway="198.51.100.2",
         address6="2001:db8::a/128")
    for when, steps in (("at once", ()), ("after a reboot", ("reboot",)), ("after a start", ("stop", "start"))):
        for step in steps:
            rpc.task(f"guest.{step}", guest="box")
        await_boot(lab, "box")
        shown = inside(lab, "box", "ip -o addr show scope global; ip route; ip -6 route") or ""
        same(f"{when} it has only the new addresses and routes",
             ["203.0.113.11/32", "2001:db8::a/128", "198.51.100.2", "2001:db8:1::1"],
             re.findall(r"(?:inet6?|default via) (\S+)", shown))
        same("and nothing is pending", [], rpc.call("guest.pending", guest="box")["pending"])


def await_boot(lab, name):
    lib.until(lambda: inside(lab, name, "pidof getty sh"), "the container is up")


def live_nics(lab, rpc):
    def links():
        return sorted(inside(lab, "box", "ls /sys/class/net").split())

    def reaches(what, sender, address, *outcomes):
        box = packets.container(lab, "box")
        packets.expect(lab, what, [Try(sender, address, port, outcome, box)
                                   for port, outcome in zip((22, 80), outcomes)])

    def ports():
        return lab.sh("ls /sys/class/net | grep ^veth; :").split()
    lab.sh("for name in red blue; do ip link add $name up type bridge && ip link set $name mtu 1400; done")
    red, blue = (packets.plug(lab, f"n{name}", name, "192.0.2.1/24") for name in ("red", "blue"))
    same("init ignores no signals", "0000000000000000", inside(lab, "box", "awk '/^SigIgn/ {print $2}' /proc/1/status"))
    number, before = rpc.call("guest.show", guest="box")["id"][3:], ports()
    lab.sh("gantry firewall add box 'IN ACCEPT -p tcp -dport 22' && gantry firewall enable box")
    lab.run("gantry", "guest", "nic-add", "box", "--bridge", "red", "--address", "192.0.2.7/24")
    reaches("a NIC that is added while it runs works, behind its firewall", red, "192.0.2.7", "open", "dropped")
    same("with its bridge's MTU", "1400", inside(lab, "box", "cat /sys/class/net/eth1/mtu"))
    lib.becomes("its address is listed", True, lambda: "192.0.2.7" in rpc.call("guest.show", guest="box")["addresses"])
    lab.sh("LXC_TARGET=stop LXC_CONFIG_FILE=/var/lib/lxc/box/config gantryd guest-hook unplug ct")
    same("a late hook of the previous stop leaves the NICs and their record", (["eth0", "eth1", "lo"], []),
         (links(), rpc.call("guest.pending", guest="box")["pending"]))
    said = lab.sh("pct set $1 -net1 name=lan,bridge=blue,ip=192.0.2.8/24,firewall=0 2>&1", number)
    same("pct renames it, without a warning", ("", ["eth0", "lan", "lo"]), (said, links()))
    reaches("on another bridge, with another address and no firewall", blue, "192.0.2.8", "open", "open")
    lab.run("pvesh", "set", f"/nodes/node1/lxc/{number}/config", "--delete", "net0", "--net1",
            "name=lan,bridge=red,ip=192.0.2.8/24,firewall=1,mtu=1300,hwaddr=02:00:00:00:00:01")
    lab.run("ip", "link", "set", "vmbr0", "name", "away")
    for when in ("through the API", "after a reboot from inside, without its former bridge"):
        same(f"{when} one NIC is gone and the other changed", (["lan", "lo"], "1300\n02:00:00:00:00:01"),
             (links(), inside(lab, "box", "cd /sys/class/net/lan && cat mtu address")))
        reaches("and filtered", red, "192.0.2.8", "open", "dropped")
        same("with nothing pending, and no port left over", ([], len(before)),
             (rpc.call("guest.pending", guest="box")["pending"], len(ports())))
        init = packets.container(lab, "box")
        inside(lab, "box", "reboot -f")
        lib.until(lambda: lab.lxc_state("box") == "RUNNING" and packets.container(lab, "box") != init, "it reboots")
        await_boot(lab, "box")
    lab.run("ip", "link", "set", "away", "name", "vmbr0")
    inside(lab, "box", "ip link add taken type bridge")
    holds("a NIC that cannot be added says so", "net2 holds from its next start on",
          lab.sh("pct set $1 -net2 name=taken,bridge=red 2>&1", number))
    same("and is pending", ["net2"], [one["item"] for one in rpc.call("guest.pending", guest="box")["pending"]])
    done("until it is reverted", rpc, "guest.revert", guest="box")
    rpc.task("guest.stop", guest="box")
    same("a stop leaves no port and no record", (len(before) - 1, ""),
         (len(ports()), lab.sh("find /run/gantry-nics -type f")))
    same("and is no failure", None, rpc.call("guest.show", guest="box").get("reason"))
    lab.run("gantry", "firewall", "disable", "box")


def cpus(lab, rpc):
    def used(name):
        return inside(lab, name, "grep Cpus_allowed_list /proc/self/status")
    if int(lab.sh("nproc")) < 2:
        return lib.skip("containers spread over the CPUs", "there is only one")
    create(rpc, "box2", "busybox", bridge="none")
    for name, cpu in (("box", 0), ("box2", 999)):  # as 0.1.0 left them, the second on a larger node
        lab.sh(f"sed -i '/gantry.cores/d; s/cpuset.cpus = .*/cpuset.cpus = {cpu}/' /var/lib/lxc/{name}/config")
        done(f"a container that was pinned to CPU {cpu} starts", rpc, "guest.start", guest=name)
    check("each runs on a CPU of its own", used("box") != used("box2"), used("box"))
    return same("on one, as before", "1", inside(lab, "box2", "nproc"))


def way_in(lab, rpc):
    def command(name, *words):
        return Terminal(command=[lib.LAB_COMMAND, "ws", "sh", "-c", '"$@"; echo ended; read -r _', "sh", GANTRY, "-H",
                                 "node1", "guest", "create", "ct", name, "--template", "busybox", *words])

    def keys(name):
        return read(lab, name, "root/.ssh/authorized_keys")
    with open(f"{lib.LAB_DIRECTORY}/ws/home/.ssh/id_ed25519.pub", encoding="ascii") as file:
        own = file.read().strip()
    with proves("on a terminal one's own key is offered"), command("asked", "--address", "10.9.0.7/24") as terminal:
        terminal.shows(r"log in \(~/.ssh/id_ed25519.pub\)\? \[Y/n\]")
        terminal.go("Enter", "gantry guest shell asked", "has no SSH server", "ended")
        assert "ssh root@" not in terminal.screen(), "ssh is advised without a server"
    holds("root has it", own, keys("asked"))
    served = create(rpc, "served", template(lab, {"usr/sbin/dropbear": ""}), sshkeys=[own], address="10.9.0.8/24")
    same("with a server, ssh is advised", "Log in with your key: ssh root@10.9.0.8", served["result"]["remarks"][0])
    with proves("it can be declined"), command("declined") as terminal:
        terminal.shows("Y/n")
        terminal.go(["n", "Enter"], "ended")
    with proves("with a password nothing is asked"), command("told", "--password", "geheim") as terminal:
        terminal.shows("gantry guest console told", "ended")
    lib.succeeds("nor is a script", lab.command("ws", GANTRY, "-H", "node1", "guest", "create", "ct", "script",
                                                "--template", "busybox"))
    same("none of these has the key", [], [name for name in ("declined", "told", "script") if own in keys(name)])
    with proves("the console's form proposes it"), Terminal("-H", "node1") as console:
        console.shows("1/1 node")
        console.go("+", "Create a guest")
        console.go(["Right", "Tab", "formed", "PageDown", "busybox"], r"Template +\[ busybox")
        console.go(["PageDown"] * 7, "Enter does the same", r"--sshkeys=\S*id_ed25519.pub")
        console.type("Enter")
        lib.until(lambda: rpc.guest("formed"), console.screen)
    check("and root has it", rpc.guest("formed") and own in keys("formed"))


def seed(lab, rpc):
    def text():
        return lab.sh("cat /var/lib/libvirt/images/images/*cloudinit* | tr -d '\\0 \\n' | tr -cd '[:print:]'")
    task = done("a VM is created", rpc, "guest.create", type="vm", name="vm1", image="tiny", user="anna",
                sshkeys=["ssh-ed25519 AAAA x"], **FAR)
    holds("the result says how to log in", "ssh anna@203.0.113.9", task["result"]["remarks"])
    for part in ('"addresses":["203.0.113.9/32","2001:db8::9/128"]', '"via":"198.51.100.1","on-link":true',
                 '"to":"::/0","via":"2001:db8:1::1","on-link":true'):
        holds(f"its seed has {part}", part, text())
    holds("its user may be named like a group of the image", '"primary_group":"anna","groups":"anna"', text())
    lab.sh("rm -f /etc/resolv.conf; printf 'nameserver 127.0.0.1\\nnameserver 192.0.2.99\\n' >/etc/resolv.conf")
    done("its DNS servers are unset", rpc, "guest.configure", guest="vm1", unset=["nameserver"])
    holds("so it gets the node's", '"nameservers":{"addresses":["192.0.2.99"]', text())
    done("it is renamed", rpc, "guest.rename", guest="vm1", name="vm2")
    check("its seed has the new name only", '"hostname":"vm2"' in text() and '"vm1"' not in text(), text())


def test(lab):
    rpc = lab.rpc()
    media(lab)
    for part in (unpacking, identity, links, networks, networks_of_old_version, live_addresses, live_nics,
                 cpus, way_in, seed, own_configuration, dhcpcd, ping):
        part(lab, rpc)


lib.run(test)
