# Programs from conda-forge. Sourced after build.sh.

# conda_install PLACE PACKAGE...: installs them into the folder PLACE, unless an earlier call has done so.
conda_install() {
    local place=$1
    shift
    [ "$(cat "$place/.packages" 2>/dev/null)" != "$*" ] || return 0
    command -v micromamba >/dev/null ||
        { echo "micromamba is not on the PATH: install it (https://mamba.readthedocs.io), to get $* from conda-forge" >&2 && return 1; }
    step "installing into $place: $*"
    rm -rf "$place"
    micromamba create --quiet --yes --prefix "$place" --override-channels --channel conda-forge "$@" && echo "$*" >"$place/.packages"
}

# conda_wrap_compiler COMPILER FILE: writes a script that runs a GCC or Clang of conda-forge with this machine's glibc and libraries. By default,
# these compilers prefer those of their own folder, and make each program look there. CFLAGS would not reach the pinned sources.
conda_wrap_compiler() {
    local multiarch=$HOSTTYPE-linux-gnu own_libraries=-Wl,-rpath,${1%/bin/*}/lib options
    case $1 in
    */clang) options=(--no-default-config "--target=$multiarch") ;;
    *) options=("-specs=$("$1" -print-file-name=builtin.specs)" "-Wl,-rpath-link,/usr/lib/$multiarch") ;;
    esac
    [[ $1 != *++ ]] || options+=("$own_libraries")
    install /dev/stdin "$2" <<END
#!/bin/bash
[[ \$* != *-fsanitize=* ]] || set -- "\$@" ${own_libraries@Q}
exec ${1@Q} ${options[*]@Q} --sysroot=/ "\$@"
END
}
