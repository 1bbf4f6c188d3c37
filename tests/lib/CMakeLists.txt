# The simulator and what else several kinds of tests share.
add_library(quorate_testlib STATIC
    sched.c sim.c sim_conn.c sim_disk.c sim_env.c sim_fiber.c sim_file.c sim_handle.c sim_thread.c sim_listener.c sim_misdirect.c
    sim_bandwidth.c sim_net.c sim_stall.c
    sim_tree.c sim_vfs.c sim_vfs_lock.c sim_wire.c)
target_include_directories(quorate_testlib PUBLIC ${CMAKE_SOURCE_DIR})
target_compile_definitions(quorate_testlib PRIVATE _GNU_SOURCE)
target_link_libraries(quorate_testlib PUBLIC quorate_base PRIVATE quorate_sqlite quorate_warnings)

# Each program of a build with ThreadSanitizer links this (cmake/QuorateBuild.cmake).
add_library(visible_close OBJECT EXCLUDE_FROM_ALL visible_close.c)
target_compile_definitions(visible_close PRIVATE _GNU_SOURCE)
set_property(TARGET visible_close PROPERTY LINK_LIBRARIES quorate_warnings)
