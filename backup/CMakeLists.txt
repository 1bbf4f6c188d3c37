quorate_folder(backup
    LINKS quorate_base quorate_snapshots quorate_cluster quorate_env
    PRIVATE quorate_stores PkgConfig::CRYPTO PkgConfig::EXPAT PkgConfig::JANSSON PkgConfig::LZ4 PkgConfig::XXHASH ${CMAKE_DL_LIBS})
# s3/libcurl.c loads the library when it is needed.
target_include_directories(quorate_backup SYSTEM PRIVATE ${CURL_INCLUDE_DIRS})
