quorate_folder(env
    LINKS quorate_base quorate_storage PkgConfig::UV PkgConfig::URING Threads::Threads
    PRIVATE PkgConfig::SSL PkgConfig::CRYPTO m ${CMAKE_DL_LIBS})
# objects/libcurl.c loads the library when it is needed.
target_include_directories(quorate_env SYSTEM PRIVATE ${CURL_INCLUDE_DIRS})
