#!/bin/bash
# real_backup_server.sh PROGRAMS DIRECTORY ADDRESS - starts a real Proxmox Backup Server 4.2 with the datastore, users,
# certificate and request log that backup_server.py describes, and prints the certificate's fingerprint. PROGRAMS has
# proxmox-backup-api, -proxy, -manager and -client. Run it again to start a daemon that has ended.
#
# It runs only in a lab's node, because the server listens on every address and writes to /etc and /var.
set -euo pipefail
programs=$1 top=$2 address=$3
config=/etc/proxmox-backup
[ -d /opt/gantry/src ] || {
    echo "$0: run this in a lab's node" >&2
    exit 1
}

start() { # DAEMON USER PORT
    ! ss -Hltn "sport = $3" | grep -q . || return 0
    setsid setpriv --reuid "$2" --regid backup --init-groups "proxmox-backup-$1" </dev/null &>>"/var/log/pbs-$1.log" &
    until ss -Hltn "sport = $3" | grep -q .; do
        kill -0 $! || { cat "/var/log/pbs-$1.log" >&2 && exit 1; }
        sleep 0.1
    done
}

manager() { proxmox-backup-manager "$@" >>/var/log/pbs-manager.log; }

install_files() {
    ln -s "$programs"/proxmox-backup-* /usr/local/bin/
    install -d -o backup -g backup -m 700 $config
    install -d -o backup -g backup "$top" /var/log/proxmox-backup /var/cache/proxmox-backup
    # The proxy does not start without the templates of its web pages.
    install -D /dev/null /usr/share/javascript/proxmox-backup/index.hbs
    install -D /dev/null /usr/share/pve-xtermjs/index.html.hbs
    local certificate=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2)
    "${certificate[@]}" -subj /CN=authority -keyout "$top/authority.key" -out "$top/authority.pem" 2>/dev/null
    "${certificate[@]}" -subj /CN=pbs -addext "subjectAltName=IP:$address" -CA "$top/authority.pem" \
        -CAkey "$top/authority.key" -keyout $config/proxy.key -out $config/proxy.pem 2>/dev/null
    chown backup: $config/proxy.*
}

grant() { manager acl update /datastore "$2" --auth-id "$1"; }

# The server generates each token's secret, so the hashes are replaced afterwards.
configure() {
    manager datastore create store "$top/store"
    manager user create node@pbs --password 'pass word'
    for token in all append audit read; do manager user generate-token node@pbs $token; done
    grant node@pbs DatastoreAdmin
    grant 'node@pbs!all' DatastoreAdmin
    grant 'node@pbs!append' DatastoreBackup
    grant 'node@pbs!audit' DatastorePowerUser
    grant 'node@pbs!audit' DatastoreAudit
    grant 'node@pbs!read' DatastoreReader
    printf '{"node@pbs!all": "%s", "node@pbs!append": "%s", "node@pbs!audit": "%s", "node@pbs!read": "%s"}' \
        "$(openssl passwd -5 s3cret/all)" "$(openssl passwd -5 s3cret-append)" "$(openssl passwd -5 s3cret-audit)" \
        "$(openssl passwd -5 s3cret-read)" >$config/token.shadow
    ln -s /var/log/proxmox-backup/api/access.log "$top/requests"
    : >"$top/requests"
}

[ -d $config ] || install_files
start api root 82
start proxy backup 8007
[ -d "$top/store" ] || configure
openssl x509 -in $config/proxy.pem -noout -fingerprint -sha256 | cut -d= -f2 | tr A-F a-f
