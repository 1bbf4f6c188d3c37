# The product's chaos run, with more checks and faults.
add_executable(quorate-chaos
    ask.c bank.c clients.c netns.c network.c node_faults.c packets.c quorate_chaos.c record.c tunswitch.c verdict.c watch.c cable.c workload.c)
target_compile_definitions(quorate-chaos PRIVATE _GNU_SOURCE QUORATED="$<TARGET_FILE:quorated>")
target_link_libraries(quorate-chaos PRIVATE quorate_cli quorate_env quorate_judges quorate_warnings PkgConfig::JANSSON Threads::Threads)
add_dependencies(quorate-chaos quorated)

# The parts that decide something, without processes.
quorate_test(chaos_parts_test LABEL unit SOURCES parts_test.c bank.c packets.c cable.c
    LINKS quorate_base PkgConfig::JANSSON)

add_test(NAME chaos_one_minute COMMAND quorate-chaos --seconds 45 --seed 1) # the long run has new seeds
set_tests_properties(chaos_one_minute PROPERTIES LABELS chaos COST 300)
quorate_move_to_nightly(chaos_one_minute)
quorate_nightly_test(chaos_five_minutes quorate-chaos --seconds 280)

# Open transactions of clients/python while leaders are killed and paused.
set(transfers /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/transfers $<TARGET_FILE_DIR:quorate>)
add_test(NAME chaos_transfers COMMAND ${transfers} 10)
set_tests_properties(chaos_transfers PROPERTIES LABELS chaos COST 300)
quorate_nightly_test(chaos_transfers_ten_minutes ${transfers} 600)
