# Checks the source of the pinned SQLite, and makes sqlite3.c and sqlite3.h from it.

# sqlite_copy_checked(FROM TO): copies the files that the manifest in FROM lists. Sets `problem` if the manifest is not the pinned
# one, or a file has another hash. No other file is copied, so none can take part in the build.
function(sqlite_copy_checked from to)
    set(manifest "")
    if(EXISTS ${from}/manifest)
        file(READ ${from}/manifest manifest)
    endif()
    string(REGEX REPLACE "# Remove this line[^\n]*\n$" "" hashed "${manifest}")
    string(SHA3_256 id "${hashed}")
    if(NOT id STREQUAL sqlite_source_id)
        set(problem "it is not the source of SQLite ${QUORATE_SQLITE_PIN}" PARENT_SCOPE)
        return()
    endif()
    string(REGEX MATCHALL "\nF [^ ]+ [0-9a-f]+" lines "${hashed}")
    foreach(line ${lines})
        string(REGEX MATCH "F ([^ ]+) (.*)" ignored "${line}")
        set(name ${CMAKE_MATCH_1})
        set(expected ${CMAKE_MATCH_2})
        set(found "")
        string(LENGTH ${expected} digits)
        if(EXISTS ${from}/${name} AND digits EQUAL 40)
            file(SHA1 ${from}/${name} found)
        elseif(EXISTS ${from}/${name})
            file(SHA3_256 ${from}/${name} found)
        endif()
        if(NOT found STREQUAL expected)
            set(problem "its file ${name} is missing or changed" PARENT_SCOPE)
            return()
        endif()
        cmake_path(GET name PARENT_PATH folder)
        file(MAKE_DIRECTORY ${to}/${folder})
        file(COPY_FILE ${from}/${name} ${to}/${name})
    endforeach()
    file(WRITE ${to}/manifest "${manifest}")
    file(WRITE ${to}/manifest.uuid "${id}\n")
    string(REGEX MATCH "^[0-9]+[.][0-9]+" minor ${QUORATE_SQLITE_PIN})
    file(WRITE ${to}/manifest.tags "branch branch-${minor}\ntag release\ntag version-${QUORATE_SQLITE_PIN}\n")
    set(problem "" PARENT_SCOPE)
endfunction()

# sqlite_amalgamate(WORK FOLDER): puts sqlite3.h and sqlite3.c of WORK/source into FOLDER. SQLite's published amalgamation would not
# do: its parser lacks UPDATE ... LIMIT. The tools run on this machine, also in a cross-build.
function(sqlite_amalgamate work folder)
    message(STATUS "Making sqlite3.c of SQLite ${QUORATE_SQLITE_PIN}; this takes half a minute, once")
    # SQLite's configure refuses a path with a space, which the user's cache may have.
    execute_process(COMMAND ${CMAKE_COMMAND} -E env --unset=CC --unset=CFLAGS --unset=CPPFLAGS --unset=LDFLAGS --unset=MAKEFLAGS sh -ec [[
        source=$PWD copy=$(mktemp -d)
        trap 'rm -rf "$copy"' EXIT
        cp -R . "$copy"
        cd "$copy"
        sh configure --disable-tcl --disable-readline --update-limit
        make -j2 sqlite3.c
        cp sqlite3.c sqlite3.h sqlite3ext.h "$source"]]
        WORKING_DIRECTORY ${work}/source RESULT_VARIABLE failed OUTPUT_FILE ${work}/log ERROR_FILE ${work}/log)
    if(failed)
        set(problem "`make sqlite3.c` failed, see ${work}/log" PARENT_SCOPE)
        return()
    endif()
    file(RENAME ${work}/source/sqlite3.h ${folder}/sqlite3.h)
    file(RENAME ${work}/source/sqlite3ext.h ${folder}/sqlite3ext.h)
    file(RENAME ${work}/source/sqlite3.c ${folder}/sqlite3.c)
    file(REMOVE_RECURSE ${work})
endfunction()

# sqlite_provide(FOLDER): makes sure that FOLDER has the amalgamation, or sets `problem`.
function(sqlite_provide folder)
    set(problem "")
    file(LOCK ${folder}/lock GUARD FUNCTION)
    if(NOT EXISTS ${folder}/sqlite3.c)
        pinned_fetch(sqlite QUORATE_SQLITE_SOURCE ${folder}/work)
        if(NOT problem)
            sqlite_amalgamate(${folder}/work ${folder})
        endif()
    endif()
    set(problem "${problem}" PARENT_SCOPE)
endfunction()
