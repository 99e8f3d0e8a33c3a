#!/usr/bin/env python3
"""test_network_ifupdown.py - the first bridge of a server as Debian installs it: allow-hotplug, under ifupdown."""
import host_network
import lib


def test(lab):
    rpc = host_network.first_day(lab, "ifupdown").rpc
    lab.run("rm", "/sbin/brctl")
    for package, name, option in (("bridge-utils", "vmbr5", "bridge-ports=none"),
                                  ("ifenslave", "bond0", "bond-slaves=eth9"), ("ifupdown2", "vx5", "vxlan-id=5")):
        lib.refused(f"what needs the package {package} says so", "unavailable", f"install the package {package}", rpc,
                    "network.plan", act="add", network=name, options=[option])


lib.run(test)
