# Measurements, run by hand: they are no tests, and assert nothing.
add_executable(snapshot_bench snapshot_bench.c ../unit/snapshots/take.c)
target_include_directories(snapshot_bench PRIVATE ${CMAKE_SOURCE_DIR})
target_compile_definitions(snapshot_bench PRIVATE _GNU_SOURCE)
target_link_libraries(snapshot_bench PRIVATE quorate_snapshots quorate_env quorate_sqlite quorate_warnings)

add_executable(etcd_bench etcd_bench.c)
target_include_directories(etcd_bench PRIVATE ${CMAKE_SOURCE_DIR})
target_compile_definitions(etcd_bench PRIVATE _GNU_SOURCE)
target_link_libraries(etcd_bench PRIVATE quorate_cli quorate_warnings)

add_executable(embedded_bench embedded_bench.c)
target_include_directories(embedded_bench PRIVATE ${CMAKE_SOURCE_DIR})
target_compile_definitions(embedded_bench PRIVATE _GNU_SOURCE)
target_link_libraries(embedded_bench PRIVATE quorate_cli quorate_library quorate_warnings)

# It loads the library that it measures.
add_executable(statements_bench statements_bench.c embedded_stepping.c embedded_dqlite.c dqlite_wire.c)
target_include_directories(statements_bench PRIVATE ${CMAKE_SOURCE_DIR})
target_compile_definitions(statements_bench PRIVATE _GNU_SOURCE)
target_link_libraries(statements_bench PRIVATE quorate_base Threads::Threads quorate_warnings ${CMAKE_DL_LIBS})

add_executable(writes_bench writes_bench.c)
target_include_directories(writes_bench PRIVATE ${CMAKE_SOURCE_DIR})
target_compile_definitions(writes_bench PRIVATE _GNU_SOURCE)
target_link_libraries(writes_bench PRIVATE quorate_cli quorate_library quorate_warnings ${CMAKE_DL_LIBS})

# scripts/compare installs libpq's headers.
pkg_check_modules(LIBPQ QUIET IMPORTED_TARGET libpq)
if(LIBPQ_FOUND)
    add_executable(transactions_bench EXCLUDE_FROM_ALL transactions_bench.c sql_client_quorate.c sql_client_postgresql.c
        sql_client_dqlite.c dqlite_wire.c)
    target_include_directories(transactions_bench PRIVATE ${CMAKE_SOURCE_DIR})
    target_compile_definitions(transactions_bench PRIVATE _GNU_SOURCE)
    target_link_libraries(transactions_bench PRIVATE quorate_base PkgConfig::LIBPQ quorate_sqlite Threads::Threads quorate_warnings)
endif()
