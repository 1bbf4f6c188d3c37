quorate_folder(http
    LINKS quorate_base quorate_storage quorate_cluster quorate_stores PkgConfig::UV
    PRIVATE quorate_env quorate_snapshots ${HTTP_PARSER_LIBRARY} PkgConfig::JANSSON PkgConfig::XXHASH PkgConfig::ZLIB PkgConfig::CRYPTO PkgConfig::SODIUM PkgConfig::XCRYPT m)
