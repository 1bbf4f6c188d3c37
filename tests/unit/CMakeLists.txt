# Each folder lists its own tests, so that changes to different folders do not meet in one file.
# Tests of what has threads run under ThreadSanitizer, too: the target `threaded` builds them all.
add_custom_target(threaded)
function(quorate_threaded)
    set_tests_properties(${ARGN} PROPERTIES LABELS "unit;threads")
    add_dependencies(threaded ${ARGN})
endfunction()

# The main() of the tests that TEST_CASE() defines.
add_library(unit_main STATIC main.c)
target_include_directories(unit_main PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(unit_main PRIVATE quorate_warnings PUBLIC PkgConfig::CMOCKA)

include(base.cmake)
include(testlib.cmake)
include(storage.cmake)
include(snapshots.cmake)
include(crypt.cmake)
include(raft_glue.cmake)
include(cluster.cmake)
include(node.cmake)
include(cli.cmake)
include(sim.cmake)
