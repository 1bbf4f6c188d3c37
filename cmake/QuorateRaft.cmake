# Which libraft a build links, as PkgConfig::RAFT: the system's if that has the pinned version, else one that is built in from the pinned
# source. That one is the target quorate_raft. Its source is unchanged, and `raft_licence` is the file with its terms.

include(${CMAKE_CURRENT_LIST_DIR}/QuoratePinned.cmake)
include(${CMAKE_CURRENT_LIST_DIR}/QuorateRaftPin.cmake)

option(QUORATE_STATIC_RAFT "Build libraft in, also if the system has it" OFF)
set(QUORATE_RAFT_SOURCE "" CACHE PATH "Folder with the source of the pinned libraft (default: from the environment, or it is downloaded)")

# raft_copy_checked(FROM TO): copies the files in FROM, except Git's own. Sets `problem` unless they are exactly the pinned ones.
function(raft_copy_checked from to)
    set(problem "it is not the source of ${raft_title}")
    if(NOT EXISTS ${from}/include/raft.h.in)
        return(PROPAGATE problem)
    endif()
    file(GLOB_RECURSE names RELATIVE ${from} ${from}/*)
    list(FILTER names EXCLUDE REGEX "^[.]git(/|$)")
    set(sums "")
    foreach(name IN LISTS names)
        if(IS_SYMLINK "${from}/${name}" OR NOT EXISTS "${from}/${name}")
            string(APPEND problem ": ${name} is a link, or has an unusable name")
            return(PROPAGATE problem)
        endif()
        file(SHA256 "${from}/${name}" sum)
        string(APPEND sums "${sum}  ${name}\n")
    endforeach()
    string(SHA256 found "${sums}")
    if(NOT found STREQUAL raft_files_sha256)
        string(APPEND problem ": a file is changed, added or missing (the files have the checksum ${found}, not ${raft_files_sha256})")
        return(PROPAGATE problem)
    endif()
    foreach(name IN LISTS names)
        cmake_path(GET name PARENT_PATH folder)
        file(MAKE_DIRECTORY ${to}/${folder})
        file(COPY_FILE ${from}/${name} ${to}/${name})
    endforeach()
    set(problem "" PARENT_SCOPE)
endfunction()

# raft_provide(FOLDER): makes sure that FOLDER/source has the source, with the header that its own build would make.
function(raft_provide folder)
    file(LOCK ${folder}/lock GUARD FUNCTION)
    if(EXISTS ${folder}/source)
        return()
    endif()
    set(work ${folder}/work)
    pinned_fetch(raft QUORATE_RAFT_SOURCE ${work})
    if(problem)
        message(FATAL_ERROR "${raft_title} cannot be built in: ${problem}. "
            "Put ${raft_site_file} into a folder, and name that in QUORATE_RAFT_SOURCE")
    endif()
    file(READ ${work}/source/include/raft.h.in header)
    string(REPLACE "@enable_v0@" "" header "${header}") # as in Debian's package
    file(WRITE ${work}/source/include/raft.h "${header}")
    file(RENAME ${work}/source ${folder}/source)
    file(REMOVE_RECURSE ${work})
endfunction()

function(raft_use_pinned)
    pinned_cache(raft-${QUORATE_RAFT_PIN} folder)
    raft_provide(${folder})
    # Only the consensus core: not its I/O for libuv, nor the fixture of its tests.
    file(GLOB sources RELATIVE ${folder} ${folder}/source/src/*.c)
    list(FILTER sources EXCLUDE REGEX "/(uv[^/]*|fixture|syscall)[.]c$")
    pinned_library(raft ${folder} SOURCES ${sources} FLAGS -std=c11 -D_GNU_SOURCE -DRAFT_API= -fstack-protector-strong -w)
    set_target_properties(quorate_raft PROPERTIES INTERFACE_INCLUDE_DIRECTORIES ${folder}/source/include)
    add_library(PkgConfig::RAFT ALIAS quorate_raft)
    set(raft_licence ${folder}/source/LICENSE PARENT_SCOPE)
endfunction()

# The driver compiles only against this version (docs/internals/decisions/0001-pure-core-own-log.md).
if(NOT QUORATE_STATIC_RAFT)
    unset(RAFT_FOUND CACHE) # the package may have gone since the last run
    pkg_check_modules(RAFT QUIET IMPORTED_TARGET raft=${QUORATE_RAFT_PIN})
endif()
if(NOT TARGET PkgConfig::RAFT)
    set(RAFT_LINK_LIBRARIES "")
    raft_use_pinned()
endif()
