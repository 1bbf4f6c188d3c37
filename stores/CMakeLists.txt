quorate_folder(stores
    LINKS quorate_base quorate_storage quorate_cluster
    PRIVATE quorate_env PkgConfig::CRYPTO PkgConfig::JANSSON PkgConfig::SODIUM PkgConfig::XXHASH)
