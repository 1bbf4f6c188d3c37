# The stores' SQL: stores/queue.sql becomes stores_queue_sql.
quorate_constants(stores stores
    stores/audit.sql stores/queue.sql stores/log.sql stores/task.sql stores/usage.sql stores/kv.sql stores/job.sql
    stores/blob.sql stores/rules_1.sql)

quorate_folder(storage
    GENERATED ${stores}
    LINKS quorate_base PkgConfig::SQLITE
    PRIVATE PkgConfig::XXHASH PkgConfig::CRYPTO PkgConfig::PCRE2 Threads::Threads m)
# Debian's SQLite has the hook; its header shows it only to who asks.
target_compile_definitions(quorate_storage PUBLIC SQLITE_ENABLE_PREUPDATE_HOOK)
