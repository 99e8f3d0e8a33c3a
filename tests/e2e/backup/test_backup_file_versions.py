#!/usr/bin/env python3
"""test_backup_file_versions.py - a file is found in a guest's backups, compared, put back and taken away again, by
command and in the tab Files. test_backup_files_vm.py has the backups of VMs."""
import time

import applications
import buckets
import lib
import tenant_site
from backup_servers import Server
from killing import kill_rounds
from lib import check, done, holds, proves, refused, same, until
from making import MIB, inside
from terminal import Terminal

CONF = "/etc/wiki/app.conf"
# Runs on the node, in the root of a container whose IDs are shifted.
ATTRIBUTES = """cd $1/etc/wiki; setfattr -n user.origin -v kept app.conf
setfacl -m u:$(($(stat -c %u $1) + 7)):r app.conf"""
LABEL = "setfattr -n security.mark -v a $1; setfattr -n trusted.mark -v b $1"
RECREATE = "import os, sys\nwhile True: os.makedirs(sys.argv[1], exist_ok=True)"
DONOR = "/var/lib/lxc/donor/rootfs"
# The lab's VM has only busybox, so it gets these from a container's backup. The shell is last.
GNU = {"/usr/bin/tar": "/usr/bin/tar", "/bin/chmod": "/usr/bin/chmod", "/bin/mv": "/usr/bin/mv",
       "/bin/sh": "/usr/bin/dash"}
RECREATING_MV = '#!/bin/sh\n/bin/busybox mv "$@" && mkdir -p /data/d'
DESCRIBE = "cd $1; stat -c '%a %u %g %y %N' $2; getfattr -hd -m - $2; cat $2 2>/dev/null; true"


def container(lab, name, **params):
    """Returns the root of a running one, on the node."""
    rpc = lab.rpc()
    done(f"{name} is made", rpc, "guest.create", type="ct", name=name, template="busybox", bridge="none", start=True,
         **{"storage": "local", **params})
    until(lambda: inside(lab, name, "mkdir -p /etc/wiki && echo up"), "it runs")
    return rpc.call("guest.disks", guest=name)["disks"][0]["where"]


def save(lab, name, script="true", storage="local"):
    assert inside(lab, name, script) is not None, script
    return lab.gantry("backup", "run", name, "--storage", storage).strip()


def find(lab, name, pattern, *more):
    return {row["path"]: row.get("now") for row in lab.gantry_json("backup", "find", name, pattern, *more)}


def put_back(lab, backup, path, *more):
    return lab.try_gantry("backup", "restore-file", backup, path, *more)


def through_time(lab):
    container(lab, "wiki")
    first = save(lab, "wiki", f"echo db=postgres >{CONF}; echo old >/etc/wiki/gone.conf; echo same >/etc/wiki/a.conf")
    second = save(lab, "wiki", f"touch -d 2020-01-01 {CONF}; rm /etc/wiki/gone.conf")
    third = save(lab, "wiki", f"echo db=mysql >{CONF}")
    inside(lab, "wiki", f"printf 'db=mysql\\noops\\033[2J\\n' >{CONF}; touch /etc/wiki/new.conf")

    same("a search has deleted, changed and new files",
         {"/etc/wiki/a.conf": "same", CONF: "changed", "/etc/wiki/gone.conf": "deleted",
          "/etc/wiki/new.conf": "unsaved"}, find(lab, "wiki", "wiki/*.conf"))
    same("a word is any part of a name, in any case", ["/etc/wiki/gone.conf"], list(find(lab, "wiki", "GONE")))
    holds("the table names the last backup that has it", first, lab.gantry("backup", "find", "wiki", "gone.con?"))
    lib.fails("nothing found is an error", lab.try_gantry("backup", "find", "wiki", "nosuch"), 5)
    same("equal content is one version", [("now", None), (third, 1), (second, 2)],
         [(row["version"], row.get("backups")) for row in lab.gantry_json("backup", "versions", "wiki", CONF)])

    same("two backups are compared", f"--- {first}\n+++ {third}\n@@ line 1\n-db=postgres\n+db=mysql",
         lab.gantry("backup", "diff", first, CONF, third).strip())
    holds("and one with now, without the guest's escapes", " db=mysql\n+oops\\x1b[2J",
          lab.gantry("backup", "diff", third, CONF))
    holds("a program is no text", "save it with", lab.try_gantry("backup", "diff", third, "/bin/busybox").stderr)
    latin = save(lab, "wiki", r"printf 'pass=\344\n' >/etc/latin")
    inside(lab, "wiki", r"printf 'pass=\366\n' >/etc/latin")
    holds("bytes that are not UTF-8 differ", "-pass=\\xe4\n+pass=\\xf6",
          lab.gantry("backup", "diff", latin, "/etc/latin"))
    holds("the audit log has what was viewed", "guest.read", lab.gantry("audit", "ls", "--json"))

    lab.gantry("guest", "stop", "wiki", "--yes")
    lab.gantry("guest", "delete", "wiki", "--confirm", "wiki")
    same("a deleted guest's backups are searched", {"/etc/wiki/gone.conf": None}, find(lab, "wiki", "gone"))
    holds("but its files need a guest", "--into", put_back(lab, first, CONF).stderr)


def unusual_names(lab):
    root = container(lab, "names")
    long = "/etc/wiki/" + "漢" * 85
    backup = save(lab, "names", f"cd /etc/wiki; touch 'Folder 2 [old]' Ärger.txt {long}")

    same("brackets may be a name's", ["/etc/wiki/Folder 2 [old]"], list(find(lab, "names", "Folder 2 [old]")))
    same("case matters in no alphabet", ["/etc/wiki/Ärger.txt"], list(find(lab, "names", "ärger")))

    put_back(lab, backup, long)
    holds("a long name is kept with whole characters", "漢" * 66 + ".before-", lab.run("ls", f"{root}/etc/wiki"))


def many_matches(lab):
    root = container(lab, "many")
    lab.sh("cd $1 && for d in a b/c b/d; do mkdir -p $d && (cd $d && seq -f hit%g 4100 | xargs touch); done", root)
    save(lab, "many")
    lab.sh("rm $1/b/d/hit4000", root)
    found = find(lab, "many", "hit*")
    same("a search goes on where its slice has ended", (12300, {"/b/d/hit4000": "deleted"}),
         (len(found), {path: now for path, now in found.items() if now != "same"}))


def putting_back(lab):
    root = container(lab, "back")
    inside(lab, "back", f"echo good >{CONF}; chown 33:44 {CONF}; chmod 640 {CONF}; ln -s app.conf /etc/wiki/link; "
                        f"ln {CONF} /etc/wiki/twin; mkdir -m 750 /etc/wiki/sub; chown 5:6 /etc/wiki/sub; "
                        "echo deep >/etc/wiki/sub/file; echo odd >/etc/wiki/$(printf 'o\\033\\377')")
    lab.sh(ATTRIBUTES, root)
    backup, saved = save(lab, "back"), lab.sh(DESCRIBE, root, CONF[1:])
    inside(lab, "back", f"rm {CONF}; echo bad >{CONF}")

    plan = put_back(lab, backup, CONF, "--plan").stdout
    check("the plan names both steps", "eep the present" in plan and "owner 33:44" in plan, plan)
    same("and changes nothing", "bad", inside(lab, "back", f"cat {CONF}*"))
    lib.succeeds("a file is put back", put_back(lab, backup, CONF))
    same("with owner, mode, time, ACL and attributes", saved, lab.sh(DESCRIBE, root, CONF[1:]))
    same("beside what was there, and nothing else", "bad",
         inside(lab, "back", f"cat {CONF}.before-*~; ls -a /etc/wiki | grep gantry; true"))
    lab.gantry("undo", "--yes")
    same("an undo brings that back, and loses nothing", "bad\ngood", inside(lab, "back", f"cat {CONF} {CONF}.*~"))
    lab.gantry("redo", "--yes")
    same("and can be undone", "good", inside(lab, "back", f"cat {CONF}"))

    inside(lab, "back", "rm -r /etc/wiki")
    lib.succeeds("a file of a deleted directory", put_back(lab, backup, "/etc/wiki/sub/file"))
    same("gets its directories as they were", "750 5 6\ndeep",
         inside(lab, "back", "stat -c '%a %u %g' /etc/wiki/sub; cat /etc/wiki/sub/file"))
    for path in ("/etc/wiki/link", r"/etc/wiki/o\x1b\xff"):
        lib.succeeds(f"{path} is put back", put_back(lab, backup, path))
    same("the link as a link", "app.conf\nodd", inside(lab, "back", "readlink /etc/wiki/link; cat /etc/wiki/o*"))
    lab.gantry("undo", "--yes")
    same("an undo takes a deleted file away again", "", inside(lab, "back", "ls /etc/wiki | grep -v '~$' | grep ^o; :"))

    lab.gantry("guest", "stop", "back", "--yes")
    lib.succeeds("a directory goes into a stopped container", put_back(lab, backup, "/etc/wiki/"))
    same("with all that its files had", saved, lab.sh(DESCRIBE, root, CONF[1:]))
    same("and their hard links", "2", lab.sh("stat -c %h $1/etc/wiki/twin", root).strip())
    lab.sh("rm -r $1/etc/wiki.before-*", root)
    holds("an undo says that the kept one is gone", "no longer in the guest",
          lab.try_gantry("undo", "--entry", lab.rpc().call("guest.history", guest="back")["history"][0]["task"],
                         "--yes").stderr)


def a_busy_path(lab):
    root = container(lab, "busy")
    backup = save(lab, "busy", f"echo saved >{CONF}")
    service = lab.sh("setsid python3 -c \"$2\" $1/etc/wiki >/dev/null 2>&1 & echo $!", root, RECREATE).strip()
    ended = [put_back(lab, backup, "/etc/wiki").returncode for _ in range(3)]
    lab.run("kill", service)
    same("a directory that a service would create again is put back", ([0, 0, 0], "saved"),
         (ended, inside(lab, "busy", f"cat {CONF}")))


def confinement(lab):
    rpc, outside = lab.rpc(), "/srv/local/outside"
    container(lab, "jail")
    lab.sh(f"mkdir -m 777 {outside} && echo node >{outside}/secret")
    backup = save(lab, "jail", "mkdir /abs /rel /bound /mnt/tmp /srv/data -p; "
                               "for d in abs rel bound mnt/tmp srv/data; do echo guest >/$d/secret; done")
    inside(lab, "jail", f"rm -r /abs /rel /bound/*; mkdir -p {outside}; ln -s {outside} /abs; "
                        f"ln -s ../../../../../../../../..{outside} /rel")

    for link in ("/abs", "/rel"):
        lib.succeeds(f"a file goes through the link {link}", put_back(lab, backup, f"{link}/secret"))
        same("and is read through it", "guest\n", rpc.call("guest.read", guest="jail", path=f"{link}/secret")["text"])
    same("in the guest, not on the node", ["guest", "node"],
         [inside(lab, "jail", f"cat {outside}/secret"), lab.sh(f"cat {outside}/*").strip()])

    lab.gantry("guest", "stop", "jail", "--yes")
    done("it gets a directory of the node", rpc, "guest.device_add", guest="jail", source=outside, target="/bound")
    done("and a volume", rpc, "guest.disk_add", guest="jail", size=8 * MIB, format="tree", path="/srv/data")
    lab.gantry("guest", "start", "jail")
    until(lambda: inside(lab, "jail", "mount -t tmpfs none /mnt/tmp && echo up"), "it has a tmpfs")
    refused("the node's directory is not read", "state", "the node's", rpc, "guest.read", guest="jail",
            path="/bound/secret")
    for path, code, words in (("/bound/secret", "state", "the node's"), ("/srv", "state", "mount point /srv/data"),
                              ("/mnt", "state", "mount point /mnt/tmp"),
                              ("/mnt/tmp/secret", "state", "another file system"), ("/a/..", "params", "whole guest"),
                              ("etc", "params", "begins with /"), ("/nosuch", "not-found", "not in the backup")):
        refused(f"{path} is refused", code, words, rpc, "backup.restore_file", guest="jail", backup=backup, path=path)
    lib.succeeds("a file goes into a volume", put_back(lab, backup, "/srv/data/secret"))
    same("where the container sees it", "guest", inside(lab, "jail", "cat /srv/data/secret"))


def privileged(lab):
    lab.ct("mighty", "--wait")
    inside(lab, "mighty", "mkdir /kept; mknod /kept/null c 1 3; ln -s /srv/local /kept/out; echo 1 >/kept/f")
    file = "/var/lib/lxc/mighty/rootfs/kept/f"
    lab.sh(LABEL, file)
    backup = save(lab, "mighty")
    inside(lab, "mighty", "rm -r /kept")
    lib.succeeds("a privileged container gets a directory", put_back(lab, backup, "/kept"))
    same("with its device and its link", "character special file\nsymbolic link\nregular file",
         inside(lab, "mighty", "cd /kept; stat -c %F null out f"))
    same("and all attributes", "ab", lab.run("getfattr", "--only-values", "-m", "mark$", file))
    lab.gantry("guest", "stop", "mighty", "--yes")

    root = container(lab, "meek")
    ended = put_back(lab, backup, "/kept/f", "--into", "meek")
    check("an unprivileged one cannot, and says so", ended.returncode and "trusted.mark" in ended.stderr, ended)
    lab.sh("setfattr -n security.mark -v a $1/kept/f", root)
    holds("also of those that the node gave it", "belong to the node",
          put_back(lab, save(lab, "meek"), "/kept/f").stderr)


def rights(lab):
    ann, rpc = tenant_site.tenant(lab, "ann"), lab.rpc()
    container(lab, "own", pool="ann")
    container(lab, "other")
    own, other = (save(lab, name, f"echo {name} >{CONF}") for name in ("own", "other"))

    done("a tenant puts her file back", ann, "backup.restore_file", guest="own", backup=own, path=CONF)
    done("and undoes that", ann, "undo.run")
    same("she searches", 1, len(ann.call("backup.files", backup=own, pattern="app.conf")["files"]))
    for guest, backup in (("own", other), ("other", own)):
        check(f"but takes nothing from {backup} to {guest}",
              ann.refusal("backup.restore_file", guest=guest, backup=backup, path=CONF))
    for session in (ann, lab.rpc(user="operator")):
        for method, params in (("guest.files", {"guest": "other"}), ("guest.read", {"guest": "other"}),
                               ("backup.read", {"backup": other}), ("undo.file", {"guest": "other"})):
            refusal = session.refusal(method, path=CONF, **params)
            check(f"{method} is refused", refusal and refusal.code in ("not-allowed", "not-found"), refusal)
    same("the other guest is untouched", "other\n", rpc.call("guest.read", guest="other", path=CONF)["text"])


def other_storages(lab):
    rpc = lab.rpc()
    container(lab, "far", storage="fast")
    rpc.call("storage.add", storage="pbs", **Server(lab, lab("addr", "node1")).settings())
    rpc.call("backup.key_create", name="main")
    buckets.start_server(lab)
    with buckets.Bucket(lab, "bucket", "plain"):
        for storage in ("pbs", "bucket"):
            rpc.call("backup.encrypt", storage=storage, key="main")
            path = f"/etc/wiki/on-{storage}"
            backup = save(lab, "far", f"echo {storage} >{path}", storage)
            inside(lab, "far", f"rm {path}")
            same(f"{storage}: an encrypted backup is searched", {path: "deleted"}, find(lab, "far", f"on-{storage}"))
            lib.succeeds("and its file put back", put_back(lab, backup, path))
            same("whole", storage, inside(lab, "far", f"cat {path}"))
    buckets.kill_server(lab)
    rpc.call("storage.remove", storage="pbs", confirm="pbs")


def names_across_storages(lab):
    container(lab, "quick")
    first = save(lab, "quick")
    # Backups that take under a second get names that are ahead of the clock.
    ahead = first.rsplit("/", 1)[0] + time.strftime("/%FT%TZ", time.gmtime(time.time() + 200))
    lab.sh("cd /var/lib/libvirt/images/backup; mv $1 $2", first, ahead)

    here, there = save(lab, "quick"), save(lab, "quick", "echo late >/etc/wiki/late", "fast")
    check("a backup is dated after the last one, which is on another storage", ahead < here < there, (here, there))
    lib.succeeds("so its name finds it", put_back(lab, there, "/etc/wiki/late"))


def block_volume(lab):
    rpc = lab.rpc()
    container(lab, "block")
    lab.gantry("guest", "stop", "block", "--yes")
    done("a volume is ext4 in an image", rpc, "guest.disk_add", guest="block", size=32 * MIB, format="raw", path="/db")
    lab.gantry("guest", "start", "block")
    until(lambda: inside(lab, "block", "echo up"), "it runs")
    backup = save(lab, "block", "echo rows >/db/one; echo more >/db/two")
    inside(lab, "block", "rm /db/one /db/two")

    lib.succeeds("a file goes into it while it runs", put_back(lab, backup, "/db/one"))
    lab.gantry("guest", "stop", "block", "--yes")
    lib.succeeds("and while it is off", put_back(lab, backup, "/db/two"))
    same("both are found there", {"/db/one": "same", "/db/two": "same"}, find(lab, "block", "/db/???"))
    same("and it is not left mounted", "", lab.sh("grep /run/gantry-volumes/ /proc/mounts; true"))


def application(lab):
    applications.serve(lab, ["node1"])
    applications.build_small_images(lab)
    done("an application runs", lab.rpc(), "guest.create", type="ct", name="app", storage="local", bridge="none",
         template=applications.image(lab, "app:1"), start=True)
    backup = lab.gantry("backup", "run", "app", "--storage", "local").strip()
    applications.inside(lab, "app", "rm -r /data/inner")
    same("its deleted data is found", {"/data/inner/seed": "deleted"}, find(lab, "app", "seed"))
    lib.succeeds("and put back, though it has no tar", put_back(lab, backup, "/data/inner"))
    same("for its user", "33 44", applications.inside(lab, "app", "/bin/busybox stat -c '%u %g' /data/inner/seed"))


def kills(lab):
    root = container(lab, "killed")
    backup = save(lab, "killed", "cd /etc/wiki; head -c 20000000 /dev/urandom >large; echo saved >mark")

    def ready():
        lab.sh("cd $1/etc; rm -rf wiki.before-*; echo present >wiki/mark", root)
        return {"guest": "killed", "backup": backup, "path": "/etc/wiki"}

    def wrong():
        found = lab.sh("cd $1/etc; cat wiki/mark wiki.before-*/mark 2>/dev/null; ls -A | grep gantry-; :", root).split()
        return [] if found in (["present"], ["saved", "present"]) else found
    kill_rounds("a directory", lab.rpc(), "backup.restore_file", 4, lib.chance(), ready, wrong)


def with_busybox_tar(lab):
    lab.sh("cd $1/data; truncate -s 9M holes; echo end >>holes; echo 1 >owned; chown 3000000:4000000 owned; "
           "chmod 4755 owned; tar --xattrs -cf pax owned", DONOR)
    backup = lab.gantry("backup", "run", "donor").strip()
    for path in ("/data/holes", "/data/owned"):
        lib.succeeds(f"{path} goes through busybox's tar", put_back(lab, backup, path, "--into", "taker"))
    same("a sparse file is whole, and a large owner stays",
         [lab.sh("md5sum <$1/data/holes", DONOR).strip(), "4755 3000000 4000000"],
         [inside(lab, "taker", script) for script in ("md5sum </data/holes", "stat -c '%a %u %g' /data/owned")])
    holds("one that only a pax record has, as from libguestfs, is refused", "install GNU tar",
          put_back(lab, backup, "/data/pax", "--into", "taker").stderr)


def with_gnu_programs(lab, givers):
    libraries = lab.sh("ldd /usr/bin/tar /usr/bin/mv | grep -oE '/[^ ]*lib(acl|attr|selinux|pcre|c\\.so)[^ ]*' | "
                       "sort -u").split()
    for path, source in {**dict(zip(libraries, libraries)), **GNU}.items():
        lab.sh("mkdir -p $(dirname $2) && cp -L --remove-destination $1 $2", source, DONOR + path)
    lab.sh("cd $1/data; mkdir -p shared/new 'a 1/m'; echo 1 | tee shared/new/f >'a 1/m/f'; "
           "touch -d 2100-01-01 shared/new/f; setfattr -n user.origin -v kept 'a 1/m/f'", DONOR)
    backup = lab.gantry("backup", "run", "donor").strip()

    def give(path, source=backup):
        return put_back(lab, source, path, "--into", "taker")

    same("the shell, mv and their libraries are put back", [],
         [(path, ended.stderr) for path in [*libraries, *GNU, "/bin/mv"] if (ended := give(path)).returncode])
    lib.succeeds("and that is undone", lab.try_gantry("undo", "--yes"))
    for path in ("/bin", "/lib"):
        holds(f"but not all of {path}", "holds the VM's shell", give(path).stderr)

    lib.succeeds("a large owner goes through GNU tar", give("/data/owned"))
    same("and stays", "4755 3000000 4000000", inside(lab, "taker", "stat -c '%a %u %g' /data/owned"))

    inside(lab, "taker", "mkdir -m 2755 /data/shared")
    lib.succeeds("a time in the future is no shortfall", give("/data/shared/new/f"))
    same("a new directory inherits no setgid bit", "755", inside(lab, "taker", "stat -c %a /data/shared/new"))
    ended = give("/data/a 1/m/f")
    check("an attribute that tar cannot set is one", ended.returncode and "user.origin" in ended.stderr, ended)

    inside(lab, "taker", 'echo old >/data/d/f; rm /bin/mv; printf "%s\\n" "$1" >/bin/mv; chmod +x /bin/mv',
           RECREATING_MV)
    holds("a directory that is created again meanwhile", "/data/d was not put back", give("/data/d", givers).stderr)
    same("is kept", "old", inside(lab, "taker", "cat /data/d.before-*/f | grep old"))


def into_a_vm(lab):
    """From a container's backup, which needs no libguestfs."""
    rpc = lab.rpc()
    container(lab, "giver")
    inside(lab, "giver", "mkdir -p /data/d; cd /data/d; echo good >f; chown 33:44 f; chmod 640 f; ln -s f l")
    backup = save(lab, "giver", "mkdir '/data/a 1'")

    lab.ct("donor", "--wait")
    lab.gantry("guest", "stop", "donor", "--yes")
    lab.run("mkdir", "-p", f"{DONOR}/data")
    lab.vm("taker", "--wait")
    until(lambda: inside(lab, "taker", "mkdir -p /data/d /data/m; echo bad >/data/d/f && echo up"), "its agent answers")
    ended = put_back(lab, backup, "/data/d/f", "--into", "taker")
    holds("busybox's tar gets a warning", "no GNU tar", ended.stderr)
    same("the file is in the VM, beside the old one", "640 33 44\ngood\nbad",
         inside(lab, "taker", "cd /data/d; stat -c '%a %u %g' f; cat f f.before-*; ls -A | grep gantry; :"))
    lab.gantry("undo", "--yes")
    same("an undo brings that back", "bad\n", rpc.call("guest.read", guest="taker", path="/data/d/f")["text"])

    lib.succeeds("a directory is put back", put_back(lab, backup, "/data/d", "--into", "taker"))
    same("the VM is listed", {"f": "file", "l": "link"},
         {row["name"]: row["type"] for row in rpc.call("guest.files", guest="taker", path="/data/d")["files"]})
    same("and searched", ["/data/d/l"], list(find(lab, "taker", "/data/d/l*")))
    holds("a mount point is refused", "mount point", put_back(lab, backup, "/data", "--into", "taker").stderr)
    inside(lab, "taker", "mkdir -p '/data/a 1/m' && mount -t ramfs none '/data/a 1/m'")
    holds("also below a name with a space", "mount point", put_back(lab, backup, "/data/a 1", "--into", "taker").stderr)
    with_busybox_tar(lab)
    with_gnu_programs(lab, backup)
    lab.gantry("guest", "stop", "taker", "--yes")
    holds("and so is a stopped VM", "start it", put_back(lab, backup, "/data/d", "--into", "taker").stderr)


def the_tab(lab):
    container(lab, "desk")
    save(lab, "desk", f"echo db=postgres >{CONF}; echo precious >/etc/wiki/lost.txt")
    save(lab, "desk", "rm /etc/wiki/lost.txt")
    inside(lab, "desk", f"printf 'oops\\033]0;title\\007\\n' >{CONF}")

    with Terminal("node1", new_user=True) as console:
        with proves("a deleted file is back within ten keys from Home, besides the names"):
            console.shows("1/1 node")
            console.go(":", "Command")
            console.go("desk", r": desk .*\n.*desk")
            console.go("Enter", r"\[Now\]")
            console.go("J", r"\[Files\]", "etc/")
            console.go("/", "Find a name")
            console.go(["lost", "Enter"], r"/etc/wiki/lost.txt +deleted")
            console.go("p", "Put /etc/wiki/lost.txt back into desk", "kept beside it")
            console.go("Enter", "with mode 0644 and owner 0:0")
            console.go("Enter", "kept beside it")
            console.go("y", r"/etc/wiki/lost.txt +same")
            same("the guest has it", "precious", inside(lab, "desk", "cat /etc/wiki/lost.txt"))

        with proves("versions are compared, and a guest's escapes are harmless"):
            console.go(["/", "app.conf", "Enter"], f"{CONF} +changed")
            console.go("Enter", "now +15 B", "12 B +2 backups", r"\d:\d\d:\d\d to now", "-db=postgres",
                       r"\+oops\\x1b\]0;title\\x07")
            console.go("d", "Text as of", "│ db=postgres")
            console.go("Escape", "Find app.conf")

        with proves("a version is saved on the workstation"):
            saved = f"{lib.LAB_DIRECTORY}/ws/home/app.conf"
            console.go("s", "Save as")
            console.go(["C-u", saved, "F10"], "saved as")
            with open(saved, encoding="utf-8") as file:
                same("as the backup has it", "db=postgres\n", file.read())

        with proves("Esc stops a search, and the next one leaves it"):
            # The console drops Ctrl-Space, which ends the wait for a sequence that begins with Esc.
            screen = console.go(["/", "lost", "Enter", "Escape", "C-Space"], "Find lost +stopped while")
            check("without a claim that nothing matches", "No file matches" not in screen, screen)
            save(lab, "desk")
            console.shows("Find lost +stopped while", "/etc/wiki/lost.txt")
            console.go("Escape", "Find app.conf")


lib.run_cases([through_time, unusual_names, many_matches, putting_back, a_busy_path, confinement, privileged, rights,
               other_storages, names_across_storages, block_volume, application, kills, into_a_vm, the_tab],
              prepare=tenant_site.prepare)
