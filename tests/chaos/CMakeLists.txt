# A cluster of real processes in network namespaces of its own, and everything that breaks it.
add_library(fault_shim SHARED fault_shim.c)
target_include_directories(fault_shim PRIVATE ${CMAKE_SOURCE_DIR})
target_compile_definitions(fault_shim PRIVATE _GNU_SOURCE)
target_link_libraries(fault_shim PRIVATE quorate_warnings)
# It is loaded before the sanitizers of the node that it is loaded into.
target_compile_options(fault_shim PRIVATE -fno-sanitize=all)
target_link_options(fault_shim PRIVATE -fno-sanitize=all)

add_executable(quorate-chaos
    acts_on_disks.c acts_on_processes.c acts_on_the_network.c bank.c clients.c deadline.c disk_faults.c http_client.c machines.c
    nemesis.c netns.c packets.c process.c quorate_chaos.c record.c status.c tunswitch.c verdict.c watch.c wire.c)
target_include_directories(quorate-chaos PRIVATE ${CMAKE_SOURCE_DIR})
target_compile_definitions(quorate-chaos PRIVATE _GNU_SOURCE QUORATED="$<TARGET_FILE:quorated>"
    FAULT_SHIM="$<TARGET_FILE:fault_shim>")
target_link_libraries(quorate-chaos PRIVATE quorate_base quorate_judges quorate_warnings PkgConfig::CMOCKA PkgConfig::JANSSON
    Threads::Threads)
add_dependencies(quorate-chaos quorated fault_shim)

# The parts that decide something, without processes.
quorate_test(chaos_parts_test LABEL unit SOURCES parts_test.c bank.c packets.c wire.c
    LINKS quorate_base PkgConfig::JANSSON)

add_test(NAME chaos_one_minute COMMAND quorate-chaos --seconds 45 --seed 1) # the long run has new seeds
set_tests_properties(chaos_one_minute PROPERTIES LABELS chaos COST 300 SKIP_RETURN_CODE 77)
quorate_move_to_nightly(chaos_one_minute)
quorate_nightly_test(chaos_five_minutes quorate-chaos --seconds 280)

# Open transactions of clients/python while leaders are killed and paused. It needs no namespaces.
set(transfers /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/transfers $<TARGET_FILE_DIR:quorate>)
add_test(NAME chaos_transfers COMMAND ${transfers} 10)
set_tests_properties(chaos_transfers PROPERTIES LABELS chaos COST 300)
quorate_nightly_test(chaos_transfers_ten_minutes ${transfers} 600)
