# The status page in a real browser.
add_test(NAME ui_status_page COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/status_page.py $<TARGET_FILE_DIR:quorate>)
set_tests_properties(ui_status_page PROPERTIES LABELS cluster COST 600 SKIP_RETURN_CODE 77)
quorate_move_to_nightly(ui_status_page)
