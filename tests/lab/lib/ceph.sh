# shellcheck shell=bash disable=SC2154 # variables of common.sh
# ceph.sh - a small Ceph for the lab: real daemons, its disk in memory.

# node_ceph NODE: it runs there; all nodes are its clients
node_ceph() {
    local other client=/etc/ceph/ceph.client.admin.keyring
    node_number "${1:?ceph needs a node}"
    for other in ceph-mon ceph-mgr ceph-osd rbd; do
        command -v $other >/dev/null || die "$other is missing: install the packages 'full' of packages.txt"
    done
    in_member "node$node" /opt/gantry/src/tests/lab/lib/ceph-start "$(lab_net 0).$node" || die "node$node: Ceph does not start, see /var/log/ceph there"
    for other in "$DIR"/node[1-5]; do
        [ "$other" != "$DIR/node$node" ] || continue
        in_member "node$node" tar -cf - /etc/ceph/ceph.conf $client 2>/dev/null |
            in_member "${other##*/}" tar -xf - -C /
    done
    say "node$node: Ceph"
}
