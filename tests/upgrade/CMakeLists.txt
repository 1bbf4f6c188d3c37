# The programs of the releases, for scenes and sessions. They are built from this repository's history when the tests run.
# Tests with the last one have the fixture last_release; those with an earlier one have the fixture releases, and run at night.
set(commits 0ca60b51559231400fdcd152a80d4e530777f56c fc6d3a225cae1c3bcb2836643dd7805224977398
    5aa4fa1019a9ef386931e38558b81b791cc595aa 4be7cd9357de3ca24c987670bfee6298d16fc62a 3b0024cfe2a4d04844a7a6743fa9977a88425157
    d6dd54067013c7c837e02f3f8b17e90f70500501 6aa1e7dee5f94f92f458ec4b63c0aa940041cfbb)
list(TRANSFORM commits REPLACE "^(.......).*" "\\1" OUTPUT_VARIABLE earlier)
list(POP_BACK earlier last)
list(JOIN earlier | any_earlier)
# The commands of a session that ask for these programs.
set(needs_last_release "release ${last}" PARENT_SCOPE)
set(needs_earlier_release "release (${any_earlier})|old_release" PARENT_SCOPE)

# The releases ask pkg-config for libraft, and find this file.
file(REMOVE ${PROJECT_BINARY_DIR}/releases/raft.pc)
if(TARGET quorate_raft)
    get_target_property(archive quorate_raft IMPORTED_LOCATION)
    get_target_property(headers quorate_raft INTERFACE_INCLUDE_DIRECTORIES)
    string(REGEX REPLACE "(.*)/lib(.*)[.]a" "\"-L\\1\" -l\\2" libs ${archive})
    file(WRITE ${PROJECT_BINARY_DIR}/releases/raft.pc
        "Name: raft\nDescription: ${raft_title}\nVersion: ${QUORATE_RAFT_PIN}\nLibs: ${libs}\nCflags: \"-I${headers}\"\n")
endif()

foreach(commit ${commits})
    string(SUBSTRING ${commit} 0 7 release)
    add_test(NAME upgrade_build_${release} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/build_release
        ${commit} ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR}/releases/${release} ${CMAKE_C_COMPILER})
    set_tests_properties(upgrade_build_${release} PROPERTIES LABELS cluster COST 900 PROCESSORS 2 SKIP_RETURN_CODE 77
        ENVIRONMENT_MODIFICATION PKG_CONFIG_PATH=path_list_prepend:${PROJECT_BINARY_DIR}/releases)
    if(release STREQUAL last)
        set_tests_properties(upgrade_build_${release} PROPERTIES FIXTURES_SETUP last_release)
    else()
        set_tests_properties(upgrade_build_${release} PROPERTIES FIXTURES_SETUP releases)
        quorate_move_to_nightly(upgrade_build_${release})
    endif()
endforeach()
