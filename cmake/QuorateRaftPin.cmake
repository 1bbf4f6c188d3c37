# The source of the pinned libraft. Debian's archive has upstream's files, unchanged, but another checksum.

set(QUORATE_RAFT_PIN 0.22.1)
# In the unpacked source: find . -type f -printf '%P\n' | LC_ALL=C sort | xargs sha256sum | sha256sum
set(raft_files_sha256 306490ac0da1a05c652e9cd24016fe7377b27f5e52d7426b8bb182cf05fae9b7)
set(raft_title "libraft ${QUORATE_RAFT_PIN}")
set(raft_debian_folder r/raft)
set(raft_debian_file raft_${QUORATE_RAFT_PIN}.orig.tar.gz)
set(raft_debian_sha256 7e45b6f24f3671c9bfd5b146814493f87cb2e560712bd469c1f5969a4b94291a)
set(raft_site_file raft-${QUORATE_RAFT_PIN}.tar.gz)
set(raft_site https://github.com/cowsql/raft/archive/v${QUORATE_RAFT_PIN})
