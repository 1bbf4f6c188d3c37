# A few fixed seeds, and the scripts in kept/. scripts/nightly draws new ones.
function(round_trips_test name)
    add_test(NAME round_trips_${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run $<TARGET_FILE_DIR:quorate> ${ARGN} --jobs 1 --minutes 60 --shrink 0)
    set_tests_properties(round_trips_${name} PROPERTIES LABELS cluster)
endfunction()

round_trips_test(seeds --first 1 --seeds 6)
file(GLOB kept CONFIGURE_DEPENDS kept/*.history)
round_trips_test(kept ${kept})
