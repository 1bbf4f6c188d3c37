# The simulated world once more, built to allocate past the failing functions.
get_target_property(world_sources quorate_testlib SOURCES)
list(TRANSFORM world_sources PREPEND ${CMAKE_SOURCE_DIR}/tests/lib/)
add_library(alloc_world STATIC ${world_sources}
    ${CMAKE_SOURCE_DIR}/tests/sim/group.c ${CMAKE_SOURCE_DIR}/tests/sim/newcomer.c
    ${CMAKE_SOURCE_DIR}/tests/unit/cluster/cluster.c)
target_include_directories(alloc_world PUBLIC ${CMAKE_SOURCE_DIR})
target_compile_definitions(alloc_world PRIVATE _GNU_SOURCE)
target_compile_options(alloc_world PRIVATE -include ${CMAKE_CURRENT_SOURCE_DIR}/outside.h)
target_link_libraries(alloc_world PUBLIC quorate_node PkgConfig::CMOCKA PRIVATE quorate_warnings)

quorate_test(alloc_test LABEL unit COST 400 SOURCES alloc_test.c failing.c
    LINKS alloc_world quorate_sqlite PkgConfig::RAFT PkgConfig::CRYPTO)
set_source_files_properties(alloc_test.c PROPERTIES COMPILE_OPTIONS "-include;${CMAKE_CURRENT_SOURCE_DIR}/outside.h")
target_link_options(alloc_test PRIVATE
    -Wl,--wrap=malloc,--wrap=calloc,--wrap=realloc,--wrap=strdup,--wrap=posix_memalign)
quorate_nightly_test(alloc_all ${CMAKE_COMMAND} -E env ALLOC_STEP=1 $<TARGET_FILE:alloc_test>)
set_tests_properties(alloc_all PROPERTIES TIMEOUT 3600)

foreach(name load write)
    quorate_test(alloc_${name}_test LABEL unit SOURCES ${name}_test.c failing.c
        LINKS storage_kit quorate_sqlite PkgConfig::RAFT PkgConfig::CRYPTO)
    target_link_options(alloc_${name}_test PRIVATE
        -Wl,--wrap=malloc,--wrap=calloc,--wrap=realloc,--wrap=strdup,--wrap=posix_memalign)
    quorate_nightly_test(alloc_${name}_all ${CMAKE_COMMAND} -E env ALLOC_STEP=1 $<TARGET_FILE:alloc_${name}_test>)
    set_tests_properties(alloc_${name}_all PROPERTIES TIMEOUT 3600)
endforeach()
set_property(TEST alloc_write_test APPEND PROPERTY LABELS heavy)
