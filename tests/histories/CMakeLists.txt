# scripts/test --full and scripts/nightly draw histories for the optimized build.
file(GLOB kept CONFIGURE_DEPENDS kept/*.history)
add_test(NAME histories_kept COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run $<TARGET_FILE_DIR:quorate> ${kept} --shrink 0)
set_tests_properties(histories_kept PROPERTIES LABELS cluster)
