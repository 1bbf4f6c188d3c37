# Fakes and hooks have the parameters of what they stand for, whether they use them or not.
add_compile_options(-Wextra -Wno-unused-parameter) # in this order: for Clang, a later -Wextra would undo it

# The seconds after which ctest ends any test. The limit is for a test that hangs: a busy machine makes a test ten times slower.
file(WRITE ${PROJECT_BINARY_DIR}/DartConfiguration.tcl "TimeOut: 1500\n")

# For the folders with many executables. Where only the product is optimized, their own code is compiled and linked as fast as possible.
# The build with sanitizers has what a debugger needs.
macro(quorate_build_quickly)
    if(NOT QUORATE_SANITIZE)
        add_compile_options(-O0 -g0)
        add_link_options(LINKER:--strip-debug)
    endif()
endmacro()

add_subdirectory(mutants)
add_subdirectory(lib)
add_subdirectory(unit)
add_subdirectory(fuzz)
add_subdirectory(sim)
add_subdirectory(alloc)
add_subdirectory(bench)
add_subdirectory(upgrade)
add_subdirectory(sessions)
add_subdirectory(scenes)
add_subdirectory(histories)
add_subdirectory(drivers)
add_subdirectory(round_trips)
add_subdirectory(costs)
add_subdirectory(memory)
add_subdirectory(clients)
add_subdirectory(go)
add_subdirectory(scheduler)
add_subdirectory(chaos)
add_subdirectory(install)
add_subdirectory(scripts)
add_subdirectory(ui)
add_subdirectory(tidy)
add_subdirectory(reference)
