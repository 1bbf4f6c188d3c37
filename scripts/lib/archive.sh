# The archive of programs that run without root and without further packages. Sourced from the root of the checkout.

# owner FILE: the Debian package that has installed this library. Debian 12 knows some by their path without /usr.
owner() {
    local file
    file=$(realpath "$1")
    { dpkg-query -S "$file" 2>/dev/null || dpkg-query -S "${file#/usr}"; } | grep -v '^diversion ' | cut -d : -f 1
}

# bundle_libraries TOP: copies each library that the files in TOP need, except those of glibc, with its licence. quorate links libcurl,
# so the libcurl that a node loads for an object store is among them.
bundle_libraries() {
    local top=$1 licences=$1/share/licences needed library package
    needed=$(env -u LD_LIBRARY_PATH ldd "$top"/bin/* "$top/lib/libquorate.so" | awk '$2 == "=>" { print $3 }' | sort -u)
    mkdir "$licences"
    for library in $needed; do
        package=$(owner "$library")
        [ "$package" != libc6 ] || continue
        cp "$library" "$top/lib/quorate"
        cp "/usr/share/doc/$package/copyright" "$licences/$package"
        dpkg-query -W -f="${library##*/}"' ${Package} ${source:Package} ${source:Version}\n' "$package:$(dpkg --print-architecture)" >>"$licences/LIST"
    done
    cp -r /usr/share/common-licenses "$licences"
    # An RPATH, unlike a RUNPATH, also holds for what these libraries load, so they stay unchanged. No child process inherits it.
    # shellcheck disable=SC2016 # the loader expands it
    patchelf --force-rpath --set-rpath '$ORIGIN/../lib/quorate' "$top"/bin/* "$(realpath "$top/lib/libquorate.so")"
}

# build_archive BUILD DIRECTORY: writes quorate-VERSION-debianN-MACHINE.tar.gz there, from the build folder BUILD.
build_archive() {
    step "archive"
    local work=$PWD/$1/archive name release
    name=$("$1/bin/quorate" --version | tr ' ' -)
    # shellcheck source=/dev/null
    release=$(. /etc/os-release && echo "$ID${VERSION_ID:-}")
    local all=$work/all top=$work/$name
    rm -rf "$work"
    cmake --install "$1" --prefix "$all" --strip >/dev/null
    mkdir -p "$top"/{lib,share/doc}
    mv "$all"/{bin,include} "$top"
    mv "$all/lib/quorate" "$top/lib" # with the library of `quorate run`, which must load none of the copies into a program
    mv "$all/share/man" "$top/share"
    mv "$all/share/doc/quorate-client" "$top/share/doc/quorate"
    find "$all" -name 'libquorate.so*' -exec mv {} "$top/lib" ';'
    bundle_libraries "$top"
    cp LICENSE "$top"
    sed "s/@NAME@/$name/; s/@RELEASE@/$release/" packaging/archive_readme.in >"$top/README"
    tar -C "$work" --owner=0 --group=0 --mode=u+w,go-w,a+rX --sort=name -czf "$2/$name-$release-$(uname -m).tar.gz" "$name"
    rm -r "$work"
}
