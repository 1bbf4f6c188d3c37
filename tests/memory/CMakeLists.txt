# A build with sanitizers cannot start under a memory limit.
if(NOT QUORATE_SANITIZE)
    set(play ${CMAKE_SOURCE_DIR}/tests/scenes/play $<TARGET_FILE_DIR:quorated>)
    add_test(NAME memory_short COMMAND ${play} ${CMAKE_CURRENT_SOURCE_DIR}/short.py)
    set_tests_properties(memory_short PROPERTIES LABELS cluster COST 240 SKIP_RETURN_CODE 77)
    quorate_nightly_test(memory_long ${play} ${CMAKE_CURRENT_SOURCE_DIR}/long.py)
    set_tests_properties(memory_long PROPERTIES TIMEOUT 3600)
endif()
