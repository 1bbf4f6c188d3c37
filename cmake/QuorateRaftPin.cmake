# The source of the pinned libraft. Debian 13 has the archive of its makers as it is, and no patch.

set(QUORATE_RAFT_PIN 0.22.1)
set(raft_title "libraft ${QUORATE_RAFT_PIN}")
set(raft_debian_folder r/raft)
set(raft_debian_file raft_${QUORATE_RAFT_PIN}.orig.tar.gz)
set(raft_debian_sha256 7e45b6f24f3671c9bfd5b146814493f87cb2e560712bd469c1f5969a4b94291a)
set(raft_site_file raft-${QUORATE_RAFT_PIN}.tar.gz)
set(raft_site https://github.com/cowsql/raft/archive/v${QUORATE_RAFT_PIN})
