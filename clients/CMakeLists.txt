set(library libquorate-file.so)
quorate_folder(clients EXCEPT file/entry.c file/intercept.c LINKS quorate_base PRIVATE quorate_backup quorate_stores quorate_env Threads::Threads PkgConfig::CURL PkgConfig::JANSSON PkgConfig::SODIUM PkgConfig::XXHASH ${HTTP_PARSER_LIBRARY})
# The library takes SQLite's header, and never its code.
target_include_directories(quorate_clients PUBLIC $<TARGET_PROPERTY:quorate_sqlite,INTERFACE_INCLUDE_DIRECTORIES>)
target_include_directories(quorate_clients SYSTEM PUBLIC ${CURL_INCLUDE_DIRS})
target_compile_definitions(quorate_clients PUBLIC QUORATE_FILE_LIBRARY="${library}")

# `quorate run` finds it in ../lib/quorate. It needs only the C library, shows only its entry point and the functions that it replaces, and stays loaded for its threads.
add_library(quorate_file MODULE file/entry.c file/intercept.c)
set_source_files_properties(file/intercept.c PROPERTIES COMPILE_OPTIONS "-fno-sanitize=all;-fno-lto")
set_target_properties(quorate_file PROPERTIES PREFIX "" SUFFIX "" OUTPUT_NAME ${library} LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib/quorate)
target_compile_definitions(quorate_file PRIVATE _GNU_SOURCE)
target_link_libraries(quorate_file PRIVATE quorate_clients quorate_warnings)
target_link_options(quorate_file PRIVATE -Wl,--as-needed,--exclude-libs=ALL,-z,nodelete)
# With a soname, a program under `quorate run` can load it as an extension without knowing its folder.
target_link_options(quorate_file PRIVATE -Wl,-soname,${library})
foreach(script preload.cjs preload.rb)
    configure_file(file/${script} ${PROJECT_BINARY_DIR}/lib/quorate/${script} COPYONLY)
endforeach()
