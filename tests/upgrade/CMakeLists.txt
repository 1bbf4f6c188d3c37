# Nodes of released versions beside today's. The released programs are built from this repository's history when the tests run.
if(QUORATE_SQLITE_AMALGAMATION)
    return() # members with different versions of SQLite do not work together
endif()
foreach(commit 0ca60b51559231400fdcd152a80d4e530777f56c fc6d3a225cae1c3bcb2836643dd7805224977398)
    string(SUBSTRING ${commit} 0 7 release)
    add_test(NAME upgrade_build_${release} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/build_release
        ${commit} ${PROJECT_SOURCE_DIR} ${CMAKE_BINARY_DIR}/releases/${release} ${CMAKE_C_COMPILER})
    set_tests_properties(upgrade_build_${release} PROPERTIES
        LABELS cluster TIMEOUT 900 COST 900 PROCESSORS 2 SKIP_RETURN_CODE 77 FIXTURES_SETUP releases)
endforeach()

quorate_test(upgrade_scenes LABEL cluster TIMEOUT 600 SOURCES upgrade_test.c sql_load.c LINKS cluster_kit PkgConfig::JANSSON)
add_dependencies(upgrade_scenes quorated quorate)
target_compile_definitions(upgrade_scenes PRIVATE QUORATED="$<TARGET_FILE:quorated>" QUORATE="$<TARGET_FILE:quorate>"
    OLD_PROGRAMS="${CMAKE_BINARY_DIR}/releases/0ca60b5/bin" STATEMENTS="${CMAKE_CURRENT_SOURCE_DIR}/statements.sql")
set_tests_properties(upgrade_scenes PROPERTIES SKIP_RETURN_CODE 77 FIXTURES_REQUIRED releases)
