# The Debian packages that Quorate needs, and whether this machine has them. Sourced.

is_debian_12() { grep -qsx VERSION_CODENAME=bookworm /etc/os-release; }

# library_packages: the libraries that a build links. It makes libraft itself, unless the system has it.
library_packages() {
    local parser=libllhttp-dev
    ! is_debian_12 || parser=libhttp-parser-dev # llhttp's predecessor
    echo libsqlite3-dev libuv1-dev liburing-dev libxxhash-dev liblz4-dev libssl-dev libsodium-dev libcrypt-dev \
        libjansson-dev zlib1g-dev libcurl4-openssl-dev libedit-dev libbson-dev libpcre2-dev $parser
}

has_header() { "${CC:-cc}" -E -include "$1" -x c /dev/null; }

# has_content PACKAGE: whether the machine has what that package would bring, from wherever.
has_content() {
    case $1 in
    gcc) command -v "${CC:-cc}" ;;
    ninja-build) command -v ninja ;;
    golang-go) command -v go ;;
    xz-utils) command -v xz ;;
    iproute2) command -v ip ;;
    dpkg-dev) command -v dpkg-shlibdeps ;;
    systemd) command -v systemd-analyze ;;
    locales) test -e /usr/share/i18n/locales/tr_TR ;;
    fonts-dejavu-core) fc-list -q DejaVuSans ;;
    ca-certificates) test -e /etc/ssl/certs/ca-certificates.crt ;;
    tzdata) test -e /usr/share/zoneinfo/Europe ;;
    python3) test -x /usr/bin/python3 ;;
    python3-*) (cd / && /usr/bin/python3 -c "import ${1#python3-}") ;; # in the checkout, build/ would count as a module
    libc6-dev) has_header stdio.h ;;
    libllhttp-dev | libhttp-parser-dev) has_header llhttp.h || has_header http_parser.h ;;
    libsqlite3-dev) pkg-config sqlite3 ;;
    libuv1-dev) pkg-config libuv ;;
    libcrypt-dev) pkg-config libxcrypt ;;
    libjansson-dev) pkg-config jansson ;;
    zlib1g-dev) pkg-config zlib ;;
    libcurl4-openssl-dev) pkg-config libcurl ;;
    libbson-dev) pkg-config libbson-1.0 ;;
    libpcre2-dev) pkg-config libpcre2-8 ;;
    libcmocka-dev) pkg-config cmocka ;;
    lib*-dev) pkg-config "${1%-dev}" ;;
    *) command -v "$1" ;;
    esac
} >/dev/null 2>&1

has_package() { [[ $(dpkg-query -W -f='${db:Status-Abbrev}' "$1" 2>/dev/null) == ii* ]] || has_content "$1"; }
