# shellcheck shell=bash
# Boots systemd in a directory. Sourced by the test bed and by tests/install/packages.

# new_cgroup NAME: makes a cgroup below that of this process, and prints its path. systemd takes over the cgroup in which it starts.
new_cgroup() {
    local mounted
    mounted=$(findmnt --first-only --noheadings --types cgroup2 --output TARGET) &&
        mktemp -d "$mounted$(sed -n 's/^0:://p' /proc/self/cgroup)/$1.XXXXXX"
}

# remove_cgroup PATH: kills its processes first.
remove_cgroup() {
    while grep -qx 'populated 1' "$1/cgroup.events"; do
        echo 1 >"$1/cgroup.kill"
        sleep 0.05
    done
    find "$1" -type d -delete
}

# boot_systemd ROOT OPTION...: replaces this process, which must be the first one of its namespaces, and must have mounted ROOT/proc.
# systemd can change no setting of the kernel, and sees no disk. Returns only if a mount is not permitted.
boot_systemd() {
    local root=$1 device
    mount -t sysfs -o ro sysfs "$root/sys" && mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup" || return
    mount --bind -o ro "$root/proc/sys" "$root/proc/sys" && mount -t tmpfs -o mode=755 tmpfs "$root/dev" && mkdir "$root"/dev/{pts,shm} || return
    for device in null zero full random urandom tty fuse; do
        [ ! -e "/dev/$device" ] || { touch "$root/dev/$device" && mount --bind "/dev/$device" "$root/dev/$device"; } || return
    done
    mount -t devpts -o newinstance,ptmxmode=0666 devpts "$root/dev/pts" && ln -s pts/ptmx "$root/dev/ptmx" && ln -s /proc/self/fd "$root/dev/fd" || return
    rm -f "$root/usr/sbin/policy-rc.d" # in images of containers, it keeps packages from starting and stopping services
    # systemd wants the root of the mounts, not a chroot. Outside of containers, it makes them shared itself.
    cd "$root" && pivot_root . mnt && hash -r && umount -l mnt && mount --make-rshared / || return
    exec env -i container=quorate-test setpriv --bounding-set=-sys_module,-sys_time,-sys_rawio,-mknod /lib/systemd/systemd --system --show-status=0 "${@:2}"
}
