# Programs of Debian packages that are not installed: unpacked, they run from any directory. So no package starts a service,
# creates a user or a database, or changes a version that the machine has. Sourced.

# download_packages DIR PACKAGE...: puts these packages into DIR, with what they need and this machine lacks. Does nothing if
# they are there. Needs root only where apt's package lists are missing or too old.
download_packages() {
    local dir=$1 package missing=() fetch
    shift
    for package; do
        compgen -G "$dir/${package}_*.deb" >/dev/null || missing+=("$package")
    done
    [ ${#missing[@]} -gt 0 ] || return 0
    mkdir -p "$dir/partial"
    fetch=(apt-get -q -y --no-install-recommends --reinstall --download-only -o Debug::NoLocking=1
        -o Dir::Cache::archives="$(realpath "$dir")" install "${missing[@]}")
    "${fetch[@]}" && return 0
    local as_root=()
    [ "$(id -u)" -eq 0 ] || as_root=(sudo)
    "${as_root[@]}" apt-get -q update
    "${fetch[@]}"
}

# unpack_packages DIR TO: the packages of DIR as a tree of files. The C library is left out, because it must match this
# machine's loader.
unpack_packages() {
    local package
    for package in "$1"/*.deb; do
        case ${package##*/} in libc6_*) continue ;; esac
        dpkg-deb -x "$package" "$2"
    done
}
