quorate_folder(env
    LINKS quorate_base quorate_storage PkgConfig::UV PkgConfig::URING Threads::Threads
    PRIVATE PkgConfig::SSL PkgConfig::CRYPTO m ${CMAKE_DL_LIBS})
