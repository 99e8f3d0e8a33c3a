#!/bin/bash
# template.sh - a container template of Debian 13 with systemd, ifupdown and an SSH server; prints its path. It is
# made once, and kept beside vmlab's machines. Needs mmdebstrap.
set -euo pipefail
place=${VMLAB:-/var/tmp/gantry-vmlab}
echo "$place/template.tar.zst"
[ ! -e "$place/template.tar.zst" ] || exit 0

mkdir -p "$place"
mirror=$(sed -n 's/^URIs: *//p' /etc/apt/sources.list.d/debian.sources 2>/dev/null | head -n 1)
mmdebstrap --variant=minbase --include=systemd-sysv,dbus,ifupdown,dhcpcd-base,openssh-server \
    --dpkgopt=force-unsafe-io --dpkgopt='path-exclude=/usr/share/'{doc,man,locale,info}'/*' \
    trixie "$place/template.new.tar.zst" "$mirror" >&2
mv "$place/template.new.tar.zst" "$place/template.tar.zst"
