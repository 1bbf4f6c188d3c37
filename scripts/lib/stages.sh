# Stages of a script that all run, also if one fails, and their summary. Sourced after build.sh.

# How many tests run at once. Tests with real processes mostly wait: for elections, timeouts and the disk.
# shellcheck disable=SC2034 # the scripts use them
computing_jobs=$(($(nproc) + 1)) waiting_jobs=$(($(nproc) * 3))
# mold links the tests. If the code of a program ends just before a page does, mold 1.10 puts its thread-local variables there, and the
# program cannot be loaded. So each segment begins on a page of its own.
# shellcheck disable=SC2034
test_ldflags=${LDFLAGS:--fuse-ld=mold -Wl,-z,separate-loadable-segments}
# Less freed memory waits before it is used again: a tenth of the time went into fresh pages.
export ASAN_OPTIONS=quarantine_size_mb=32

stage_rows=() failures=() causes=() test_count=0

# stage NAME COMMAND...: runs the command, and records its time and verdict. It counts as one test, unless it calls run_ctest.
# `set -e` does not act inside the command.
stage() {
    local name=$1 began=$SECONDS verdict=passed status=0 tests_before=$test_count failures_before=${#failures[@]}
    step "$name"
    "${@:2}" || status=$?
    if [ $status -eq 77 ]; then
        verdict=skipped
    elif [ $status -ne 0 ]; then
        verdict=FAILED
        [ ${#failures[@]} -gt "$failures_before" ] || failures+=("$name") test_count=$((test_count + 1))
    elif [ $test_count -eq "$tests_before" ]; then
        test_count=$((test_count + 1))
    fi
    stage_rows+=("$(printf '%5d s  %-7s  %s' $((SECONDS - began)) $verdict "$name")")
}

# run_ctest BUILD OPTION...: runs ctest in that folder, and adds its tests to the totals. $ctest_prefix is a command that starts ctest.
run_ctest() {
    local log status=0 name count
    log=$(mktemp)
    # shellcheck disable=SC2086 # the prefix is several words
    ${ctest_prefix:-} ctest --test-dir "$1" --output-on-failure --no-tests=error --output-log "$log" "${@:2}" || status=1
    count=$(sed -nE 's/^[0-9]+% tests passed.* out of ([0-9]+)$/\1/p' "$log" | tail -n 1)
    test_count=$((test_count + ${count:-0}))
    # The output of a failed test may hold the summary of another ctest: only the last one counts.
    while read -r name; do
        failures+=("$name in $1")
    done < <(tac "$log" | sed '/^[0-9]*% tests passed/q' | tac | sed -nE '/^The following tests FAILED:/,$ s/^\t *[0-9]+ - ([^ ]+ \([^)]*\)).*/\1/p')
    # The lines in which sanitizers, assertions, cmocka and sessions name a failure.
    [ $status = 0 ] || mapfile -t -O ${#causes[@]} causes < <(grep -aE '\*\*\*(Failed|Timeout|Exception)|^SUMMARY: |runtime error:|Assertion .* failed|^\[ +(ERROR|LINE|FAILED) +\]|^failed |\.session:[0-9]+: ' "$log" | cut -c1-240 | head -n 20)
    rm -f "$log"
    return $status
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

# summary: repeats the causes of failures, then prints the time of each stage, and the totals in the form of ctest. Fails if a stage has failed.
summary() {
    local failed=${#failures[@]}
    [ ${#causes[@]} -eq 0 ] || { step "what has failed" && printf '%s\n' "${causes[@]}"; }
    step "summary"
    printf '%s\n' "${stage_rows[@]}"
    printf '\n%d%% tests passed, %d tests failed out of %d\n' $((test_count > 0 ? (test_count - failed) * 100 / test_count : 100)) "$failed" $test_count
    printf '\nTotal Test time (real) = %d sec\n' $SECONDS
    [ "$failed" -gt 0 ] || return 0
    printf '\nThe following tests FAILED:\n'
    printf '\t%s\n' "${failures[@]}"
    return 1
}
