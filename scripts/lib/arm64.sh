# The cross-build for arm64. Its libraries are Debian's packages, unpacked into a sysroot, so the machine needs no second architecture in dpkg.
# Sourced after build.sh, downloads.sh and libraries.sh, from the root of the checkout.

# cmake/arm64.cmake says the same.
arm64_sysroot=$(pwd -P)/build/arm64-sysroot

# add_to_sysroot ROOT FILE: unpacks a package, and records it in the database ROOT/dpkg, from which dpkg-query and dpkg-shlibdeps learn
# the package of a library. The files get the current time, so that a build uses them.
add_to_sysroot() {
    local root=$1 name
    name=$(dpkg-deb --field "$2" Package)
    dpkg-deb --fsys-tarfile "$2" | tar -C "$root" -xv --touch --keep-directory-symlink --no-same-owner --exclude=./{etc,var,usr/share/{man,locale}} |
        root=$root awk '!/\/$/ { sub(/^\.(\/usr)?/, ""); print ENVIRON["root"] "/usr" $0 }' >"$root/dpkg/info/$name.list"
    dpkg-deb --ctrl-tarfile "$2" | tar -C "$root/dpkg/info" -x --no-same-owner --exclude=./{pre,post}{inst,rm} --transform="s,^\./\(.\),$name.\1,"
    { echo 'Status: install ok installed' && cat "$root/dpkg/info/$name.control" && echo; } >>"$root/dpkg/status"
}

# make_arm64_sysroot: does nothing if the sysroot has the newest packages. It lacks /etc and /var, because qemu prefers its files to the machine's.
make_arm64_sysroot() (
    step "libraries for arm64"
    local root=$arm64_sysroot files file link gcc
    # Clang links the start files and helper functions of Debian's GCC.
    gcc=$(apt-cache depends gcc | grep -oP 'Depends: gcc-\K\d+$') || exit
    # shellcheck disable=SC2046 # a list of names
    files=$(fetch_packages arm64 $(library_packages) libcmocka-dev libc6-dev "libgcc-$gcc-dev") || exit
    [ "$files" != "$(cat "$root/packages" 2>/dev/null)" ] || exit 0
    rm -rf "$root" && mkdir -p "$root"/{usr/lib,dpkg/{info,updates}} && ln -s usr/lib "$root/lib" || exit
    while read -r file; do add_to_sysroot "$root" "$file" || exit; done <<<"$files"
    find "$root/usr" -lname '/*' | while read -r link; do ln -sfnr "$root$(readlink "$link")" "$link"; done
    echo "$files" >"$root/packages"
)

# for_arm64 COMMAND...: runs cpack or build_archive with the tools and libraries of arm64.
for_arm64() {
    CC=clang-22 SYSROOT=$arm64_sysroot DPKG_ADMINDIR=$arm64_sysroot/dpkg DEB_HOST_ARCH=arm64 DEB_HOST_MULTIARCH=aarch64-linux-gnu "$@"
}
