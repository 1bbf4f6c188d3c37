# Other people's clients. Those that must be compiled take minutes, and run only with ctest -C nightly.
set(run ${CMAKE_CURRENT_SOURCE_DIR}/run ${PROJECT_SOURCE_DIR} $<TARGET_FILE_DIR:quorate>)
foreach(language python javascript)
    add_test(NAME clients_${language} COMMAND ${run} ${language})
    set_tests_properties(clients_${language} PROPERTIES LABELS cluster COST 700 SKIP_RETURN_CODE 77)
endforeach()
foreach(language go rust java)
    quorate_nightly_test(clients_${language} ${run} ${language})
endforeach()
