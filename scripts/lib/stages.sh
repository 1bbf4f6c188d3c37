# Stages of a script that all run, also if one fails, and their summary. Sourced after build.sh.

# How many tests run at once. Tests with real processes mostly wait: for elections, timeouts and the disk.
# shellcheck disable=SC2034 # the scripts use them
computing_jobs=$(($(nproc) + 2)) waiting_jobs=$(($(nproc) * 3))
# mold links the tests. If the code of a program ends just before a page does, mold 1.10 puts its thread-local variables there, and the
# program cannot be loaded. So each segment begins on a page of its own.
test_ldflags='-fuse-ld=mold -Wl,-z,separate-loadable-segments'
# mold 2.37 cannot read the linker scripts with which GCC links its shared libgcc and libatomic.
[[ $(compiler_version user_cc 2>/dev/null) != GCC* ]] || test_ldflags+=' -static-libgcc -fno-link-libatomic'
test_ldflags=${LDFLAGS:-$test_ldflags}
# Less freed memory waits before it is used again: a tenth of the time went into fresh pages.
export ASAN_OPTIONS=quarantine_size_mb=32

stage_rows=() failures=() causes=() skips=() passed_count=0 skipped_count=0

# stage NAME COMMAND...: runs the command, and records its time and verdict. It counts as one test, unless it calls run_ctest.
# `set -e` does not act inside the command.
stage() {
    local name=$1 began=$SECONDS verdict=passed status=0 counted=$((passed_count + skipped_count)) failures_before=${#failures[@]}
    step "$name"
    "${@:2}" || status=$?
    if [ $status -eq 77 ]; then
        verdict=skipped skipped_count=$((skipped_count + 1)) skips+=("$name: all")
    elif [ $status -ne 0 ]; then
        verdict=FAILED
        [ ${#failures[@]} -gt "$failures_before" ] || failures+=("$name")
    elif [ $((passed_count + skipped_count)) -eq $counted ]; then
        passed_count=$((passed_count + 1))
    fi
    stage_rows+=("$(printf '%5d s  %-7s  %s' $((SECONDS - began)) $verdict "$name")")
}

# build_stage NAME COMMAND...: a stage that is no test, and so counts only if it fails.
build_stage() {
    local passed=$passed_count
    stage "$@"
    passed_count=$passed
}

# run_ctest BUILD OPTION...: runs ctest in that folder, and adds its tests to the totals. $ctest_prefix is a command that starts ctest.
run_ctest() {
    local files status=0 verdict name
    files=$(mktemp -d)
    # shellcheck disable=SC2086 # the prefix is several words
    ${ctest_prefix:-} ctest --test-dir "$1" --output-on-failure --no-tests=error --output-log "$files/log" --output-junit "$files/junit" \
        --test-output-size-passed 10000000 "${@:2}" || status=1
    python3 -B scripts/lib/verdicts.py "$files/junit" >"$files/verdicts" || status=1
    while IFS=$'\t' read -r verdict name; do
        case $verdict in
        passed) passed_count=$((passed_count + 1)) ;;
        skipped) skipped_count=$((skipped_count + 1)) ;;
        part) skips+=("$name") ;;
        failed) failures+=("$name in $1") ;;
        esac
    done <"$files/verdicts"
    # The lines in which sanitizers, assertions, cmocka and sessions name a failure.
    [ $status = 0 ] || mapfile -t -O ${#causes[@]} causes < <(grep -aE '\*\*\*(Failed|Timeout|Exception)|^SUMMARY: |^VIOLATION |^to repeat it |runtime error:|Assertion .* failed|^\[ +(ERROR|LINE|FAILED) +\]|^failed |\.session:[0-9]+: ' "$files/log" | cut -c1-240 | head -n 20)
    rm -r "$files"
    return $status
}

# refuse_skips FILE CONDITION...: each skip so far is a failure, unless FILE has the line "CONDITION | TEST: PART" for one of these conditions.
refuse_skips() {
    local skip condition expected=()
    for condition in "${@:2}"; do
        mapfile -t -O ${#expected[@]} expected < <(sed -n "s/^$condition *| //p" "$1")
    done
    while read -r skip; do
        failures+=("a skip that $1 does not expect: $skip")
    done < <(comm -23 <(printf '%s\n' "${skips[@]}" | sed '/^$/d' | sort -u) <(printf '%s\n' "${expected[@]}" | sort -u))
}

# fixed_addresses: prints the command that starts a program with ThreadSanitizer. It needs a memory layout that kernels with more than 28
# random bits give it only by chance, unless they are told not to randomize. Containers may forbid that: the status is 77 then.
fixed_addresses() {
    if setarch -R true 2>/dev/null; then
        echo setarch -R
    elif [ "$(cat /proc/sys/vm/mmap_rnd_bits)" -gt 28 ]; then
        echo "ThreadSanitizer cannot run here: addresses are random, and setarch -R is not permitted" >&2
        return 77
    fi
}

# list TITLE LINE...: prints nothing without a line.
list() { [ $# -eq 1 ] || { printf '\n%s\n' "$1" && printf '\t%s\n' "${@:2}" | awk '!seen[$0]++'; }; }

# summary: repeats the causes of failures, then prints the time of each stage, what was skipped or has failed, and the totals. Fails if anything has.
summary() {
    [ ${#causes[@]} -eq 0 ] || { step "what has failed" && printf '%s\n' "${causes[@]}"; }
    step "summary"
    printf '%s\n' "${stage_rows[@]}"
    list "Skipped:" "${skips[@]}"
    list "FAILED:" "${failures[@]}"
    printf '%s\n' '' "$passed_count passed, ${#failures[@]} failed, $skipped_count skipped"
    [ ${#failures[@]} -eq 0 ]
}
