# The tables of the code as JSON, and whether docs/reference/ is what they say.
add_executable(quorate-tables tables.c error_codes.c)
target_include_directories(quorate-tables PRIVATE ${CMAKE_SOURCE_DIR})
target_compile_definitions(quorate-tables PRIVATE _GNU_SOURCE)
target_link_libraries(quorate-tables PRIVATE quorate_library quorate_cli quorate_env quorate_http quorate_warnings PkgConfig::JANSSON)

add_test(NAME reference_is_up_to_date
    COMMAND ${PROJECT_SOURCE_DIR}/scripts/reference --check --tables $<TARGET_FILE:quorate-tables>)
set_tests_properties(reference_is_up_to_date PROPERTIES LABELS tidy)
