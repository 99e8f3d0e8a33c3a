"""patching.py - a real Debian 13 with a repository of its own, whose small packages give each case of an update."""
import lib
from debian_guest import Debian
from lib import same

# publish ARCHIVE NAME VERSION [POSTINST]: the package has /etc/NAME.conf, and what is in /srv/extra.
PUBLISH = r"""#!/bin/sh -e
repo=/srv/repo/$1 root=$(mktemp -d)
mkdir -p $repo $root/DEBIAN $root/etc /srv/extra
cp -a /srv/extra/. $root; rm -r /srv/extra; chmod 755 $root
printf '%s\n' "Package: $2" "Version: $3" 'Architecture: all' 'Maintainer: lab <lab@example.org>' \
    "Installed-Size: ${SIZE:-1}" "Conflicts: ${CONFLICTS:-nothing}" 'Description: a test' >$root/DEBIAN/control
echo "version $3" >$root/etc/$2.conf
echo /etc/$2.conf >$root/DEBIAN/conffiles
printf '#!/bin/sh\n%s\n' "$4" >$root/DEBIAN/postinst; chmod 755 $root/DEBIAN/postinst
dpkg-deb -Znone -b $root $repo/$2.deb >/dev/null; rm -r $root
index $1
"""
# apt takes a file with an unchanged time for unchanged.
INDEX = r"""#!/bin/sh -e
cd /srv/repo/$1
for deb in *.deb; do
    dpkg-deb -f $deb
    printf '%s\n' "Filename: ./$deb" "Size: $(stat -c %s $deb)" "SHA256: $(sha256sum <$deb | cut -c-64)" ''
done >Packages
printf '%s\n' "Label: $1" "Suite: $1" "Date: $(date -Ru)" SHA256: \
    " $(sha256sum <Packages | cut -c-64) $(stat -c %s Packages) Packages" >Release
echo >>../count; touch -d @$((1700000000 + $(wc -l <../count))) Packages Release
echo "deb [trusted=yes] file:$PWD ./" >/etc/apt/sources.list.d/$1.list
"""
UNIT = "[Service]\nExecStart=/bin/sh /usr/lib/shop\n[Install]\nWantedBy=multi-user.target\n"
SERVE = "systemctl daemon-reload; systemctl enable shop; systemctl restart shop; exit 0"


class Patient(Debian):
    """It has the packages tool and shop, whose service runs."""

    def prepare(self):
        self.version = 0
        self.sh('rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*; cd /usr/local/bin; '
                'printf %s "$1" >publish; printf %s "$2" >index; chmod 755 publish index', PUBLISH, INDEX)
        self.publish("tool")
        self.publish_shop()
        self.sh("apt-get -q update; apt-get -qy install tool shop")
        return self

    def publish(self, package, postinst="", archive="lab", size=1):
        """Returns the new version."""
        self.version += 1
        self.sh('SIZE=$1; shift; export SIZE; publish "$@"', size, archive, package, self.version, postinst)
        return str(self.version)

    def publish_shop(self, program="exec sleep infinity"):
        self.sh('mkdir -p /srv/extra/usr/lib/systemd/system; cd /srv/extra/usr/lib; '
                'printf %s "$1" >systemd/system/shop.service; echo "$2" >shop', UNIT, program)
        return self.publish("shop", SERVE)

    def installed(self, package):
        return self.sh("dpkg-query -W -f '${Version}' $1", package)

    def update(self, *words):
        return self.lab.try_gantry("guest", "update", self.name, "--trial", 1, *words)

    def row(self, *words):
        return self.lab.gantry_json("guest", "updates", self.name, *words)[0]

    def snapshots(self):
        return [snapshot["name"] for snapshot in self.lab.gantry_json("guest", "snapshots", self.name)]

    def is_sound(self):
        same(f"dpkg is sound in {self.name}", "", self.sh("dpkg --audit; ls /var/lib/dpkg/updates; apt-get -qq check"))

    def await_systemd(self):
        lib.until(lambda: self.try_sh("systemctl is-system-running --wait").stdout.strip() in ("running", "degraded"),
                  f"{self.name} boots")
