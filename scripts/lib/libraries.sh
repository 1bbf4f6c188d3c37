# The packages that Quorate needs, by their names in Debian, and whether this machine has them. Sourced with tools.sh.

is_debian_12() { grep -qsx VERSION_CODENAME=bookworm /etc/os-release; }

# library_packages: the libraries that a build links. It makes libraft itself, unless the system has it.
library_packages() {
    echo libsqlite3-dev libuv1-dev liburing-dev libxxhash-dev liblz4-dev libssl-dev libsodium-dev libcrypt-dev \
        libjansson-dev libexpat1-dev zlib1g-dev libcurl4-openssl-dev libedit-dev libbson-dev libpcre2-dev libhttp-parser-dev
}

has_header() { user_cc -E -include "$1" -x c /dev/null; }
has_module() (cd / && /usr/bin/python3 -c "import $1") # in the checkout, build/ would count as a module

# describe_package PACKAGE: sets `fedora` to its name in Fedora, or to nothing if only Debian has it. Sets `probe` to a command that
# succeeds if the machine has what the package contains, from wherever.
describe_package() {
    case $1 in
    binutils)              fedora=binutils               probe='command -v objcopy' ;;
    ninja-build)           fedora=ninja-build            probe='command -v ninja' ;;
    pkg-config)            fedora=pkgconf-pkg-config     probe='command -v pkg-config' ;;
    mawk)                  fedora=gawk                   probe='command -v awk' ;;
    diffutils)             fedora=diffutils              probe='command -v cmp' ;;
    findutils)             fedora=findutils              probe='command -v find' ;;
    util-linux)            fedora=util-linux             probe='command -v flock' ;;
    e2fsprogs)             fedora=e2fsprogs              probe='command -v mkfs.ext4' ;;
    xz-utils)              fedora=xz                     probe='command -v xz' ;;
    sqlite3)               fedora=sqlite                 probe='command -v sqlite3' ;;
    iproute2)              fedora=iproute                probe='command -v ip' ;;
    golang-go)             fedora=golang                 probe='command -v go' ;;
    shellcheck)            fedora=ShellCheck             probe='command -v shellcheck' ;;
    flake8 | mypy)         fedora=python3-$1             probe="command -v $1" ;;
    dpkg-dev)              fedora=dpkg-dev               probe='command -v dpkg-shlibdeps' ;;
    systemd)               fedora=systemd                probe='command -v systemd-analyze' ;;
    locales)               fedora=glibc-locale-source    probe='test -e /usr/share/i18n/locales/tr_TR' ;;
    fonts-dejavu-core)     fedora=dejavu-sans-fonts      probe='fc-list -q DejaVuSans' ;;
    ca-certificates)       fedora=ca-certificates        probe='test -e /etc/ssl/certs/ca-certificates.crt' ;;
    tzdata)                fedora=tzdata                 probe='test -e /usr/share/zoneinfo/Europe' ;;
    python3)               fedora=python3                probe='test -x /usr/bin/python3' ;;
    python3-yaml)          fedora=python3-pyyaml         probe='has_module yaml' ;;
    python3-*)             fedora=$1                     probe="has_module ${1#python3-}" ;;
    libc6-dev)             fedora=glibc-devel            probe='has_header stdio.h' ;;
    libhttp-parser-dev)    fedora=http-parser-devel      probe='has_header http_parser.h' ;;
    libsqlite3-dev)        fedora=sqlite-devel           probe='pkg-config sqlite3' ;;
    libuv1-dev)            fedora=libuv-devel            probe='pkg-config libuv' ;;
    libxxhash-dev)         fedora=xxhash-devel           probe='pkg-config libxxhash' ;;
    liblz4-dev)            fedora=lz4-devel              probe='pkg-config liblz4' ;;
    libssl-dev)            fedora=openssl-devel          probe='pkg-config libssl' ;;
    libcrypt-dev)          fedora=libxcrypt-devel        probe='pkg-config libxcrypt' ;;
    libjansson-dev)        fedora=jansson-devel          probe='pkg-config jansson' ;;
    libexpat1-dev)         fedora=expat-devel            probe='pkg-config expat' ;;
    zlib1g-dev)            fedora=zlib-devel             probe='pkg-config zlib' ;;
    libcurl4-openssl-dev)  fedora=libcurl-devel          probe='pkg-config libcurl' ;;
    libbson-dev)           fedora=libbson-devel          probe='pkg-config bson2 || pkg-config libbson-1.0' ;;
    libpcre2-dev)          fedora=pcre2-devel            probe='pkg-config libpcre2-8' ;;
    libcmocka-dev)         fedora=libcmocka-devel        probe='pkg-config cmocka' ;;
    libclang-rt-22-dev)    fedora=''                     probe='test -e "$(clang-22 -print-file-name=libclang_rt.fuzzer.a)"' ;;
    lib*-dev)              fedora=${1}el                 probe="pkg-config ${1%-dev}" ;;
    adduser | binutils-* | clang-* | lintian | promtool)
                           fedora=''                     probe="command -v $1" ;;
    *)                     fedora=$1                     probe="command -v $1" ;;
    esac
}

has_package() {
    # shellcheck disable=SC2034 # only install-deps reads fedora
    local fedora probe
    describe_package "$1"
    [[ $(dpkg-query -W -f='${db:Status-Abbrev}' "$1" 2>/dev/null) == ii* ]] || eval "$probe" >/dev/null 2>&1
}

# apt_has PACKAGE: whether apt's lists have it.
apt_has() { [[ $(apt-cache show "$1" 2>/dev/null) == Package:* ]]; }
