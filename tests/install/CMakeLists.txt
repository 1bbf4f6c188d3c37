add_test(NAME install_example
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/install_example ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR} ${CMAKE_C_COMPILER} "${QUORATE_SANITIZE}")
set_tests_properties(install_example PROPERTIES LABELS api)
quorate_nightly_test(install_example_rustc ${CMAKE_CURRENT_SOURCE_DIR}/rust_example ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
add_test(NAME install_ported_example
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/ported_example ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR}/include $<TARGET_FILE_DIR:libquorate>
        ${CMAKE_C_COMPILER} "${QUORATE_SANITIZE}")
set_tests_properties(install_ported_example PROPERTIES LABELS api)
quorate_short(install_ported_example)
add_test(NAME install_subproject
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/subproject ${PROJECT_SOURCE_DIR} ${CMAKE_C_COMPILER})
set_tests_properties(install_subproject PROPERTIES LABELS api COST 600)
add_test(NAME install_pinned_sqlite
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/pinned_sqlite ${PROJECT_SOURCE_DIR} ${CMAKE_C_COMPILER})
add_test(NAME install_pinned_raft COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/pinned_raft ${PROJECT_SOURCE_DIR} ${CMAKE_C_COMPILER})
set_tests_properties(install_pinned_raft install_pinned_sqlite PROPERTIES LABELS api)
add_test(NAME install_manual_pages
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/manual_pages ${PROJECT_BINARY_DIR}/packaging/generate $<TARGET_FILE_DIR:quorate>)
set_tests_properties(install_manual_pages PROPERTIES LABELS api)
add_test(NAME install_npm_from_git COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/npm_from_git ${PROJECT_SOURCE_DIR} ${PROJECT_VERSION})
set_tests_properties(install_npm_from_git PROPERTIES LABELS api)
add_test(NAME install_pages COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/pages ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
set_tests_properties(install_pages PROPERTIES LABELS api)
add_test(NAME install_packages COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/packages ${PROJECT_BINARY_DIR})
set_tests_properties(install_packages PROPERTIES LABELS api COST 300 SKIP_RETURN_CODE 77)
quorate_move_to_nightly(install_subproject install_packages)
add_test(NAME install_released_header
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/released_header ${PROJECT_SOURCE_DIR} $<TARGET_FILE:libquorate> ${CMAKE_C_COMPILER}
        "${QUORATE_SANITIZE}")
set_tests_properties(install_released_header PROPERTIES LABELS api SKIP_RETURN_CODE 77)
if(NOT QUORATE_SANITIZE AND NOT CMAKE_CROSSCOMPILING)
    add_test(NAME install_race_detector COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/race_detector ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR} ${CMAKE_C_COMPILER})
    set_tests_properties(install_race_detector PROPERTIES LABELS api SKIP_RETURN_CODE 77)
endif()
