# One fixed seed for each driver, and the programs in kept/. scripts/nightly draws new ones.
function(drivers_test name)
    add_test(NAME drivers_${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run $<TARGET_FILE_DIR:quorate> ${ARGN} --jobs 1 --minutes 60 --shrink 0)
    set_tests_properties(drivers_${name} PROPERTIES LABELS cluster COST 240 SKIP_RETURN_CODE 77)
endfunction()

foreach(driver python asyncio libsql c run)
    drivers_test(${driver} --driver ${driver} --first 1 --seeds 2)
endforeach()
file(GLOB kept CONFIGURE_DEPENDS kept/*.history)
drivers_test(kept ${kept})
