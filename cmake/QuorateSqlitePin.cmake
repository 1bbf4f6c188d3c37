# The source of the pinned SQLite. docs/internals/sqlite.md says how the pin is raised.

set(QUORATE_SQLITE_PIN 3.53.4)
# SQLite's own name for this source: the SHA3-256 of its file "manifest", which has the hashes of all other files.
set(sqlite_source_id bf7c7f30031888f4e796e429ab3978879485813aaca6f641c7b33e4e09459bcc)
set(sqlite_title "SQLite ${QUORATE_SQLITE_PIN}")
set(sqlite_debian_folder s/sqlite3)
set(sqlite_debian_file sqlite3_${QUORATE_SQLITE_PIN}.orig.tar.xz)
set(sqlite_debian_sha256 05366adc8ee80c6b1faa71285b49d133c2121238ca58934b077fdeb95934abd4)
set(sqlite_site_file sqlite-src-3530400.zip)
set(sqlite_site https://www.sqlite.org/2026)
