# The container image: the archive, and a few unpacked packages of Debian. Making it needs no base image, no container engine and no root,
# and runs no program of the image. Sourced after build.sh and downloads.sh, from the root of the checkout.

# glibc with its locale C.UTF-8, public CAs, time zones, terminal descriptions for quorate sql, and programs for key-command, docker exec and kubectl cp.
image_packages=(libc6 libc-bin ca-certificates tzdata ncurses-base bash coreutils dash grep gzip sed tar)

# The last stage of packaging/Containerfile says the same.
image_config='{"User": "100:101", "Entrypoint": ["/usr/bin/quorated"], "Volumes": {"/var/lib/quorate": {}}, "ExposedPorts": {"4001/tcp": {}, "7001/tcp": {}},
    "Env": ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "QUORATE_DIR=/var/lib/quorate", "QUORATE_HTTP=0.0.0.0:4001"]}'

# image_architecture PROGRAM: its architecture, which Debian and container engines name alike.
image_architecture() {
    case $(od -An -j 18 -N 2 -t u2 --endian=little "$1" | tr -d ' ') in
    62) echo amd64 ;;
    183) echo arm64 ;;
    *) echo "cannot make an image: $1 is no program for x86-64 or arm64" >&2 && return 1 ;;
    esac
}

# add_archive ROOT TOP: the unpacked archive TOP becomes /usr, without the C library and the manual pages.
add_archive() {
    mv "$2/LICENSE" "$2/share/licences/quorate"
    rm -r "$2"/{README,include,share/man} "$2"/lib/libquorate.so*
    mkdir -p "$1"
    mv "$2" "$1/usr"
}

# add_packages ROOT FILE...: unpacks these packages, with their licences and without their other documents. Debian 12 has files in /bin and /lib.
add_packages() {
    local root=$1 folder file
    for folder in bin sbin lib lib64; do
        mkdir -p "$root/usr/$folder"
        ln -s "usr/$folder" "$root/$folder"
    done
    for file in "${@:2}"; do
        dpkg-deb --fsys-tarfile "$file" | tar -C "$root" -x --keep-directory-symlink --no-same-owner --exclude=./usr/share/{man,info,locale,lintian,doc-base,menu}
        # shellcheck disable=SC2016 # the dollars are dpkg's
        dpkg-deb -W --showformat='${Package} ${source:Package} ${source:Version}\n' "$file" >>"$root/usr/share/licences/PACKAGES"
    done
    (cd "$root/usr/share/doc" && find . -mindepth 2 -maxdepth 2 ! -path './quorate/*' ! -name copyright -exec rm -r {} +)
    ln -s licences/common-licenses "$root/usr/share/common-licenses"
}

# configure_root ROOT: what Debian's base system and the installation of the packages would write.
configure_root() (
    cd "$1" || exit
    mkdir -p dev etc/{quorate,ssl/certs} proc root run sys tmp usr/lib/ssl var/{lib/quorate,tmp}
    printf '%s\n' root:x:0:0:root:/root:/bin/bash quorate:x:100:101::/var/lib/quorate:/usr/sbin/nologin >etc/passwd
    printf '%s\n' root:x:0: quorate:x:101: >etc/group
    printf '%s\n' 'passwd: files' 'group: files' 'hosts: files dns' >etc/nsswitch.conf
    awk 1 usr/share/ca-certificates/mozilla/*.crt >etc/ssl/certs/ca-certificates.crt
    ln -s /etc/ssl/certs/ca-certificates.crt usr/lib/ssl/cert.pem
    ln -s /usr/share/zoneinfo/Etc/UTC etc/localtime
    ln -s /run var/run
    rm -f etc/rmt # a link of tar to a program that is not there
    chmod -R u+w,go-w,a+rX .
    chmod 1777 tmp var/tmp
    chmod 750 etc/quorate
    chmod 700 root var/lib/quorate
)

# write_layer ROOT FILE: only the tar file has the owners, because setting them on a disk needs root.
write_layer() {
    local tar=(tar -C "$1" -f "$2" --numeric-owner --sort=name)
    "${tar[@]}" -c --owner=0 --group=0 --anchored --exclude=./etc/quorate --exclude=./var/lib/quorate .
    "${tar[@]}" -r --owner=0 --group=101 ./etc/quorate
    "${tar[@]}" -r --owner=100 --group=101 ./var/lib/quorate
}

# build_image ARCHIVE WORK DIRECTORY: writes quorate-image-VERSION-MACHINE.tar there, in the format of docker save. WORK is a temporary folder.
build_image() {
    step "image"
    local work top version architecture files now digest
    work=$(realpath -m "$2")
    rm -rf "$work"
    mkdir -p "$work"
    tar -C "$work" --no-same-owner -xf "$1"
    top=$(echo "$work"/quorate-*)
    version=${top##*/quorate-}
    architecture=$(image_architecture "$top/bin/quorated")
    files=$(fetch_packages "$architecture" "${image_packages[@]}")
    mapfile -t files <<<"$files"

    add_archive "$work/root" "$top"
    add_packages "$work/root" "${files[@]}"
    cp packaging/image_licences.txt "$work/root/usr/share/licences/README"
    configure_root "$work/root"
    write_layer "$work/root" "$work/layer.tar"

    now=$(date -u +%FT%TZ)
    digest=$(sha256sum <"$work/layer.tar")
    # Without the history, podman builds no other image from this one.
    cat >"$work/config.json" <<END
{"architecture": "$architecture", "os": "linux", "created": "$now", "config": $image_config,
    "rootfs": {"type": "layers", "diff_ids": ["sha256:${digest%% *}"]}, "history": [{"created": "$now", "created_by": "scripts/package"}]}
END
    cat >"$work/manifest.json" <<END
[{"Config": "config.json", "RepoTags": ["quorate:$version", "quorate:latest"], "Layers": ["layer.tar.gz"]}]
END
    gzip -n "$work/layer.tar" # and not the whole file, which podman 4.3 would refuse
    tar -C "$work" --owner=0 --group=0 --mode=644 -cf "$3/quorate-image-$version-$(basename "${1##*-}" .gz)" manifest.json config.json layer.tar.gz
    rm -r "$work"
}
