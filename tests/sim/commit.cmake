# cmake -DSOURCE=DIR -DHEADER=FILE -P commit.cmake: defines SIM_COMMIT in FILE, which is written only if that has changed.
execute_process(COMMAND git -C ${SOURCE} describe --always --abbrev=12 --exclude=* --dirty=+changes
    OUTPUT_VARIABLE commit OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
if(commit STREQUAL "")
    set(commit unknown)
endif()
file(CONFIGURE OUTPUT ${HEADER} CONTENT "#define SIM_COMMIT \"${commit}\"\n")
