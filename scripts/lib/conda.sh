# Programs from conda-forge. Sourced after build.sh.

# conda_install PLACE PACKAGE...: installs them into the folder PLACE, unless an earlier call has done so.
conda_install() {
    local place=$1
    shift
    [ "$(cat "$place/.packages" 2>/dev/null)" != "$*" ] || return 0
    command -v micromamba >/dev/null || { echo "micromamba is not on the PATH: install it, to get $* from conda-forge" >&2 && return 1; }
    step "installing into $place: $*"
    rm -rf "$place"
    micromamba create --quiet --yes --prefix "$place" --override-channels --channel conda-forge "$@" && echo "$*" >"$place/.packages"
}
