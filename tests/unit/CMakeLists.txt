quorate_build_quickly()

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
include(clients.cmake)
include(cli.cmake)
include(sim.cmake)

# No mutant needs these, and the simulator has their faults.
quorate_move_to_nightly(cluster_membership_storm_test cluster_snapshot_crash_test)

# These take 4 seconds or more under ASan. scripts/test runs them only without it, and scripts/nightly with it.
set_property(TEST
    cluster_bootstrap_test cluster_speculative_steps_test cluster_job_times_test cluster_jobs_test cluster_membership_storm_test cluster_recovery_test
    cluster_repair_test cluster_requests_test cluster_snapshot_crash_test cluster_snapshot_damage_test cluster_snapshot_test
    cluster_vacuum_test crypt_key_rotation_test node_archiver_test node_http_admission_test node_http_sql_json_test node_https_limits
    node_library_node_reads node_library_host_test node_library_statements_test raft_glue_log_crash_test storage_load_test
    storage_pages_test storage_private_connection_test storage_queues_test storage_stores_test storage_temp_files_test
    storage_large_writes_test storage_text_functions_test storage_speculative_state_test storage_speculative_random_test
    cluster_clock_test cluster_copy_test cluster_divergence_test cluster_preference_test snapshots_claims_test storage_expansion_test
    APPEND PROPERTY LABELS heavy)
