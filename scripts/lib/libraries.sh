# The libraries that a build links. Sourced.

# library_packages: their Debian packages on this release, without libraft-dev, which may have to come from the backports suite.
library_packages() {
    local parser=libllhttp-dev
    ! grep -qx VERSION_CODENAME=bookworm /etc/os-release || parser=libhttp-parser-dev # llhttp's predecessor
    echo libsqlite3-dev libuv1-dev liburing-dev libxxhash-dev liblz4-dev libssl-dev libsodium-dev libcrypt-dev \
        libjansson-dev zlib1g-dev libcurl4-openssl-dev libedit-dev libbson-dev libpcre2-dev $parser
}
