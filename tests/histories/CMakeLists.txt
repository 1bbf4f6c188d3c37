# The oracle has the nodes' version of SQLite, without their patches.
add_library(plain_sqlite MODULE ${sqlite_folder}/sqlite3.c)
set_target_properties(plain_sqlite PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} C_VISIBILITY_PRESET default
    EXPORT_COMPILE_COMMANDS OFF)
target_compile_definitions(plain_sqlite PRIVATE ${sqlite_options} SQLITE_ENABLE_UPDATE_DELETE_LIMIT)
target_compile_options(plain_sqlite PRIVATE -O0 -g0 -w -U_FORTIFY_SOURCE -fno-lto -fno-sanitize=all)
target_link_options(plain_sqlite PRIVATE -fno-sanitize=all LINKER:-soname,libsqlite3.so.0)
target_link_libraries(plain_sqlite PRIVATE Threads::Threads ${CMAKE_DL_LIBS} m)

add_executable(embedded_node embedded_node.c ${PROJECT_SOURCE_DIR}/daemon/main.c)
target_compile_definitions(embedded_node PRIVATE _GNU_SOURCE)
target_link_libraries(embedded_node PRIVATE quorate_library quorate_warnings)
target_link_options(embedded_node PRIVATE LINKER:--wrap=node_start)

# scripts/test --full and scripts/nightly draw histories for the optimized build.
file(GLOB kept CONFIGURE_DEPENDS kept/*.history)
add_test(NAME histories_kept COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run $<TARGET_FILE_DIR:quorate> ${kept} --shrink 0)
set_tests_properties(histories_kept PROPERTIES LABELS cluster)
