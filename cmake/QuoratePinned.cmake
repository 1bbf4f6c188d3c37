# Gets the source of a pinned library, and compiles it once for all builds of a user.
#
# The pin NAME has these variables, and the function NAME_copy_checked(FROM TO). That function checks the unpacked files in FROM against
# the pin and copies them to TO, or sets `problem`. So each place gets the same check, and a host may repack its archive.
#
#   NAME_title                              the library and its version, for messages
#   NAME_debian_folder, NAME_debian_file    the archive in Debian's pool
#   NAME_debian_sha256                      its checksum, because a mirror may use plain HTTP
#   NAME_site, NAME_site_file               the archive on upstream's site

# pinned_cache(NAME OUT): the folder NAME in the user's cache, or in the build's own folder if that cannot be written.
function(pinned_cache name out)
    set(cache $ENV{XDG_CACHE_HOME})
    if(NOT IS_ABSOLUTE "${cache}")
        set(cache $ENV{HOME}/.cache)
    endif()
    set(folder ${cache}/quorate/${name})
    execute_process(COMMAND sh -c "mkdir -p \"$0\" && test -w \"$0\"" ${folder} RESULT_VARIABLE failed ERROR_QUIET)
    if(failed)
        set(folder ${CMAKE_CURRENT_BINARY_DIR}/${name})
    endif()
    set(${out} ${folder} PARENT_SCOPE)
endfunction()

# pinned_take(NAME PLACE WORK): fills WORK/source from PLACE, which is an archive or an unpacked one. Sets `problem`.
function(pinned_take name place work)
    file(REMOVE_RECURSE ${work}/unpacked ${work}/source)
    if(NOT IS_DIRECTORY ${place})
        # The archive is not checked yet, and CMake would follow its links out of the folder.
        execute_process(COMMAND ${CMAKE_COMMAND} -E tar tvf ${place} OUTPUT_VARIABLE entries ERROR_QUIET)
        if("\n${entries}" MATCHES "\n[^-d]| link to | /|[ /][.][.]/")
            set(problem "it has a link, a special file, or a path outside its folder" PARENT_SCOPE)
            return()
        endif()
        file(MAKE_DIRECTORY ${work}/unpacked)
        execute_process(COMMAND ${CMAKE_COMMAND} -E tar xf ${place} WORKING_DIRECTORY ${work}/unpacked OUTPUT_QUIET ERROR_QUIET)
        file(GLOB place ${work}/unpacked/*)
        if(NOT IS_DIRECTORY "${place}") # the files are not in one top folder
            set(place ${work}/unpacked)
        endif()
    endif()
    cmake_language(CALL ${name}_copy_checked ${place} ${work}/source)
    set(problem "${problem}" PARENT_SCOPE)
endfunction()

# pinned_take_named(NAME FOLDER WORK): from the folder that the user names. It has one of the two archives, or is the source itself.
function(pinned_take_named name folder work)
    set(problem "there is no such folder")
    if(EXISTS ${folder})
        pinned_take(${name} ${folder} ${work})
    endif()
    foreach(file ${${name}_debian_file} ${${name}_site_file})
        if(problem AND EXISTS ${folder}/${file})
            pinned_take(${name} ${folder}/${file} ${work})
            if(problem)
                set(problem "${file}: ${problem}")
            endif()
        endif()
    endforeach()
    set(problem "${problem}" PARENT_SCOPE)
endfunction()

# pinned_mirrors(OUT): this machine's mirrors of Debian. Without package lists, as in most containers, apt does not know whose its
# sources are: then all count.
function(pinned_mirrors out)
    set(ask apt-get indextargets --format "$(REPO_URI)" "Created-By: Packages")
    execute_process(COMMAND ${ask} "Origin: Debian" "Label: Debian" OUTPUT_VARIABLE mirrors ERROR_QUIET)
    if(NOT mirrors)
        execute_process(COMMAND ${ask} --no-release-info OUTPUT_VARIABLE mirrors ERROR_QUIET)
    endif()
    string(REGEX MATCHALL "[^\n]*[^/\n]" mirrors "${mirrors}")
    list(REMOVE_DUPLICATES mirrors)
    set(${out} ${mirrors} PARENT_SCOPE)
endfunction()

# pinned_take_from_debian(NAME WORK): apt fetches the file, so its proxy and logins apply. That needs no root.
function(pinned_take_from_debian name work)
    set(file ${${name}_debian_file})
    set(problem "this machine has no mirror of Debian")
    pinned_mirrors(mirrors)
    foreach(mirror ${mirrors})
        execute_process(COMMAND /usr/lib/apt/apt-helper -o APT::Sandbox::User=root -o Acquire::Retries=0 -o Acquire::http::Timeout=20
            download-file ${mirror}/pool/main/${${name}_debian_folder}/${file} ${work}/${file} SHA256:${${name}_debian_sha256}
            RESULT_VARIABLE failed OUTPUT_QUIET ERROR_QUIET)
        set(problem "the mirror of Debian does not give ${file}")
        if(NOT failed)
            pinned_take(${name} ${work}/${file} ${work})
            break()
        endif()
    endforeach()
    set(problem "${problem}" PARENT_SCOPE)
endfunction()

function(pinned_take_from_site name work)
    set(file ${${name}_site_file})
    file(DOWNLOAD ${${name}_site}/${file} ${work}/${file} STATUS status TLS_VERIFY ON INACTIVITY_TIMEOUT 20 TIMEOUT 300)
    list(POP_FRONT status failed problem)
    if(NOT failed)
        pinned_take(${name} ${work}/${file} ${work})
    endif()
    if(problem)
        set(problem "${${name}_site}/${file}: ${problem}")
    endif()
    set(problem "${problem}" PARENT_SCOPE)
endfunction()

# pinned_fetch(NAME OPTION WORK): fills WORK/source, or sets `problem`. It takes the folder that OPTION names, in the cache of CMake or in
# the environment; without one, the mirror, and then the site. A wrong folder is an error, because the user expects it to be used.
function(pinned_fetch name option work)
    set(named "${${option}}")
    if(NOT named)
        set(named "$ENV{${option}}")
    endif()
    file(REMOVE_RECURSE ${work})
    file(MAKE_DIRECTORY ${work})
    if(named)
        cmake_path(ABSOLUTE_PATH named)
        pinned_take_named(${name} ${named} ${work})
        if(problem)
            message(FATAL_ERROR "${option}: ${named}: ${problem}. Name a folder that has ${${name}_debian_file} or ${${name}_site_file}")
        endif()
    else()
        message(STATUS "Fetching the source of ${${name}_title}")
        pinned_take_from_debian(${name} ${work})
        if(problem)
            set(first "${problem}")
            pinned_take_from_site(${name} ${work})
        endif()
        if(problem)
            set(problem "${first}; ${problem}")
        endif()
    endif()
    set(problem "${problem}" PARENT_SCOPE)
endfunction()

# pinned_library(NAME FOLDER SOURCES FILE... FLAGS FLAG...)
#
# The static library quorate_NAME, of these files of the cache FOLDER. All kinds of builds share its one object file, so the tests run
# the code that ships. No flag of the build reaches it.
function(pinned_library name folder)
    cmake_parse_arguments(arg "" "" "SOURCES;FLAGS" ${ARGN})
    set(flags -O2 -g1 -fPIC -fvisibility=hidden ${arg_FLAGS})
    if(CMAKE_C_COMPILER_TARGET)
        list(APPEND flags --target=${CMAKE_C_COMPILER_TARGET})
    endif()
    if(CMAKE_SYSROOT)
        list(APPEND flags --sysroot=${CMAKE_SYSROOT})
    endif()
    string(SHA1 key "${arg_SOURCES} ${CMAKE_C_COMPILER} ${CMAKE_C_COMPILER_VERSION} ${CMAKE_SYSTEM_PROCESSOR} ${flags}")
    list(TRANSFORM arg_SOURCES PREPEND ${folder}/)
    set(archive ${CMAKE_CURRENT_BINARY_DIR}/lib${name}-${key}.a)
    add_custom_command(OUTPUT ${archive}
        COMMAND ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/compile_once ${folder}/${key}.o
            ${CMAKE_C_COMPILER} ${flags} -ffile-prefix-map=${folder}=${name} -r -nostdlib ${arg_SOURCES}
        COMMAND ${CMAKE_AR} rcs ${archive} ${folder}/${key}.o
        COMMENT "Building ${${name}_title}" VERBATIM)
    add_custom_target(quorate_${name}_archive DEPENDS ${archive})
    add_library(quorate_${name} STATIC IMPORTED GLOBAL)
    set_target_properties(quorate_${name} PROPERTIES IMPORTED_LOCATION ${archive})
    # Ninja sees by itself that a link needs the file, and compiles the other sources meanwhile. A dependency would make them wait.
    if(NOT CMAKE_GENERATOR MATCHES Ninja)
        add_dependencies(quorate_${name} quorate_${name}_archive)
    endif()
endfunction()
