# shellcheck shell=sh
# machine.sh - what `gantry install` runs on a machine, as root.
#
# Standard input has the name of a function, then that function's arguments, one a line. They
# are only ever read into variables. What it finds goes to standard output as lines of
# "@KEY VALUE" (facts.h); why it fails goes to standard error.
export LC_ALL=C DEBIAN_FRONTEND=noninteractive
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
umask 022
cd / || exit
session=$1 # SSH_CONNECTION, which sudo does not pass on
# Is there from the first byte of the packages until apt has succeeded. It has the file `begun`
# once dpkg may have been at work, with the names of the other packages that apt has set out to install.
place=/var/cache/gantry-install
lock=/run/gantry-install.lock
log=/var/log/gantry-install.log
# A dead mirror costs seconds, not minutes. A changed configuration file is kept.
apt_options='-q -y -o Acquire::http::Timeout=20 -o Acquire::https::Timeout=20 -o Acquire::Retries=1
    -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold -o Dpkg::Use-Pty=0'

say() { printf '@%s %s\n' "$1" "$2"; }
say_each() { sed -n "/./s/^/@$1 /p"; }
fail() { printf '%s\n' "$1" >&2; exit 1; }
has() { command -v "$1" >/dev/null; }
# shellcheck disable=SC2086 # several words
apt_get() { apt-get $apt_options "$@" </dev/null 2>&1; }
version_of() { dpkg-query -Wf '${db:Status-Status} ${Version}\n' "$1" 2>/dev/null | sed -n 's/^installed //p'; }
# Of apt's output, the first lines that say what is wrong, as one.
complaint() {
    grep -E '^(E: |dpkg: error|dpkg-deb: error| [^ ]+ : [A-Z]| +(Pre)?Depends: )' |
        sed 's/^E: //; s/^ *//; s/  */ /g; s/[.:]$//' | head -n "$1" | paste -sd ';' | sed 's/;/; /g'
}

# ---- probe: changes nothing ----

probe_system() {
    say time "$(date +%s)"
    # shellcheck disable=SC1091
    (. /etc/os-release && say system "$PRETTY_NAME" && say os "$ID" && say release "$VERSION_ID" &&
        say codename "$VERSION_CODENAME")
    say architecture "$(dpkg --print-architecture)"
    name=$(sed -n "s/^node: *[\"']*\([^\"' #]*\).*/\1/p" /etc/gantry/gantryd.yaml)
    say name "${name:-$(uname -n | cut -d. -f1)}"
    timeout 20 getent hosts "$(uname -n)" >/dev/null || say unresolved "$(uname -n)"
    say_each machine_id </etc/machine-id
    cat /etc/ssh/ssh_host_*_key.pub | cut -d' ' -f2 | say_each host_key
    [ ! -d /run/systemd/system ] || say systemd yes
    [ ! -c /dev/kvm ] || say kvm yes
    say memory "$(awk '/^MemTotal:/ {print int($2 / 1024)}' /proc/meminfo)"
    for directory in usr var; do
        say "free_$directory" "$(df -Pm "/$directory" | awk 'NR == 2 {print $4}')"
    done
    for package in pve-manager qemu-server pve-container; do
        [ -z "$(version_of $package)" ] || say proxmox $package
    done
}

# The same signs as in backend/net/manager.c, which is not on the machine yet.
manager_of() {
    index=$(cat "/sys/class/net/$1/ifindex")
    networkd=/run/systemd/netif/links/$index
    if grep -qs '^NETWORK_FILE=.*netplan' "$networkd"; then
        echo netplan
    elif cat /etc/netplan/*.yaml | sed 's/#.*//' | grep -qwF -- "$1"; then
        echo netplan without systemd-networkd
    elif grep -qs '^NETWORK_FILE=' "$networkd" && ! grep -qs '^ADMIN_STATE=unmanaged' "$networkd" &&
        systemctl -q is-active systemd-networkd; then
        echo systemd-networkd
    elif grep -qs '^managed=true' "/run/NetworkManager/devices/$index" &&
        grep -qs '^connection-uuid=' "/run/NetworkManager/devices/$index" &&
        ! grep -qs '^external=true' "/run/NetworkManager/system-connections/$1.nmconnection" &&
        systemctl -q is-active NetworkManager; then
        echo NetworkManager
    elif has ifquery && timeout 120 ifquery "$1" >/dev/null; then
        echo ifupdown
    fi
}

probe_network() { # NIC, or nothing for the one with the default route, or else with this session
    addresses=$(ip -o address show up scope global | awk '{print $2, $4, / dynamic / ? "dynamic" : "static"}')
    printf '%s\n' "$addresses" | say_each address
    for bridge in /sys/class/net/*/bridge; do
        [ ! -d "$bridge" ] || say bridge "$(basename "${bridge%/*}")"
    done
    main=$({ ip -4 route show default; ip -6 route show default; } | sed -n 's/.* dev \([^ ]*\).*/\1/p' | head -n 1)
    own=$(echo "$session" | cut -d' ' -f3)
    [ -n "$main" ] || main=$(printf '%s\n' "$addresses" | awk -v own="$own/" 'index($2, own) == 1 {print $1; exit}')
    say_each main <<END
$main
END
    nic=${1:-$main}
    [ -n "$nic" ] && [ -d "/sys/class/net/$nic" ] || return 0
    say nic "$nic"
    if [ -d "/sys/class/net/$nic/bridge" ] || [ -d "/sys/class/net/$nic/brport" ]; then
        say bridged yes
    elif [ -d "/sys/class/net/$nic/phy80211" ] || [ "$(cat "/sys/class/net/$nic/type")" != 1 ]; then
        say not_ethernet yes
    else
        manager_of "$nic" | say_each manager
    fi
}

probe_cluster() {
    conf=/etc/corosync/corosync.conf
    value() { sed -n "s/^[[:space:]]*$1:[[:space:]]*\([^[:space:]#]*\).*/\1/p" $conf; }
    # Debian's package brings a file for one node on the loopback address: that is no cluster.
    value 'ring[0-7]_addr' | grep -qvx 127.0.0.1 || return 0
    say cluster "$(value cluster_name)"
    say cluster_key "$(sha256sum </etc/corosync/authkey | cut -c1-16)"
    value name | say_each member
    value 'ring[0-7]_addr' | say_each ring
    ! grep -q '^[[:space:]]*device[[:space:]]*{' $conf || say device yes
    quorum=$(timeout 60 corosync-quorumtool -s)
    ! printf '%s\n' "$quorum" | grep -q '^Quorate: *Yes' || say quorate yes
    printf '%s\n' "$quorum" | sed 's/ (local)$//' | awk '/^ +[0-9]+ +[0-9]+ / {print $NF}' | say_each seen
}

probe_gantry() { # ADMIN
    ask() { timeout 120 gantry -H local -o json "$@" </dev/null; }
    version_of gantry-agent | say_each installed
    [ -n "$(version_of gantry-agent)" ] || [ -e $place ] || command -v gantryd | say_each unpackaged
    ! has gantry || ask whoami >/dev/null || say silent yes
    ask cluster nodes |
        awk -F'"' '$2 == "name" {name = $4} $2 == "agent" {agent = $4} /}/ && agent {print name, agent; agent = ""}' |
        say_each runs
    ! ask storage ls | grep -q '"id":' || say storage yes
    ! ask api network.list | grep -q '"in_force":' || say trial yes
    [ -n "$1" ] && [ "$1" != root ] || return 0
    say admin "$1"
    groups=$(id -nG -- "$1") || return 0
    say account yes
    ! echo "$groups" | tr ' ' '\n' | grep -qx gantry || say in_group yes
    ! runuser -u "$1" -- timeout 120 gantry -H local -o json whoami </dev/null | grep -q '"role": "admin"' || say role yes
}

# Releases before 0.6.0 read this file. Only the options' names are shown, since values may be secret.
# The package's preinst refuses the upgrade for those that are decisive.
probe_curlrc() {
    installed=$(version_of gantry-agent)
    [ -n "$installed" ] && dpkg --compare-versions "$installed" lt 0.6.0~ || return 0
    options=$(sed -En -e 's/^[[:space:]]*(--)?([[:alpha:]][[:alnum:].-]*).*/\2/p;t' \
        -e 's/^[[:space:]]*(-[46LSfgknpsv]*[[:alpha:]]?).*/\1/p' /root/.curlrc | sort -u)
    decisive='(proxy-)?(cacert|capath)|crlfile|pinnedpubkey|interface|resolve|connect-to'
    [ -e /run/gantry-proxy ] || decisive="$decisive|proxy|noproxy|socks.*|-.*x"
    printf '%s\n' "$options" | say_each curlrc
    printf '%s\n' "$options" | grep -xE "$decisive" | say_each curlrc_decisive
}

probe() {
    read -r admin && read -r wanted_nic || exit
    {
        probe_system
        probe_network "$wanted_nic"
        probe_cluster
        probe_curlrc
        probe_gantry "${admin:-${SUDO_USER:-}}"
    } 2>/dev/null
    say probed yes
}

# ---- resolve: what apt would do; changes only apt's lists ----

# Recommends are what guests need; an upgrade does not bring back those that somebody has removed.
recommends() { [ -n "$(version_of gantry-agent)" ] || echo --install-recommends; }

# What those recommend in turn and a server does not need: a desktop's libraries, and image builders.
# Prints them as apt's "NAME-", except for any that the machine already has.
unwanted() {
    for package in $(apt-cache pkgnames | grep -xE \
        'qemu-system-(gui|modules-opengl|modules-spice)|xfonts-unifont|distrobuilder|lxc-templates'); do
        dpkg-query -Wf '${db:Status-Status}\n' "$package" 2>/dev/null | grep -qvxE 'not-installed|config-files' ||
            echo "$package-"
    done
}

# After a break, apt would neither fetch what an unpacked package needs, nor what it recommends.
pending() { [ ! -s $place/begun ] || apt-cache pkgnames | grep -xFf $place/begun; }

# apt's check passes them, and would then fail on them at the end of our installation.
unfinished() {
    dpkg-query -Wf '${Package} is ${db:Status-Status}\n' | grep -E ' (unpacked|half-.*)$' |
        grep -vE '^gantry(-agent)? ' | head -n 1
}

simulate() {
    # shellcheck disable=SC2046
    if ! output=$(apt_get -s "$@" install $(recommends) $(unwanted) $(pending) "gantry=$version" "gantry-agent=$version"); then
        say unresolvable "$(printf '%s\n' "$output" | complaint 3)"
        return
    fi
    printf '%s\n' "$output" | awk '$1 == "Remv" {print $2}' | say_each removes
    say others "$(printf '%s\n' "$output" | grep '^Inst ' | grep -cvE '^Inst gantry(-agent)? ')"
    [ -z "$(recommends)" ] || for package in corosync libvirt-daemon-system lxc qemu-utils; do
        [ -n "$(version_of $package)" ] || printf '%s\n' "$output" | grep -qE "^(Inst|Conf) $package " || say lacks $package
    done
}

is_current() {
    installed=$(version_of gantry-agent)
    [ -n "$installed" ] && [ ! -e $place/begun ] || return 1
    if dpkg --compare-versions "$installed" gt "${version:-$installed}"; then
        say keeps "$installed"
    else
        [ -z "$version" ] || { [ "$installed" = "$version" ] && [ "$(version_of gantry)" = "$version" ]; }
    fi
}

# The version of the packages that would be carried over, and then their control files; or an empty line.
resolve() {
    read -r version || exit
    if [ -e $lock ] && ! flock -n $lock true; then
        say under_way yes
        return
    fi
    [ ! -e $place/begun ] || say interrupted yes
    [ -z "$version" ] || ! is_current || { say current yes; return; }
    if [ -n "$version" ]; then
        work=$(mktemp -d) || exit
        trap 'rm -rf "$work"' EXIT
        cat >"$work/Packages"
        set -- --with-source "$work/Packages"
    fi
    if ! output=$(apt_get check); then
        case $output in
        *'Could not get lock'*) say locked "$(printf '%s\n' "$output" | complaint 1)" ;;
        *) [ -e $place/begun ] || say broken "$(printf '%s\n' "$output" | complaint 2)" ;;
        esac
    elif [ ! -e $place/begun ]; then
        unfinished | say_each broken
    fi
    if ! output=$(apt_get --error-on=any update); then
        case $output in
        *'Could not get lock'*) say locked "$(printf '%s\n' "$output" | complaint 1)" ;;
        *) say mirror "$(printf '%s\n' "$output" | complaint 1)" ;;
        esac
    fi
    if [ -z "$version" ]; then
        version=$(apt-cache policy gantry-agent | sed -n 's/^ *Candidate: \([0-9].*\)/\1/p')
        ! is_current || { say current yes; return; }
        [ -n "$version" ] || return 0
    fi
    say version "$version"
    simulate "$@"
}

# ---- install ----

# Prints the log until nobody has the lock.
follow() {
    flock $lock true 9>&- &
    tail -n +1 -s 0.2 --pid=$! -f $log 9>&-
}

# In a session of its own, and under systemd in a scope of its own, so that dpkg comes to its end
# whatever becomes of SSH. The job has the lock; apt and the services that it starts do not.
# Progress needs a descriptor of its own: apt closes it for dpkg, and a maintainer script that
# cannot write to its standard output fails.
# A resumed run names the pending packages, which marks them as manual; the file `new` lists those to mark back.
detach() {
    # An earlier error message may point to the last log.
    [ ! -s $log ] || cat $log >>$log.old
    scope='systemd-run --quiet --collect --scope'
    [ -d /run/systemd/system ] && $scope true 2>/dev/null || scope=
    # shellcheck disable=SC2016,SC2086
    NEEDRESTART_SUSPEND=1 setsid -f $scope sh -c 'place=$1; shift
        if [ -e "$place/begun" ]; then dpkg --force-confdef --force-confold --configure -a 9>&-; fi
        "$@" --download-only 9>&- || exit
        "$@" -s 9>&- | grep -vE "^Inst gantry(-agent)? " >"$place/plan"
        sed -En "s/^Inst ([^ ]+) \(.*/\1/p" "$place/plan" >>"$place/new" &&
            sed -En "s/^Inst ([^ ]+) .*/\1/p" "$place/plan" >"$place/list" &&
            xargs -r apt-mark showauto <"$place/list" >>"$place/new" 9>&- &&
            sync "$place/new" "$place/list" && mv "$place/list" "$place/begun" && sync "$place" && "$@" 9>&- &&
            xargs -r apt-mark -qq auto <"$place/new" 9>&- && rm -r "$place"' sh $place \
        apt-get $apt_options -o APT::Status-Fd=3 -o DPkg::Lock::Timeout=120 --no-remove install "$@" \
        </dev/null >$log 2>&1 3>&1
}

receive() {
    read -r size && read -r sum || exit
    head -c "$size" >"$place/$1.part" && [ "$(sha256sum <"$place/$1.part")" = "$sum  -" ] && mv "$place/$1.part" "$place/$1.deb"
}

# Before dpkg has begun, there is nothing to go on with.
give_up() {
    [ -e $place/begun ] || rm -rf $place
    fail "$1"
}

# The version (none: any), "carried" or "repository", and for the first each package's size, checksum and bytes.
install() {
    read -r version && read -r source || exit
    exec 9>>$lock
    flock -n 9 || { follow && flock 9; } || exit
    mkdir -p $place || exit
    set -- "gantry${version:+=$version}" "gantry-agent${version:+=$version}"
    if [ "$source" = carried ]; then
        receive gantry && receive gantry-agent || give_up "the packages did not arrive whole in $place: is that disk full?"
        set -- $place/gantry.deb $place/gantry-agent.deb
    fi
    # shellcheck disable=SC2046
    detach $(recommends) $(unwanted) $(pending) "$@"
    exec 9>&-
    follow
    [ ! -e $place ] || give_up "apt failed: $(complaint 3 <$log); see $log"
    installed=$(version_of gantry-agent)
    [ "$installed" = "${version:-$installed}" ] && [ -n "$installed" ] ||
        fail "apt has ended, but gantry-agent $version is not installed: see $log"
    # Debian's package enables lxcfs, but does not start it before the next boot.
    [ ! -d /run/systemd/system ] || ! systemctl -q is-enabled lxcfs 2>/dev/null || systemctl --no-block start lxcfs
}

# ---- account ----

# A new account gets the SSH keys of the one that has logged in.
account() {
    read -r admin || exit
    if ! id -- "$admin" >/dev/null 2>&1; then
        keys=$(getent passwd "${SUDO_USER:-root}" | cut -d: -f6)/.ssh/authorized_keys
        if getent group "$admin" >/dev/null; then group=--gid=$admin; else group=--user-group; fi
        useradd --create-home "$group" --shell /bin/bash --password '*' -- "$admin" || exit
        if [ -s "$keys" ]; then
            # shellcheck disable=SC2016
            runuser -u "$admin" -- sh -ec 'umask 077; cd; mkdir -p .ssh; cat >>.ssh/authorized_keys' <"$keys" || exit
        else
            say keyless yes
        fi
    fi
    usermod --append --groups gantry -- "$admin"
}

echo # ends a line that the login shell's profile has left open
read -r function
set --
case $function in
probe | resolve | install | account) $function ;;
*) exit 2 ;;
esac
