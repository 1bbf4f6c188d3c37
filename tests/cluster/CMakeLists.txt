# Clusters of real processes on loopback. What the scenes share is a library; each executable holds a few scenes.
add_library(cluster_kit STATIC
    check.c command_line.c damage.c deadline.c http_client.c load.c process.c processes.c roster.c scene.c status.c)
target_include_directories(cluster_kit PUBLIC ${CMAKE_SOURCE_DIR})
target_compile_definitions(cluster_kit PRIVATE _GNU_SOURCE QUORATED="$<TARGET_FILE:quorated>" QUORATE="$<TARGET_FILE:quorate>")
target_link_libraries(cluster_kit
    PUBLIC quorate_base PkgConfig::CMOCKA
    PRIVATE quorate_warnings PkgConfig::JANSSON PkgConfig::SSL PkgConfig::CRYPTO Threads::Threads)

foreach(test accounts
        advertise
        backup
        certificate
        copy
        follow_command
        forget
        doctor
        formats
        https
        identity
        import
        local
        log
        metrics
        options
        permissions
        private
        restore
        secret)
    quorate_test(cluster_${test}_scenes LABEL cluster TIMEOUT 240
        SOURCES ${test}_test.c LINKS cluster_kit)
    add_dependencies(cluster_${test}_scenes quorated quorate)
    target_compile_definitions(cluster_${test}_scenes PRIVATE
        QUORATED="$<TARGET_FILE:quorated>" QUORATE="$<TARGET_FILE:quorate>")
endforeach()
target_link_libraries(cluster_accounts_scenes PRIVATE PkgConfig::SODIUM)
target_link_libraries(cluster_permissions_scenes PRIVATE quorate_http PkgConfig::SODIUM)
foreach(test copy)
    target_link_libraries(cluster_${test}_scenes PRIVATE storage_kit)
endforeach()
foreach(test certificate https)
    target_sources(cluster_${test}_scenes PRIVATE ../unit/node/tls_kit.c)
    target_link_libraries(cluster_${test}_scenes PRIVATE quorate_env Threads::Threads)
endforeach()
foreach(test backup formats)
    target_link_libraries(cluster_${test}_scenes PRIVATE PkgConfig::SQLITE)
endforeach()
target_compile_definitions(cluster_formats_scenes PRIVATE FORMATS="${CMAKE_SOURCE_DIR}/tests/formats/v1")
target_compile_definitions(cluster_certificate_scenes PRIVATE SOURCE_DIR="${CMAKE_SOURCE_DIR}")
target_compile_definitions(cluster_secret_scenes PRIVATE SECRET_PAGE="${CMAKE_SOURCE_DIR}/docs/secret.md")
