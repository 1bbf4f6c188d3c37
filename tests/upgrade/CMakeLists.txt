# The programs of the releases, for scenes and sessions. They are built from this repository's history when the tests run.
if(QUORATE_SQLITE_AMALGAMATION)
    return() # members with different versions of SQLite do not work together
endif()
foreach(commit 0ca60b51559231400fdcd152a80d4e530777f56c fc6d3a225cae1c3bcb2836643dd7805224977398
        5aa4fa1019a9ef386931e38558b81b791cc595aa 4be7cd9357de3ca24c987670bfee6298d16fc62a)
    string(SUBSTRING ${commit} 0 7 release)
    add_test(NAME upgrade_build_${release} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/build_release
        ${commit} ${PROJECT_SOURCE_DIR} ${CMAKE_BINARY_DIR}/releases/${release} ${CMAKE_C_COMPILER})
    set_tests_properties(upgrade_build_${release} PROPERTIES
        LABELS cluster COST 900 PROCESSORS 2 SKIP_RETURN_CODE 77 FIXTURES_SETUP releases)
endforeach()
