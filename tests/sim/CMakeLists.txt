# A cluster of replicas on simulated machines; the unit tests of cluster/ use it too.
add_library(quorate_group STATIC group.c newcomer.c shared_store.c)
target_include_directories(quorate_group PUBLIC ${CMAKE_SOURCE_DIR})
target_compile_definitions(quorate_group PRIVATE _GNU_SOURCE)
target_link_libraries(quorate_group PUBLIC quorate_testlib quorate_node quorate_stores PRIVATE quorate_warnings)

# Who judges what happened; they know no replica.
add_library(quorate_judges STATIC history.c ledger.c lists.c oracle.c question.c)
target_include_directories(quorate_judges PUBLIC ${CMAKE_SOURCE_DIR})
target_compile_definitions(quorate_judges PRIVATE _GNU_SOURCE)
target_link_libraries(quorate_judges PUBLIC quorate_cluster PRIVATE quorate_warnings)

add_executable(quorate-sim
    administrator.c archivers.c backup_client.c backup_judge.c chain_counter.c clients.c coverage.c disk_keys.c failures.c fault.c fault_map.c invariants.c keeper.c leases.c life.c
    speculation_oracle.c liveness.c long_judge.c long_operator.c long_readers.c long_writers.c
    mirror.c nemesis.c nemesis_core.c nemesis_disk.c nemesis_half_dead.c nemesis_net.c nemesis_power.c new_disks.c outages.c peek.c pool.c
    quorate_sim.c restores.c shrink.c sizes.c slow_statements.c stream_clients.c survey.c swarm.c thread_waits.c totals.c transaction.c
    transaction_oracle.c unattended.c vacuums.c vault.c voters.c wide_client.c workers.c)
target_include_directories(quorate-sim PRIVATE ${CMAKE_SOURCE_DIR})
target_compile_definitions(quorate-sim PRIVATE _GNU_SOURCE)
target_link_libraries(quorate-sim PRIVATE quorate_group quorate_judges quorate_node quorate_warnings PkgConfig::RAFT
    quorate_sqlite)
# A stored failure names the commit that the program was built from.
set(commit_header ${CMAKE_CURRENT_BINARY_DIR}/commit/sim_commit.h)
add_custom_target(sim_commit BYPRODUCTS ${commit_header}
    COMMAND ${CMAKE_COMMAND} -DSOURCE=${CMAKE_SOURCE_DIR} -DHEADER=${commit_header} -P ${CMAKE_CURRENT_SOURCE_DIR}/commit.cmake)
execute_process(COMMAND ${CMAKE_COMMAND} -DSOURCE=${CMAKE_SOURCE_DIR} -DHEADER=${commit_header} -P ${CMAKE_CURRENT_SOURCE_DIR}/commit.cmake)
add_dependencies(quorate-sim sim_commit)
set_source_files_properties(failures.c PROPERTIES INCLUDE_DIRECTORIES ${CMAKE_CURRENT_BINARY_DIR}/commit)
# chain_counter.c, speculation_oracle.c, slow_statements.c and thread_waits.c stand between the product and these functions.
foreach(name sqlite3_step sqlite3_progress_handler dladdr1 clock_gettime nanosleep pthread_cond_timedwait pthread_cond_wait pthread_mutex_lock
    pthread_rwlock_rdlock pthread_rwlock_wrlock store_run_speculatively consensus_submit chain_pass_on chain_leave)
    target_link_options(quorate-sim PRIVATE LINKER:--wrap=${name})
endforeach()

# A plain and an encrypted seed twice with the same end, and at night some never seen before.
add_test(NAME sim_same_seed_same_trace COMMAND quorate-sim --first 8 --seeds 2 --until 20000 --twice --jobs 1)
add_test(NAME sim_fresh_seeds COMMAND quorate-sim --seeds 2 --until 30000 --jobs 1)
set_tests_properties(sim_same_seed_same_trace sim_fresh_seeds PROPERTIES LABELS sim COST 200)
quorate_short(sim_same_seed_same_trace)
quorate_move_to_nightly(sim_fresh_seeds)
quorate_nightly_test(sim_same_seed_same_trace_in_full quorate-sim --first 4 --seeds 3 --twice --jobs 1)
set_property(TEST sim_same_seed_same_trace_in_full APPEND PROPERTY LABELS sanitized)

if(NOT CMAKE_CROSSCOMPILING)
    add_test(NAME sim_stores_a_failure COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/failures_test $<TARGET_FILE:quorate-sim>)
    set_tests_properties(sim_stores_a_failure PROPERTIES LABELS sim)
endif()

# Fixed seeds, those that failed once, and a bug on purpose. These check decisions, not memory: under a sanitizer they would take minutes.
if(NOT QUORATE_SANITIZE)
    foreach(first 100 200)
        add_test(NAME sim_seeds_from_${first} COMMAND quorate-sim --first ${first} --seeds 8 --jobs 1)
        set_tests_properties(sim_seeds_from_${first} PROPERTIES LABELS sim COST 500)
        quorate_short(sim_seeds_from_${first})
    endforeach()
    add_test(NAME sim_unattended COMMAND quorate-sim --unattended --first 1 --seeds 3 --jobs 1)
    set_tests_properties(sim_unattended PROPERTIES LABELS sim)
    quorate_nightly_test(sim_kept_seeds ${CMAKE_CURRENT_SOURCE_DIR}/kept_seeds $<TARGET_FILE:quorate-sim>)
    if(QUORATE_MUTANTS)
        add_test(NAME sim_finds_a_mutant COMMAND quorate-sim --first 1 --seeds 20 --stop --jobs 1 --no-long-writes --no-deferred)
        set_tests_properties(sim_finds_a_mutant PROPERTIES LABELS "sim;nightly"
            ENVIRONMENT QUORATE_MUTANT=doubled_questions_are_served_twice PASS_REGULAR_EXPRESSION "VIOLATION seed [0-9]+ ")
    endif()
endif()

add_custom_target(nightly COMMAND ${CMAKE_SOURCE_DIR}/scripts/nightly USES_TERMINAL)
