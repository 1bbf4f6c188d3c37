quorate_folder(node
    LINKS quorate_base quorate_storage quorate_cluster quorate_env quorate_backup PkgConfig::UV Threads::Threads
    PRIVATE quorate_stores quorate_http PkgConfig::JANSSON PkgConfig::SODIUM)
