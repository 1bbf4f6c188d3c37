# Which SQLite there is inside. By default the system's. With QUORATE_SQLITE_AMALGAMATION it is built from a sqlite3.c,
# which no other part of the process sees: for a newer version than the system's, and for programs that have a copy of
# their own. Both are linked as PkgConfig::SQLITE.

set(QUORATE_SQLITE_AMALGAMATION "" CACHE PATH "Directory of the sqlite3.c and sqlite3.h to build in (default: the system's SQLite)")

if(NOT QUORATE_SQLITE_AMALGAMATION)
    pkg_check_modules(SQLITE REQUIRED IMPORTED_TARGET sqlite3>=3.40)
    return()
endif()

get_filename_component(sqlite ${QUORATE_SQLITE_AMALGAMATION} ABSOLUTE)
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

# What decides results is as Debian has it (storage/sql/build.h), so that members with either can work together if their
# versions are equal.
set(options
    SQLITE_ENABLE_COLUMN_METADATA SQLITE_ENABLE_DBSTAT_VTAB SQLITE_ENABLE_FTS3 SQLITE_ENABLE_FTS3_PARENTHESIS
    SQLITE_ENABLE_FTS3_TOKENIZER SQLITE_ENABLE_FTS4 SQLITE_ENABLE_FTS5 SQLITE_ENABLE_LOAD_EXTENSION
    SQLITE_ENABLE_MATH_FUNCTIONS SQLITE_ENABLE_PREUPDATE_HOOK SQLITE_ENABLE_RTREE SQLITE_ENABLE_SESSION
    SQLITE_ENABLE_STMTVTAB SQLITE_ENABLE_UNLOCK_NOTIFY SQLITE_LIKE_DOESNT_MATCH_BLOBS
    SQLITE_MAX_DEFAULT_PAGE_SIZE=32768 SQLITE_MAX_SCHEMA_RETRY=25 SQLITE_MAX_VARIABLE_NUMBER=250000
    SQLITE_OMIT_LOOKASIDE SQLITE_SECURE_DELETE SQLITE_SOUNDEX SQLITE_TEMP_STORE=1 SQLITE_THREADSAFE=1 SQLITE_USE_URI=1
    HAVE_ISNAN=1 HAVE_USLEEP=1)
# UPDATE ... LIMIT needs a parser that was made for it: most sqlite3.c have none.
file(STRINGS ${sqlite}/sqlite3.c limited REGEX "^#define SQLITE_UDL_CAPABLE_PARSER" LIMIT_COUNT 1)
if(limited)
    list(APPEND options SQLITE_ENABLE_UPDATE_DELETE_LIMIT)
endif()

add_library(quorate_sqlite STATIC ${sqlite}/sqlite3.c)
target_compile_definitions(quorate_sqlite PRIVATE ${options})
target_compile_options(quorate_sqlite PRIVATE -w)
set_target_properties(quorate_sqlite PROPERTIES C_VISIBILITY_PRESET hidden)
target_include_directories(quorate_sqlite PUBLIC ${sqlite})
target_link_libraries(quorate_sqlite PRIVATE Threads::Threads ${CMAKE_DL_LIBS} m)
add_library(PkgConfig::SQLITE ALIAS quorate_sqlite)
message(STATUS "SQLite is built from ${sqlite}/sqlite3.c")
