# Clean roots of Debian, made from this machine's own package source. Sourced after apt.sh, from the root of the checkout. Needs root.

# Where scripts/install-tools puts the compilers, CMake and Node.js for enter_root. Each user can read it.
tools_of_roots=/var/cache/quorate-tools

# prepare_for_roots: gives this machine what make_root needs: package lists, and mmdebstrap.
prepare_for_roots() {
    apt-get -q update
    command -v mmdebstrap >/dev/null || DEBIAN_FRONTEND=noninteractive apt-get -q install -y --no-install-recommends mmdebstrap
}

# make_root ROOT SUITE OPTION...: makes a minimal system with these options of mmdebstrap. No package starts a service in it. ROOT gets its name
# at the end, so an interrupted call leaves no incomplete root there.
make_root() {
    local root=$1 suite=$2 source new options
    # shellcheck source=/dev/null
    source=$(. /etc/os-release && derive_source "$VERSION_CODENAME" "$suite") ||
        { echo "apt has no source of Debian to derive that of $suite from" >&2 && return 1; }
    options=$(apt-config dump | grep -E '^Acquire::(Check-|https?::Proxy)' || true)
    mkdir -p "$(dirname "$root")"
    new=$(mktemp -d "$root.XXXXXX")
    chmod 755 "$new"
    unshare --mount --propagation private mmdebstrap --variant=apt --include=ca-certificates,mount ${options:+--aptopt="$options"} \
        "${@:3}" "$suite" "$new" - <<<"$source"
    install -m 755 /dev/stdin "$new/usr/sbin/policy-rc.d" <<<$'#!/bin/sh\nexit 101'
    mv "$new" "$root"
}

# share_network ROOT: the root resolves names and trusts certificates as this machine does.
share_network() {
    cp /etc/hosts /etc/resolv.conf "$1/etc"
    cp /etc/ssl/certs/ca-certificates.crt "$1/etc/ssl/certs"
}

# enter_root ROOT DIRECTORY [--bind FROM TO]... COMMAND...: replaces this process with the command, in that directory of the root. It has an
# empty environment, /tmp in memory, $tools_of_roots on its PATH, and this machine's folder FROM as TO. Only the command sees these mounts.
# It uses pivot_root, because after chroot the tests could not make user namespaces.
enter_root() {
    # shellcheck disable=SC2016 # the inner shell expands them
    exec unshare --mount --propagation private bash -ec '
        tools=$1 root=$2 directory=$3
        set -- --bind "$tools" "$tools" "${@:4}"
        mount --bind "$root" "$root"
        mount -t tmpfs tmpfs "$root/tmp"
        for kernel in /dev /proc /sys; do mount --rbind $kernel "$root$kernel"; done
        while [ "$1" = --bind ]; do
            mount --bind --mkdir "$2" "$root$3"
            shift 3
        done
        cd "$root"
        pivot_root . mnt
        umount --lazy --no-mtab /mnt
        cd "$directory"
        exec env -i PATH="$tools/bin:/usr/sbin:/usr/bin" HOME=/root LANG=C.UTF-8 TERM="${TERM:-dumb}" {NODE_EXTRA_CA_CERTS,SSL_CERT_FILE}=/etc/ssl/certs/ca-certificates.crt "$@"' enter "$tools_of_roots" "$@"
}
