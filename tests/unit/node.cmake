set(http_world node/http_world.c node/tls_relay.c node/tls_kit.c)
quorate_test(node_address_test LABEL unit SOURCES node/address_test.c LINKS quorate_env)
quorate_test(node_mount_watch_test LABEL unit SOURCES node/mount_watch_test.c LINKS quorate_env)
quorate_test(node_temporary_keys_test LABEL unit SOURCES node/temporary_keys_test.c LINKS quorate_backup)
quorate_test(node_object_store_test LABEL unit SOURCES node/object_store_test.c LINKS quorate_backup)
quorate_test(node_tls_test LABEL unit SOURCES node/tls_test.c node/tls_kit.c LINKS quorate_env)
foreach(test connect cut database disk faults threads runner net timers tls writes writes_error)
    quorate_test(node_env_${test}_test LABEL unit SOURCES node/env_${test}_test.c LINKS quorate_env)
    # These also run under ThreadSanitizer.
    quorate_threaded(node_env_${test}_test)
endforeach()
target_link_options(node_env_threads_test PRIVATE -Wl,--wrap=pthread_create)
quorate_test(node_env_certificate_test LABEL unit
    SOURCES node/env_certificate_test.c node/tls_kit.c LINKS quorate_env)
quorate_threaded(node_env_certificate_test)

foreach(test accounts json pragma result_json sql_json procedure_file)
    quorate_test(node_http_${test}_test LABEL unit SOURCES node/http_${test}_test.c LINKS quorate_http PkgConfig::SODIUM m)
endforeach()
foreach(test server limits memory)
    quorate_test(node_http_${test}_test LABEL unit
        SOURCES node/http_${test}_test.c node/http_fixture.c ${http_world} LINKS quorate_http)
endforeach()
quorate_test(node_https_test LABEL unit SOURCES node/https_test.c node/http_fixture.c ${http_world} LINKS quorate_http)
quorate_threaded(node_https_test)
# The same over HTTPS.
foreach(test server limits)
    add_test(NAME node_https_${test} COMMAND node_http_${test}_test)
    set_tests_properties(node_https_${test} PROPERTIES LABELS unit ENVIRONMENT WORLD_TLS=1)
endforeach()
# These stand on a replica of their own, whose lanes are threads.
foreach(test cluster call hrana kv status sql)
    quorate_test(node_http_${test}_api_test LABEL unit
        SOURCES node/http_${test}_api_test.c node/api_world.c node/fake_replica.c ${http_world}
        LINKS quorate_http)
    quorate_threaded(node_http_${test}_api_test)
endforeach()
foreach(test admission follow routes waiting)
    quorate_test(node_http_${test}_test LABEL unit
        SOURCES node/http_${test}_test.c node/api_world.c node/fake_replica.c ${http_world} LINKS quorate_http PkgConfig::SODIUM)
endforeach()
quorate_test(node_http_snapshot_api_test LABEL unit
    SOURCES node/http_snapshot_api_test.c node/api_world.c node/fake_replica.c ${http_world}
    LINKS quorate_http quorate_env quorate_snapshots)
quorate_threaded(node_http_snapshot_api_test)
foreach(test blob dump load)
    quorate_test(node_http_${test}_api_test LABEL unit
        SOURCES node/http_${test}_api_test.c node/api_world.c node/fake_replica.c ${http_world}
        LINKS quorate_http quorate_env quorate_snapshots)
endforeach()
quorate_threaded(node_http_blob_api_test)
foreach(test joining log_lines options settings stamp)
    quorate_test(node_${test}_test LABEL unit SOURCES node/${test}_test.c LINKS quorate_node)
endforeach()
foreach(test metric_history incarnation events reload)
    quorate_test(node_${test}_test LABEL unit SOURCES node/${test}_test.c LINKS quorate_node quorate_testlib)
endforeach()
quorate_test(node_certificates_test LABEL unit
    SOURCES node/certificates_test.c LINKS quorate_node quorate_http quorate_testlib)

# The library, with threads of its own and of its callers.
quorate_test(node_loop_queue_test LABEL unit SOURCES node/loop_queue_test.c LINKS quorate_node)
foreach(test library library_calls library_encryption library_end library_host library_inherit library_join library_life library_long_writes library_members library_misuse library_queue library_reads library_rejoin library_stacks library_statements library_stop library_threads library_transactions library_transfer)
    quorate_test(node_${test}_test LABEL unit SOURCES node/${test}_test.c node/embedded.c LINKS quorate_library storage_kit m)
endforeach()
foreach(test loop_queue library library_calls library_encryption library_end library_host library_inherit library_join library_life library_long_writes library_members library_misuse library_queue library_reads library_rejoin library_stacks library_statements library_stop library_threads library_transactions library_transfer)
    quorate_threaded(node_${test}_test)
endforeach()
foreach(test faults request test_cluster trace)
    quorate_test(node_library_${test}_test LABEL unit SOURCES node/library_${test}_test.c node/embedded.c LINKS quorate_library storage_kit m)
    quorate_threaded(node_library_${test}_test)
endforeach()
quorate_test(node_library_migrate_test LABEL unit SOURCES node/library_migrate_test.c node/embedded.c LINKS quorate_library storage_kit m)
target_link_options(node_library_migrate_test PRIVATE -Wl,--wrap=call_run)
quorate_threaded(node_library_migrate_test)
quorate_test(node_library_loans_test LABEL unit SOURCES node/library_loans_test.c node/embedded.c LINKS quorate_library storage_kit m)
quorate_threaded(node_library_loans_test)
quorate_test(node_library_event_loop_test LABEL unit SOURCES node/library_event_loop_test.c node/embedded.c LINKS quorate_library storage_kit m)
target_link_options(node_library_event_loop_test PRIVATE -Wl,--wrap=waiting_begin,--wrap=replica_submit,--wrap=call_wait)
quorate_threaded(node_library_event_loop_test)
quorate_test(node_library_leadership_test LABEL unit SOURCES node/library_leadership_test.c node/embedded.c LINKS quorate_library storage_kit m)
quorate_threaded(node_library_leadership_test)
quorate_test(node_table_wait_test LABEL unit SOURCES node/table_wait_test.c node/embedded.c LINKS quorate_library storage_kit m)
target_link_options(node_table_wait_test PRIVATE -Wl,--wrap=replica_status)
quorate_nightly_test(node_library_200_starts ${CMAKE_COMMAND} -E env LIBRARY_STARTS=200 $<TARGET_FILE:node_library_queue_test> starts_and_stops*)
quorate_move_to_nightly(node_library_200_starts) # for LeakSanitizer
quorate_nightly_test(node_library_patient_call ${CMAKE_COMMAND} -E env LONG_WRITE_AGE_MS=12000 $<TARGET_FILE:node_library_long_writes_test>)
# The same with reads on the node's threads.
foreach(test library library_end library_inherit library_life library_threads)
    add_test(NAME node_${test}_node_reads COMMAND node_${test}_test)
    set_tests_properties(node_${test}_node_reads PROPERTIES LABELS "unit;threads" ENVIRONMENT EMBEDDED_NODE_READS=1)
endforeach()
quorate_test(node_host_sqlite_test LABEL unit SOURCES node/host_sqlite_test.c node/embedded.c LINKS libquorate)
# The public headers need nothing but themselves, and compile as C99 and C++11.
add_test(NAME node_header_c COMMAND ${CMAKE_C_COMPILER} -std=c99 -pedantic-errors -Wall -Wextra -Werror -fsyntax-only
    -x c -I${PROJECT_BINARY_DIR}/include -include quorate.h -include quorate_sqlite3.h -include quorate_test.h /dev/null)
set_tests_properties(node_header_c PROPERTIES LABELS unit)
add_test(NAME node_header_cxx COMMAND c++ -std=c++11 -pedantic-errors -Wall -Wextra -Werror -fsyntax-only
    -x c++ -I${PROJECT_BINARY_DIR}/include -include quorate.h -include quorate_sqlite3.h -include quorate_test.h /dev/null)
set_tests_properties(node_header_cxx PROPERTIES LABELS api)
# A whole cluster in the simulator.
quorate_test(node_archiver_test LABEL unit SOURCES node/archiver_test.c cluster/cluster.c LINKS quorate_node quorate_group)
# The replica is a fake one, the disk a simulated one.
quorate_test(node_backups_test LABEL unit
    SOURCES node/backups_test.c snapshots/backup_kit.c LINKS quorate_node snapshots_kit)
