#!/usr/bin/env python3
# long: it waits for the time limit of a hung agent, and for a cluster to lose a node
"""test_pvefs_cluster.py - /etc/pve with editors, several writers, other nodes, faults and crashes."""
import json

import lib
from lib import becomes, check, holds, same
from test_pvefs import CT, VM, bash, guests, has_fuse, says

THERE = "/etc/pve/nodes/node1/qemu-server/200.conf"


def editors(lab):
    for cores, edit in enumerate((
            "vim -e -s -c 'set nocompatible backup' -c '$s/$/\\rcores: 2/' -c wq $VM; rm $VM~",
            "perl -pi -e 's/^cores: .*/cores: 3/' $VM",
            "echo cores: 4 | tee -a $VM >/dev/null",
            "busybox sed -i 's/^cores: .*/cores: 5/' $VM",
            "sh -c 'sed /^cores/s/5/6/ $0 >$0.tmp && mv $0.tmp $0' $VM",
            "cp $VM old; sh -c 'sed /^cores/s/6/7/ old >$0' $VM",
            "printf 'cores: 8' >>$VM",
            "python3 -c \"f = open('$VM', 'r+'); t = f.read(); f.seek(0); f.write(t + 'cores: 9'); f.truncate(); "
            "f.close()\""), 2):
        if edit.startswith("vim") and bash(lab, "command -v vim").returncode:
            lib.skip(edit, "vim is not installed")
            lab.run("qm", "set", 200, "--cores", cores)
        else:
            says(lab, edit, f"{edit}; qm config 200 | grep ^cores", f"cores: {cores}")
    says(lab, "they leave no file", "ls -A /etc/pve/qemu-server/", "200.conf")
    says(lab, "a change by somebody else survives an open file", """
        cp $VM old; { qm set 200 --memory 96 >/dev/null; sed /^cores/d old; } >$VM; grep -E '^(cores|memory)' $VM""",
         "memory: 96")
    ended = bash(lab, "sed -i -e '1e qm set 200 --cores 3 >/dev/null' -e '$a cores: 4' $VM || grep ^cores $VM")
    check("of two changes of one key the later is refused",
          ended.stdout == "cores: 3\n" and "has changed cores meanwhile" in ended.stderr, ended)
    says(lab, "perl keeps what is set while it works",
         "perl -pi -e '`qm set 200 --sockets 2` if $. == 1' $VM; grep ^sockets $VM", "sockets: 2")
    says(lab, "a backup that is moved back undoes all",
         "cp $VM $VM.bak; qm set 200 --cores 5 >/dev/null; mv $VM.bak $VM; grep ^cores $VM", "cores: 3")
    says(lab, "a file is closed by its writer's execve()", """
        python3 -c "import os; t = open('$VM').read(); f = open('$VM', 'w'); f.write(t + 'cores: 4'); f.flush(); \\
            os.execlp('grep', 'grep', '^cores', '$VM')" """, "cores: 4")
    says(lab, "writers at once lose no line", """
        for n in 1 2 3; do echo "#line $n" >>$CT & done; wait; grep '^#' $CT | sort""", "#line 1", "#line 2", "#line 3")
    says(lab, "a file's time moves with its text only", """
        was=$(stat -c %y $VM); test "$was" = "$(stat -c %y $VM)"
        qm set 200 --memory 64 >/dev/null; test "$was" != "$(stat -c %y $VM)" """)


def disks(lab):
    says(lab, "a disk gets another bus, and an unused one is attached", """
        qm set 200 --scsi1 local:0.01 >/dev/null; qm set 200 --delete scsi1 >/dev/null
        sed -i 's/^scsi0:/sata0:/; s/^unused0:/virtio1:/' $VM
        grep vm-200 $VM | cut -d. -f1; pvesm list local --vmid 200 | grep -c vm-200""",
         "sata0: local:200/vm-200-disk-0", "virtio1: local:200/vm-200-disk-1", "2")
    says(lab, "a guest with a snapshot is edited, and keeps it", """
        qm snapshot 200 before >/dev/null; echo 'cores: 2' >>$VM; qm listsnapshot 200 | grep -c before""", "1")


def scripts(lab):
    says(lab, "an unprivileged container gets its map line by line, and starts", """
        pct create 202 local:vztmpl/tiny.tar.gz --hostname mapped --rootfs local:1 >/dev/null
        for kind in u g; do for range in '0 100000 1000' '1000 101000 64536'; do
            echo "lxc.idmap: $kind $range" >>/etc/pve/lxc/202.conf; done; done
        pct start 202; pct exec 202 -- cat /proc/self/gid_map | wc -l""", "2")
    says(lab, "a hook script reads its guest's file", """
        hook=$(pvesm path local:snippets/hook.sh); mkdir -p ${hook%/*}
        printf '#!/bin/sh\\ngrep ^hostname /etc/pve/lxc/$1.conf >/root/$2\\n' >$hook; chmod 755 $hook
        echo hookscript: local:snippets/hook.sh >>$CT; pct start 201 >/dev/null; cat pre-start""", "hostname: box")
    ended = bash(lab, """
        printf '#!/bin/sh\\n[ $2 != pre-stop ] || echo cores: 1 >>/etc/pve/lxc/$1.conf || echo refused >/tmp/e\\n' \\
            >$(pvesm path local:snippets/hook.sh)
        pct stop 201 >/dev/null; cat /tmp/e""")
    check("but can't edit it while the task holds the guest", ended.stdout == "refused\n", ended)
    lab.rpc().call("storage.add", storage="thin", kind="lvmthin", group="pve", pool="data", unchecked=True)
    becomes("storage.cfg has a storage's group and pool", ["thinpool data", "vgname pve"], lambda: bash(
        lab, "awk '/^lvmthin: thin$/,/^$/' /etc/pve/storage.cfg | grep -oE '(thinpool|vgname) .*'").stdout.splitlines())
    lab.rpc().call("storage.remove", storage="thin", confirm="thin")


def cluster(lab):
    becomes("another node lists the guest", "200.conf",
            lambda: lab.try_run("ls", THERE.rpartition("/")[0], node="node2").stdout.strip())
    says(lab, "and edits it in its node's folder only", f"test ! -e $VM; echo cores: 3 >>{THERE}; grep ^cores {THERE}",
         "cores: 3", node="node2")
    holds("mv does not migrate it", "qm migrate", bash(lab, "mv $VM /etc/pve/nodes/node2/qemu-server/").stderr)
    members = json.loads(lab.run("cat", "/etc/pve/.members", node="node2"))
    same(".members has the cluster", ("node2", 1, {"node1": 1, "node2": 1}),
         (members["nodename"], members["cluster"]["quorate"],
          {name: node["online"] for name, node in members["nodelist"].items()}))
    says(lab, "corosync.conf is the node's", "cmp /etc/pve/corosync.conf /etc/corosync/corosync.conf")
    becomes("the store has the change", 3,
            lambda: lab.rpc("node2").call("guest.spec", guest="vm/200")["spec"].get("cores"))
    lab("fault", "partition", "node1")
    for node in ("node1", "node2"):
        lib.until(lambda: '"quorate": 0' in lab.try_run("cat", "/etc/pve/.members", node=node).stdout, "quorum is lost")
    says(lab, "a lost node's guest is read from the store", f"grep ^cores {THERE}", "cores: 3", node="node2")
    ended = bash(lab, f"echo cores: 4 >>{THERE}", "node2")
    check("and is not changed", ended.returncode and "does not see node1" in ended.stderr, ended)
    ended = bash(lab, "echo cores: 4 >>$VM")
    check("nor is one without quorum", ended.returncode and "quorum" in ended.stderr, ended)
    lab("fault", "heal", "node1")


def faults(lab):
    lab.fault("stop", "gantryd")
    ended = bash(lab, "tar -C /etc -cf etc.tar pve & cat /etc/pve/.vmlist || wait $!")
    lab.fault("cont", "gantryd")
    check("a hung agent is an error for a reader, but not for a backup",
          ended.returncode == 0 and "Host is down" in ended.stderr and "does not answer" in ended.stderr, ended)
    same("the agent does not watch the mount", False, "/etc/pve" in json.dumps(lab.rpc().call("node.show")))
    holds("import takes the node for no Proxmox host", "neither a Proxmox VE nor an ESXi host",
          lab.command("gantry", "-H", "node2", "import", "root@node1").stderr)


def mounting(lab):
    def crash():
        pid = lab.run("pidof", "gantry-pvefs")
        lab.run("kill", "-9", pid)
        lib.until(lambda: lab.try_run("stat", "-f", "/etc/pve").returncode, "the mount is dead")

    start = "gantry-pvefs >>/var/log/pvefs.log 2>&1"
    same("a second one does not cover the first", 3, bash(lab, start).returncode)
    crash()
    says(lab, "a start replaces a dead mount", f"{start}; test -f {CT}")
    crash()
    says(lab, "--unmount leaves nothing of one", "gantry-pvefs --unmount; ls /etc | grep -cx pve || :", "0")
    says(lab, "nor does a start without FUSE", f"""
        mount --bind /dev/null /dev/fuse; {start} || echo $?; umount /dev/fuse; test ! -e /etc/pve""", "3")
    says(lab, "a directory with files is left alone", f"""
        mkdir /etc/pve; touch /etc/pve/mine; {start} || echo $?
        gantry-pvefs --unmount; rm /etc/pve/mine; {start}; test -f {VM}""", "3")
    lab.sh("kill $(pidof gantry-pvefs)")
    becomes("a stop unmounts", False, lambda: "/etc/pve" in lab.run("cat", "/proc/mounts"))


def test(lab):
    if not has_fuse(lab):
        return
    guests(lab)
    editors(lab)
    disks(lab)
    scripts(lab)
    faults(lab)
    cluster(lab)
    mounting(lab)


lib.run(test, nodes=2, cluster=True)
