# shellcheck shell=bash
# skips.sh - name skipped checks, and tell the expected ones (tests/skips.txt) from the others.

skips_expected=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../skips.txt

# skips_list NAME <TAP: one line for each skip, which begins with SKIPPED if it is expected, else with FAILED
skips_list() {
    local line
    while read -r line; do
        if grep -qFx -- "${line#*# SKIP }" "$skips_expected"; then
            echo "SKIPPED $1: $line"
        else
            echo "FAILED $1: unexpected skip: $line"
        fi
    done < <(sed -nE 's/^ok [0-9]+ (- )?(.*# SKIP.*)/\2/p')
}
