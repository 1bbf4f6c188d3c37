# Which SQLite there is inside (docs/internals/sqlite.md). Each is linked as PkgConfig::SQLITE. One that is built in is the target
# quorate_sqlite, and no other part of the process sees its functions.

include(${CMAKE_CURRENT_LIST_DIR}/QuoratePinned.cmake)
include(${CMAKE_CURRENT_LIST_DIR}/QuorateSqlitePin.cmake)
include(${CMAKE_CURRENT_LIST_DIR}/QuorateSqliteSource.cmake)

set(QUORATE_SQLITE auto CACHE STRING "system: link the system's SQLite; pinned: build ${QUORATE_SQLITE_PIN} in; auto: the pinned one if its source can be had")
set(QUORATE_SQLITE_SOURCE "" CACHE PATH "Folder with the source of the pinned SQLite (default: from the environment, or it is downloaded)")
set(QUORATE_SQLITE_AMALGAMATION "" CACHE PATH "Folder of another sqlite3.c and sqlite3.h to build in")

# What decides results is as Debian has it.
set(sqlite_options
    SQLITE_ENABLE_COLUMN_METADATA SQLITE_ENABLE_DBSTAT_VTAB SQLITE_ENABLE_FTS3 SQLITE_ENABLE_FTS3_PARENTHESIS
    SQLITE_ENABLE_FTS3_TOKENIZER SQLITE_ENABLE_FTS4 SQLITE_ENABLE_FTS5 SQLITE_ENABLE_LOAD_EXTENSION
    SQLITE_ENABLE_MATH_FUNCTIONS SQLITE_ENABLE_PREUPDATE_HOOK SQLITE_ENABLE_RTREE SQLITE_ENABLE_STMTVTAB
    SQLITE_LIKE_DOESNT_MATCH_BLOBS SQLITE_MAX_DEFAULT_PAGE_SIZE=32768 SQLITE_MAX_SCHEMA_RETRY=25 SQLITE_MAX_VARIABLE_NUMBER=250000
    SQLITE_SECURE_DELETE SQLITE_SOUNDEX SQLITE_TEMP_STORE=1 SQLITE_THREADSAFE=1 SQLITE_USE_URI=1 HAVE_ISNAN=1 HAVE_USLEEP=1)

function(sqlite_use_amalgamation folder)
    get_filename_component(sqlite ${folder} ABSOLUTE)
    foreach(file sqlite3.c sqlite3.h)
        if(NOT EXISTS ${sqlite}/${file})
            message(FATAL_ERROR "QUORATE_SQLITE_AMALGAMATION: there is no ${sqlite}/${file}; "
                "download \"amalgamation\" from https://www.sqlite.org/download.html")
        endif()
    endforeach()
    file(STRINGS ${sqlite}/sqlite3.h version REGEX "^#define SQLITE_VERSION_NUMBER ")
    string(REGEX REPLACE "[^0-9]" "" version "${version}")
    if(version LESS 3040000)
        message(FATAL_ERROR "QUORATE_SQLITE_AMALGAMATION: ${sqlite} is older than SQLite 3.40")
    endif()
    # With these, members with Debian's SQLite of the same version can work together with this build (storage/sql/build.h).
    list(APPEND sqlite_options SQLITE_ENABLE_SESSION SQLITE_ENABLE_UNLOCK_NOTIFY SQLITE_OMIT_LOOKASIDE)
    # UPDATE ... LIMIT needs a parser that was made for it: most sqlite3.c have none.
    file(STRINGS ${sqlite}/sqlite3.c limited REGEX "^#define SQLITE_UDL_CAPABLE_PARSER" LIMIT_COUNT 1)
    if(limited)
        list(APPEND sqlite_options SQLITE_ENABLE_UPDATE_DELETE_LIMIT)
    endif()
    add_library(quorate_sqlite STATIC ${sqlite}/sqlite3.c)
    set_target_properties(quorate_sqlite PROPERTIES C_VISIBILITY_PRESET hidden)
    set_property(TARGET quorate_sqlite PROPERTY C_STANDARD) # SQLite's own build names none
    target_include_directories(quorate_sqlite PUBLIC ${sqlite})
    target_compile_definitions(quorate_sqlite PRIVATE ${sqlite_options})
    target_compile_options(quorate_sqlite PRIVATE -w)
    message(STATUS "SQLite is built from ${sqlite}/sqlite3.c")
endfunction()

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
    set_target_properties(quorate_sqlite PROPERTIES INTERFACE_INCLUDE_DIRECTORIES ${folder} INTERFACE_COMPILE_DEFINITIONS QUORATE_PINNED_SQLITE)
endfunction()

if(NOT QUORATE_SQLITE MATCHES "^(auto|pinned|system)$")
    message(FATAL_ERROR "QUORATE_SQLITE is \"${QUORATE_SQLITE}\" (known: auto, pinned, system)")
elseif(QUORATE_SQLITE_AMALGAMATION)
    sqlite_use_amalgamation(${QUORATE_SQLITE_AMALGAMATION})
elseif(NOT QUORATE_SQLITE STREQUAL system)
    pinned_cache(sqlite-${QUORATE_SQLITE_PIN} sqlite_folder)
    sqlite_provide(${sqlite_folder})
    if(NOT problem)
        sqlite_use_pinned(${sqlite_folder})
        set(pinned_sqlite_header ${sqlite_folder}/sqlite3.h)
    elseif(QUORATE_SQLITE STREQUAL pinned)
        message(FATAL_ERROR "SQLite ${QUORATE_SQLITE_PIN} cannot be built in: ${problem}. "
            "Put ${sqlite_site_file} into a folder, and name that in QUORATE_SQLITE_SOURCE")
    else()
        message(NOTICE "This build uses the system's SQLite, not ${QUORATE_SQLITE_PIN}: ${problem}")
    endif()
endif()
if(TARGET quorate_sqlite)
    target_link_libraries(quorate_sqlite INTERFACE Threads::Threads ${CMAKE_DL_LIBS} m)
    add_library(PkgConfig::SQLITE ALIAS quorate_sqlite)
else()
    pkg_check_modules(SQLITE REQUIRED IMPORTED_TARGET sqlite3>=3.40)
endif()

# For the summary of scripts/test.
if(pinned_sqlite_header)
    set(QUORATE_SQLITE_USED pinned CACHE INTERNAL "")
elseif(QUORATE_SQLITE_AMALGAMATION)
    set(QUORATE_SQLITE_USED ${QUORATE_SQLITE_AMALGAMATION}/sqlite3.c CACHE INTERNAL "")
else()
    set(QUORATE_SQLITE_USED "the system's ${SQLITE_VERSION}" CACHE INTERNAL "")
endif()
