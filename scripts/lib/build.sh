# Functions that the scripts share. Sourced from the root of the checkout.

# shellcheck source=scripts/lib/tools.sh
. "${BASH_SOURCE[0]%/*}/tools.sh"

# step WORDS: says what begins now, with the seconds since the script began.
step() { printf '== %4ds  %s\n' "$SECONDS" "$*"; }

# kept_old_compiler BUILD: whether CMake has recorded a compiler in that folder that is too old. It would not look for another one.
kept_old_compiler() {
    local file name version
    for file in "$1"/CMakeFiles/*/CMakeCCompiler.cmake; do
        [ -e "$file" ] || continue
        name=$(sed -n 's/^set(CMAKE_C_COMPILER_ID "GNU")$/GCC/p' "$file")
        version=$(sed -n 's/^set(CMAKE_C_COMPILER_VERSION "\(.*\)")$/\1/p' "$file")
        is_current "${name:-Clang}" "$version" || return 0
    done
    return 1
}

# configure_preset PRESET: shows only cmake's lines about the pinned sources, as they come, or all lines if it fails.
# $cmake_option is one more option of cmake.
configure_preset() {
    local log status=0 fresh=()
    log=$(mktemp)
    if kept_old_compiler "build/$1"; then
        echo "Configuring build/$1 from scratch, because its compiler is too old"
        fresh=(--fresh)
    fi
    (set -o pipefail && cmake --preset "$1" "${fresh[@]}" ${cmake_option:+"$cmake_option"} 2>&1 | tee "$log" | sed -nuE "s/^-- (.* of (SQLite|libraft) [0-9])/\1/p") ||
        { status=1 && cat "$log" >&2; }
    rm -f "$log"
    return $status
}

# build PRESET [TARGET...]: configures and builds build/PRESET, all of it or those targets. Ninja shows its progress on a
# terminal; elsewhere each hundredth step and the compiler's words appear.
build() {
    step "building ($1)"
    local preset=$1 sqlite
    shift
    configure_preset "$preset" || return
    # Ninja names a command only when it has ended.
    sqlite=$(grep -soP -m 1 'compile_once"? "?\K.*?/sqlite-[^/]*/[0-9a-f]{40}\.o' "build/$preset/build.ninja") || true
    [ -z "$sqlite" ] || [ -e "$sqlite" ] || echo "Compiling SQLite beside the other sources; this takes one to two minutes, once"
    if [ -t 1 ]; then
        cmake --build --preset "$preset" ${1:+--target "$@"}
    else
        cmake --build --preset "$preset" ${1:+--target "$@"} | sed -uE 's/^\[([0-9]+00)\/([0-9]+)\] .*/\1 of \2 steps/; /^\[[0-9]+\/[0-9]+\] /d'
        [ "${PIPESTATUS[0]}" -eq 0 ]
    fi
}

# build_python DIRECTORY: makes the sdist of clients/python there, and the wheel from it. Builds in a copy, and downloads nothing.
build_python() {
    step "building (python)"
    local copy status=0
    copy=$(mktemp -d)
    cp -r clients/python "$copy/source"
    /usr/bin/python3 -m build --no-isolation --outdir "$1" "$copy/source" >"$copy/log" 2>&1 || { status=$? && cat "$copy/log" >&2; }
    rm -rf "$copy"
    return $status
}
