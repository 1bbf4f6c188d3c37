quorate_folder(library LINKS quorate_node quorate_stores PRIVATE PkgConfig::JANSSON PkgConfig::XXHASH)

# What embedders link, as quorate::quorate: everything above in one library that shows only quorate.h.
set(public ${PROJECT_BINARY_DIR}/include)
file(MAKE_DIRECTORY ${public})
foreach(header quorate.h quorate_sqlite3.h quorate_test.h)
    file(CREATE_LINK ${PROJECT_SOURCE_DIR}/node/${header} ${public}/${header} SYMBOLIC)
endforeach()
target_include_directories(quorate_library PUBLIC $<BUILD_INTERFACE:${public}>) # quorate_test.h includes <quorate.h>
add_library(libquorate SHARED $<TARGET_OBJECTS:quorate_library>)
set_target_properties(libquorate PROPERTIES OUTPUT_NAME quorate VERSION ${PROJECT_VERSION} SOVERSION 0
    LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)
target_include_directories(libquorate INTERFACE $<BUILD_INTERFACE:${public}>)
target_link_libraries(libquorate PRIVATE quorate_library)
# A thread that waits for a name server may be left behind: its code must stay when the program unloads the library.
target_link_options(libquorate PRIVATE -Wl,-z,nodelete -Wl,--version-script=${PROJECT_SOURCE_DIR}/packaging/libquorate.map)
set_target_properties(libquorate PROPERTIES LINK_DEPENDS ${PROJECT_SOURCE_DIR}/packaging/libquorate.map)

# The same as an archive: one object whose other names are local, so that a program may use them, too.
set(parts quorate_node quorate_http quorate_backup quorate_stores quorate_env quorate_cluster quorate_raft_glue
    quorate_snapshots quorate_storage quorate_base quorate_sqlite)
if(TARGET quorate_raft)
    list(APPEND parts quorate_raft)
endif()
set(archive ${PROJECT_BINARY_DIR}/lib/libquorate.a)
list(TRANSFORM parts REPLACE "(.+)" "$<TARGET_FILE:\\1>" OUTPUT_VARIABLE part_files)
add_custom_command(OUTPUT ${archive}
    COMMAND ${CMAKE_COMMAND} -E make_directory ${PROJECT_BINARY_DIR}/lib
    COMMAND ${CMAKE_COMMAND} -E rm -f ${archive}
    COMMAND ${CMAKE_LINKER} -r -o quorate.o $<TARGET_OBJECTS:quorate_library> --start-group ${part_files} --end-group
    COMMAND ${CMAKE_OBJCOPY} --wildcard --keep-global-symbol=quorate_* quorate.o
    COMMAND ${CMAKE_AR} rcs ${archive} quorate.o
    DEPENDS quorate_library ${parts}
    COMMAND_EXPAND_LISTS VERBATIM)
add_custom_target(quorate_archive ALL DEPENDS ${archive})
add_library(quorate_static INTERFACE)
add_dependencies(quorate_static quorate_archive)
target_include_directories(quorate_static INTERFACE ${public})
target_link_libraries(quorate_static INTERFACE ${archive} ${RAFT_LINK_LIBRARIES}
    ${UV_LINK_LIBRARIES} ${URING_LINK_LIBRARIES} ${LZ4_LINK_LIBRARIES} ${XXHASH_LINK_LIBRARIES} ${PCRE2_LINK_LIBRARIES} ${SSL_LINK_LIBRARIES}
    ${CRYPTO_LINK_LIBRARIES} ${SODIUM_LINK_LIBRARIES} ${XCRYPT_LINK_LIBRARIES} ${ZLIB_LINK_LIBRARIES} ${JANSSON_LINK_LIBRARIES}
    ${EXPAT_LINK_LIBRARIES} ${HTTP_PARSER_LIBRARY} Threads::Threads m)

add_library(quorate::static ALIAS quorate_static)
if(DEFINED BUILD_SHARED_LIBS AND NOT BUILD_SHARED_LIBS)
    add_library(quorate::quorate ALIAS quorate_static)
else()
    add_library(quorate::quorate ALIAS libquorate)
endif()
