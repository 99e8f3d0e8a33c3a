#!/usr/bin/env python3
# long: thirty containers boot systemd in the kernel lab
# plain: AddressSanitizer does not run under User-mode Linux
"""test_node_limits.py - thirty containers with systemd can each make a kernel key. The limits are a whole kernel's, so
the test has its own."""
from pathlib import Path

import doctor
import kernel_lab
import lib

CONTAINERS = [f"c{number}" for number in range(30)]
SERVICES = [f"idle@{number}.service" for number in range(4)]  # systemd makes two keys for each
UNITS = {
    "idle@.service": "[Service]\nType=exec\nExecStart=/bin/sleep infinity\n",
    "ready.service": f"After={' '.join(SERVICES)}\n[Service]\nExecStart=/bin/touch /ready\n",
    "default.target": f"Wants=ready.service {' '.join(SERVICES)}\n",
}
# Their programs are the node's.
CONFIG = """lxc.mount.entry = /usr usr none bind,ro 0 0
lxc.environment = SYSTEMD_UNIT_PATH=/units
lxc.environment = SYSTEMD_GENERATOR_PATH=/nowhere
"""
LIMITS = Path(lib.HERE).parents[1] / "conf/sysctl.conf"
QUOTA = "key-quota:kernel.keys.maxkeys@node1"


def make_template(lab):
    for name, text in UNITS.items():
        doctor.write(lab, f"/run/system/units/{name}", "[Unit]\nDefaultDependencies=no\n" + text)
    lab.sh("""cd /run/system && mkdir -p sbin usr etc dev proc sys run tmp && ln -s usr/bin usr/lib usr/lib64 . &&
        printf '#!/bin/sh\\nexec /lib/systemd/systemd\\n' >sbin/init && chmod 755 sbin/init &&
        : >etc/machine-id && tar cf ../system.tar .""")
    return "/run/system.tar"


def boot(lab, rpc, name, template):
    task = rpc.task("guest.create", type="ct", name=name, template=template, bridge="none", keyctl=True)
    assert not task["error"], task

    config = Path("/var/lib/lxc", name, "config")
    config.write_text(config.read_text() + CONFIG)
    task = rpc.task("guest.start", guest=name)
    assert not task["error"], task

    root = lab.run("sed", "-n", "s/^lxc.rootfs.path = dir://p", config)
    lib.until(Path(root, "ready").exists, f"systemd has started the services of {name}")


def makes_key(lab, name):
    return lab.try_run("lxc-attach", "-n", name, "--", "keyctl", "session", "docker", "true").returncode == 0


def complaints(lab):
    return sorted(name for name in doctor.findings(lab) if name.startswith(("key-quota", "host-setting")))


def test(lab):
    lab.sh("mountpoint -q /sys/fs/cgroup || mount -t cgroup2 cgroup /sys/fs/cgroup")
    lab.sh("mount -t tmpfs lists /var/lib/apt/lists")  # or each doctor waits for apt
    lab.prepare_containers()
    rpc = lab.start_agent()
    lab.gantry("storage", "add", "local", "dir", "--path", "/var/lib/libvirt/images")
    default = lab.run("sysctl", "-n", "kernel.keys.maxkeys")
    doctor.write(lab, "/etc/sysctl.d/00-gantry.conf", LIMITS.read_text())
    lab.sh("""echo vm.max_map_count=70000 >/etc/sysctl.d/10-own.conf &&
        /lib/systemd/systemd-sysctl --prefix=kernel.keys --prefix=fs.inotify --prefix=vm.max_map_count""")
    lab.sh("mkdir /run/gantry-host && gantryd prepare-host")
    lib.same("LXC's value does not win", "65536", lab.run("sysctl", "-n", "fs.inotify.max_user_instances"))
    lib.same("the administrator's value stays", "70000", lab.run("sysctl", "-n", "vm.max_map_count"))

    template = make_template(lab)
    for name in CONTAINERS:
        boot(lab, rpc, name, template)
    lib.note(Path("/proc/key-users").read_text())
    lib.same("each container can make a key", CONTAINERS, [name for name in CONTAINERS if makes_key(lab, name)])
    lib.same("the doctor is content", [], complaints(lab))

    lab.run("sysctl", f"kernel.keys.maxkeys={default}")
    lib.check("with the kernel's own limit, a container cannot", not makes_key(lab, CONTAINERS[0]))
    lib.same("and the doctor says why", [QUOTA], complaints(lab))


kernel_lab.run(test)
