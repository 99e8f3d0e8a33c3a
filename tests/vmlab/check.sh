# check.sh - what the tests in a machine of vmlab share. Sourced.
# shellcheck shell=bash

check() { # WHAT COMMAND...
    local what=$1 said
    shift
    if said=$("$@" 2>&1); then
        echo "ok $what"
    else
        echo "not ok $what"
        tail -n 12 <<<"$said" | sed 's/^/# /'
        return 1
    fi
}
# within SECONDS COMMAND...: until it succeeds
within() {
    local end=$((SECONDS + $1))
    shift
    until "$@"; do
        [ $SECONDS -lt $end ] || return 1
        sleep 1
    done
}
says() { # WORDS COMMAND...: what it prints has these words
    local words=$1
    shift
    "$@" 2>&1 | tee /dev/stderr | grep -cF -- "$words" >/dev/null # with -q, a long output would break the pipe
}
refused() { # WORDS COMMAND...: it fails, with these words
    local words=$1 said
    shift
    if said=$("$@" 2>&1); then return 1; fi
    echo "$said"
    grep -qF -- "$words" <<<"$said"
}
install_packages() {
    mkdir -p /root/packages && tar -xf /dev/vdb -C /root/packages && apt-get -qq -y --no-install-recommends install /root/packages/*.deb
}
answers() { within 60 says admin gantry -H local whoami; }
