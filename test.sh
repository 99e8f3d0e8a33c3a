#!/bin/bash
# test.sh [PART...] - build and test everything; ends with "N passed, N failed".
#
#   unit      the unit tests
#   sim       the store's protocol, simulated: a million events, and each mutant found out
#   e2e       the end-to-end tests, in the lab; with sanitizers, but for those that say
#             "# plain: why" in their head
#   long      the end-to-end tests that say "# long: why" in their head, and whole Debian machines
#             (tests/vmlab): only when it is named
#   sanitize  the unit tests, built with AddressSanitizer and UBSan
#   fuzz      every fuzz target over its corpus, and a fixed number of runs
#   lint      shellcheck and flake8 over the scripts; clang-format and clang-tidy over the C
#             (tests/lib/tidy.py remembers the files that passed)
# Without arguments: all but long, in under an hour on two cores. Builds into
# build-test*/; needs root for the lab.
set -uo pipefail
cd "$(dirname "$(readlink -f "$0")")" || exit
. tests/lib/packages.sh
. tests/lib/steps.sh
umask 022

parts=${*:-lint unit sim sanitize e2e fuzz}
for part in $parts; do
    case $part in
    unit | sim | sanitize | e2e | long | fuzz | lint) ;;
    *)
        sed -n 's/^# \{0,1\}//; 2,15p' "$0"
        exit 2
        ;;
    esac
done
wanted() { [[ " $parts " = *" $1 "* ]]; }

passed=0 failed=0
scratch=$(mktemp -d) computing=
log=$scratch/log failures=$scratch/failures
: >"$failures"
finish() {
    [ -z "$computing" ] || kill -- -"$computing" 2>/dev/null
    # What failed in any part, at the end of a long output.
    cat "$failures"
    rm -rf "$scratch"
    echo "$passed passed, $failed failed"
    if [ "$failed" -eq 0 ] && [ "$passed" -gt 0 ]; then exit 0; else exit 1; fi
}
trap finish EXIT
trap 'failed=$((failed + 1)); exit' INT TERM HUP

add_counts() { # FILE
    local good bad
    read -r good bad <"$1" || bad=1 good=0
    passed=$((passed + good))
    failed=$((failed + bad))
}

# need TITLE COMMAND...: a step without which what follows is not tried
need() {
    step "$@" && return
    failed=$((failed + 1))
    return 1
}

# Half the compiler's time of -O2 -g, and reports still have files and lines.
sanitized=("-Db_sanitize=address,undefined" -Doptimization=1 -Ddebug=false -Dc_args=-g1)

build() { # DIRECTORY OPTIONS...
    local directory=$1
    shift
    [ -e "$directory/build.ninja" ] || meson setup "$directory" --werror "$@" || return
    ninja -C "$directory"
}

build_fuzz() { # DIRECTORY
    local targets
    [ -e "$1/build.ninja" ] || CC="ccache clang" meson setup "$1" -Dfuzz=true "${sanitized[@]}" || return
    ninja -C "$1" build.ninja || return # or a new target would be missed
    targets=$(ninja -C "$1" -t targets all | sed -n 's|^\(tests/fuzz/fuzz-[^:./]*\):.*|\1|p')
    # shellcheck disable=SC2086 # a list of names
    ninja -C "$1" $targets
}

# count_meson DIRECTORY: add up what the last `meson test` there says
count_meson() {
    local counts
    counts=$(awk -F: '/^(Ok|Expected Fail) *:/ {ok += $2} /^(Fail|Unexpected Pass|Timeout) *:/ {bad += $2}
        END {print ok + 0, bad + 0}' "$1/meson-logs/testlog.txt" 2>/dev/null) || counts="0 0"
    passed=$((passed + ${counts% *}))
    failed=$((failed + ${counts#* }))
    [ "$counts" != "0 0" ] || failed=$((failed + 1)) # it did not come to any test
}

suite() { # TITLE DIRECTORY SUITE
    rm -f "$2/meson-logs/testlog.txt"
    step "$1" meson test -C "$2" --suite "$3" --no-rebuild --timeout-multiplier 10 --print-errorlogs
    count_meson "$2"
}

# Most of these tests wait for something most of the time, so more run at once than there are
# cores. Each has a cluster of its own, so six are enough.
e2e() { # TEST...
    local result=$PWD/build-test-sanitize/e2e.result
    [ $# -gt 0 ] || return
    rm -f "$result"
    tests/e2e/run --build "$PWD/build-test-sanitize" --plain "$PWD/build-test" --result "$result" --jobs 6 --limit "$limit" "$@" </dev/null | tee >(grep '^FAILED ' >>"$failures")
    add_counts "$result"
}

# The end-to-end tests of a part, as their heads say. Those that take longest come first, so that none
# of them runs alone in the end.
tests_of() { # e2e|long
    local file
    for file in $(grep -l '^# first: ' tests/e2e/test_*) $(grep -L '^# first: ' tests/e2e/test_*); do
        if [ -x "$file" ] && [ "$1" = "$(grep -q '^# long: ' "$file" && echo long || echo e2e)" ]; then basename "$file"; fi
    done
}

whole_machines() {
    tests/vmlab/readme.py &&
        tests/vmlab/vmlab test packages node storage guests zfs machine &&
        BUILD=$PWD/build-test tests/vmlab/import_zfs.py &&
        BUILD=$PWD/build-test VMLAB_SUITE=bookworm VMLAB_ZFS=no tests/vmlab/vmlab test packages ha &&
        BUILD=$PWD/build-test VMLAB_SUITE=bookworm tests/vmlab/cluster.py
}

check() { # TITLE COMMAND...: a step that counts as a test
    if step "$@"; then passed=$((passed + 1)); else failed=$((failed + 1)); fi
}

lint() {
    check "shellcheck" shellcheck -S warning -e SC1091,SC2154 demo.sh test.sh .ci/run conf/*.sh conf/own-screen conf/before-start conf/bridge-vlans conf/vz-directory tests/lib/*.sh \
        tui/install/machine.sh tests/lab/lab tests/lab/lib/* tests/e2e/run tests/kernel-lab/{boot,init} \
        tests/vmlab/{readme-image.sh,readme-lines,stock.sh,template.sh}
    check "flake8" /usr/bin/python3 -m flake8
    check "the code's shape" tests/lib/shape.sh
    check "clang-format" find agent backend conf man tests tui -name '*.[ch]' -exec clang-format --dry-run -Werror {} +
    check "clang-tidy" tests/lib/tidy.py build-test
}

# The parts that only compute. No clock matters to them, so they run beside the others and fill the
# time that those wait. They leave their counts in a file.
compute() {
    passed=0 failed=0 log=$scratch/compute-log
    if wanted lint; then lint; fi
    if wanted sim; then suite "Simulated cluster" build-test sim; fi
    if wanted fuzz && need "Building fuzz targets" build_fuzz build-test-fuzz; then
        suite "Fuzz targets" build-test-fuzz fuzz
    fi
    echo "$passed $failed" >"$scratch/counts"
}

export CCACHE_NOHASHDIR=1 # test_install.py builds the same objects once more
export ASAN_OPTIONS=${ASAN_OPTIONS:-detect_stack_use_after_return=1:strict_string_checks=1}
export UBSAN_OPTIONS=${UBSAN_OPTIONS:-print_stacktrace=1:halt_on_error=1}

roles=(console agent host lab test)
if wanted long; then roles+=(long); fi
need "Installing what is missing" packages_install packages.txt "${roles[@]}" || exit
if wanted lint || wanted unit || wanted sim || wanted e2e || wanted long; then
    need "Building" build build-test || exit
fi
if wanted unit; then suite "Unit tests" build-test unit; fi
if wanted sanitize || wanted e2e || wanted long; then
    need "Building with sanitizers" build build-test-sanitize "${sanitized[@]}" || exit
fi
if wanted sanitize; then suite "Unit tests with sanitizers" build-test-sanitize unit; fi
set -m # a process group of its own, which finish() can end
compute </dev/null >"$scratch/computed" 2>&1 &
computing=$!
set +m
for part in e2e long; do
    wanted $part || continue
    mapfile -t tests < <(tests_of $part)
    if [ $part = long ]; then limit=7200; else limit=2400; fi
    e2e "${tests[@]}"
done
if wanted long; then check "Whole machines" whole_machines; fi
wait "$computing"
computing=
cat "$scratch/computed"
add_counts "$scratch/counts"
