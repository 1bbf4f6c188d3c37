# Builds the pinned SQLite (docs/internals/sqlite.md) as the target quorate_sqlite. No other part of the process sees its functions.

include(${CMAKE_CURRENT_LIST_DIR}/QuoratePinned.cmake)
include(${CMAKE_CURRENT_LIST_DIR}/QuorateSqlitePin.cmake)
include(${CMAKE_CURRENT_LIST_DIR}/QuorateSqliteSource.cmake)

set(QUORATE_SQLITE_SOURCE "" CACHE PATH "Folder with the source of the pinned SQLite (default: from the environment, or it is downloaded)")

# What decides results is as Debian has it.
set(sqlite_options
    SQLITE_ENABLE_COLUMN_METADATA SQLITE_ENABLE_DBSTAT_VTAB SQLITE_ENABLE_FTS3 SQLITE_ENABLE_FTS3_PARENTHESIS
    SQLITE_ENABLE_FTS3_TOKENIZER SQLITE_ENABLE_FTS4 SQLITE_ENABLE_FTS5 SQLITE_ENABLE_LOAD_EXTENSION
    SQLITE_ENABLE_MATH_FUNCTIONS SQLITE_ENABLE_PREUPDATE_HOOK SQLITE_ENABLE_RTREE SQLITE_ENABLE_STMTVTAB
    SQLITE_LIKE_DOESNT_MATCH_BLOBS SQLITE_MAX_DEFAULT_PAGE_SIZE=32768 SQLITE_MAX_SCHEMA_RETRY=25 SQLITE_MAX_VARIABLE_NUMBER=250000
    SQLITE_SECURE_DELETE SQLITE_SOUNDEX SQLITE_TEMP_STORE=1 SQLITE_THREADSAFE=1 SQLITE_USE_URI=1 HAVE_ISNAN=1 HAVE_USLEEP=1)

# sqlite_apply(PATCH): changes the variable `source`. The old lines of each hunk must occur exactly once. Line numbers are ignored.
function(sqlite_apply patch)
    file(READ ${patch} rest)
    while(rest MATCHES "\n@@[^\n]*(\n.*)")
        set(rest "${CMAKE_MATCH_1}")
        string(REGEX REPLACE "\n@@.*" "\n" hunk "${rest}")
        string(REGEX REPLACE "\n[+][^\n]*" "" old "${hunk}")
        string(REGEX REPLACE "\n-[^\n]*" "" new "${hunk}")
        string(REGEX REPLACE "\n[ -]" "\n" old "${old}")
        string(REGEX REPLACE "\n[ +]" "\n" new "${new}")
        string(FIND "${source}" "${old}" first)
        string(FIND "${source}" "${old}" last REVERSE)
        if(first EQUAL -1 OR NOT first EQUAL last)
            message(FATAL_ERROR "sqlite3.c must have these lines exactly once: adapt ${patch} to this version${old}")
        endif()
        string(REPLACE "${old}" "${new}" source "${source}")
    endwhile()
    set(source "${source}" PARENT_SCOPE)
endfunction()

# sqlite_patch(FOLDER OUT): the name of a copy of FOLDER/sqlite3.c with the changes in sqlite_patches/, for which SQLite has no options.
function(sqlite_patch folder out)
    file(GLOB patches CONFIGURE_DEPENDS ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/sqlite_patches/*.patch)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${patches})
    file(READ ${folder}/sqlite3.c source)
    foreach(patch ${patches})
        sqlite_apply(${patch})
    endforeach()
    string(SHA1 key "${source}")
    set(name sqlite3-${key}.c)
    file(LOCK ${folder}/lock GUARD FUNCTION)
    if(NOT EXISTS ${folder}/${name})
        file(WRITE ${folder}/${name}.new "${source}")
        file(RENAME ${folder}/${name}.new ${folder}/${name})
    endif()
    set(${out} ${name} PARENT_SCOPE)
endfunction()

function(sqlite_use_pinned folder)
    list(APPEND sqlite_options SQLITE_ENABLE_UPDATE_DELETE_LIMIT
        SQLITE_ALLOW_ROWID_IN_VIEW # as in Debian: `SELECT rowid FROM a_view` gives NULL, and no error
        SQLITE_ENABLE_DBPAGE_VTAB # only for storage/sqlite/page_writer.h
        SQLITE_DIRECT_OVERFLOW_READ=0 # it reads parts of pages, whose checksums cannot be checked
        HAVE_FDATASYNC=1 HAVE_GMTIME_R=1 HAVE_LOCALTIME_R=1 HAVE_STRCHRNUL=1)
    list(TRANSFORM sqlite_options PREPEND -D)
    sqlite_patch(${folder} source)
    # A fused multiply-add would round reals differently on arm64 than on x86-64.
    pinned_library(sqlite ${folder} SOURCES ${source} FLAGS -ffp-contract=off -fstack-protector-strong -w ${sqlite_options})
    set_target_properties(quorate_sqlite PROPERTIES INTERFACE_INCLUDE_DIRECTORIES ${folder})
    target_link_libraries(quorate_sqlite INTERFACE Threads::Threads ${CMAKE_DL_LIBS} m)
endfunction()

# Who asks for another SQLite must not get this one unnoticed: the nodes' data may have to switch.
if(QUORATE_SQLITE STREQUAL system OR QUORATE_SQLITE_AMALGAMATION)
    message(FATAL_ERROR "Quorate builds only with SQLite ${QUORATE_SQLITE_PIN}. Configure with --fresh, and without QUORATE_SQLITE and "
        "QUORATE_SQLITE_AMALGAMATION. For nodes of such a build, see docs/run/upgrade.md")
endif()
pinned_cache(sqlite-${QUORATE_SQLITE_PIN} sqlite_folder)
sqlite_provide(${sqlite_folder})
if(problem)
    message(FATAL_ERROR "SQLite ${QUORATE_SQLITE_PIN} cannot be built in: ${problem}. "
        "Put ${sqlite_site}/${sqlite_site_file} into a folder, and name that in QUORATE_SQLITE_SOURCE")
endif()
sqlite_use_pinned(${sqlite_folder})
