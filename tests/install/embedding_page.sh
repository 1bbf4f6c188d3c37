# shellcheck shell=bash
# embedding_page.sh CHECKOUT: functions for the tests that take their commands from docs/use/embedding.md.
embedding_checkout=$1
# A test may choose another page of docs/use, and a script of sed for its blocks.
page=embedding page_edits=''

# blocks HEADING LANGUAGE: the blocks of this language below that heading. It fails if there is none.
blocks() {
    awk -v heading="$1" -v fence="\`\`\`$2" '
        /^```/ { inside = here && $0 == fence; next }
        inside { print; found = 1; next }
        sub(/^#+ /, "") { here = $0 == heading }
        END { exit !found }' <(sed "$page_edits" "$embedding_checkout/docs/use/$page.md")
}

# install_library BUILD: installs what libquorate-dev and libquorate0 have into ./prefix, and lets compilers and programs find
# it. Copies the examples.
install_library() {
    cmake --install "$1" --prefix "$PWD/prefix" --component library >/dev/null
    cmake --install "$1" --prefix "$PWD/prefix" --component dev >/dev/null
    cmake --install "$1" --prefix "$PWD/prefix" --component licences >/dev/null
    LD_LIBRARY_PATH=$(dirname "$(find "$PWD/prefix" -name libquorate.so)")
    export LD_LIBRARY_PATH PKG_CONFIG_PATH=$LD_LIBRARY_PATH/pkgconfig CMAKE_PREFIX_PATH=$PWD/prefix
    cp -r "$embedding_checkout/examples" .
}

# prints PATTERN COMMAND...: the command succeeds, and its output, joined by blanks, matches.
prints() {
    local status=0
    "${@:2}" >out 2>log || status=$?
    # shellcheck disable=SC2053 # a pattern
    [[ $status == 0 && $(paste -sd' ' out) == $1 ]] && return
    echo "${*:2}: expected status 0 and '$1', got $status and:"
    cat out log
    exit 1
}

# section HEADING: runs its commands, up to the first that fails.
section() {
    local text commands command
    text=$(blocks "$1" sh) || return
    mapfile -t commands <<<"$text"
    for command in "${commands[@]}"; do eval "$command" || return; done
}
