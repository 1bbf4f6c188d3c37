# Downloads Debian packages of any architecture from this machine's apt sources. It needs no root, and changes nothing of the machine's
# apt and dpkg. Sourced.

# with_libraries APT_CONF PACKAGE...: these packages, and the libraries and headers that they need. Their other dependencies only serve their
# installation. gcc-N-base has the licence of libgcc.
with_libraries() {
    local known='' found=${*:2}
    while [ "$found" != "$known" ]; do
        known=$found
        # shellcheck disable=SC2086 # lists of names
        found=$({ printf '%s\n' $known && apt-cache -c "$1" depends --important $known | grep -oP '^ +(Pre)?Depends: \K(z?lib\S+|\S+dev|gcc-\d+-base)$'; } | sort -u | xargs)
    done
    echo "$found"
}

# fetch_packages ARCHITECTURE PACKAGE...: prints the files of the newest such packages, and of their libraries. build/downloads keeps them, and
# has package lists of its own, so the machine's lists may be old, or of another architecture. Without a network, it uses the files of the last call.
fetch_packages() (
    mkdir -p "build/downloads/$1"/{lists,archives}/partial && cd "build/downloads/$1" || exit
    cat >apt.conf <<END
#clear APT::Architectures;
#clear APT::Update;
APT { Architecture "$1"; Architectures { "$1"; }; };
Dir::State { Lists "$PWD/lists"; status "/dev/null"; };
Dir::Cache "$PWD" { pkgcache "pkgcache.bin"; };
Acquire::Languages "none";
END
    local packages
    { apt-get -c apt.conf -q update && read -ra packages <<<"$(with_libraries apt.conf "${@:2}")" &&
        apt-get -c apt.conf -q download "${packages[@]}"; } >log 2>&1 ||
        { cat log && echo "cannot download packages for $1 from this machine's apt sources" && exit 1; } >&2
    apt-cache -c apt.conf show --no-all-versions "${packages[@]}" | awk -v folder="$PWD" '
        /^(Package|Version|Architecture): / { field[$1] = $2 }
        /^$/ { sub(":", "%3a", field["Version:"]); print folder "/" field["Package:"] "_" field["Version:"] "_" field["Architecture:"] ".deb" }'
)
