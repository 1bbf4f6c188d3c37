# Compiler settings, dependencies and the few functions that every folder's CMakeLists.txt uses.

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_EXTENSIONS ON)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
# Assertions stay on in every build, also in that of another project: a stopped replica is better than a wrong one.
add_compile_options(-UNDEBUG)
set(QUORATE_DEBUG_LEVEL 2 CACHE STRING "Debug information of RelWithDebInfo: 1 has functions and lines, and compiles faster; 2 also has variables")
set(CMAKE_C_FLAGS_RELWITHDEBINFO "-O2 -g${QUORATE_DEBUG_LEVEL}")
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
# Without this, such code inlines no public function, because another library might replace it.
add_compile_options(-fno-semantic-interposition)
# Links of lists are inside the objects of many types: with this assumption, a compiler may take an item out of a list and continue
# with the list's old first item.
add_compile_options(-fno-strict-aliasing)
# #embed names a file by its path in the checkout, as #include does.
add_compile_options(--embed-dir=${PROJECT_SOURCE_DIR})

set(QUORATE_SANITIZE "" CACHE STRING "Sanitizers to build with, as -fsanitize= takes them")
option(QUORATE_WERROR "Treat warnings as errors" OFF)

add_library(quorate_warnings INTERFACE)
target_compile_options(quorate_warnings INTERFACE
    -Wall -Wextra -Wshadow -Wconversion -Wstrict-prototypes -Wmissing-prototypes
    -Wimplicit-fallthrough -Wvla -Wformat=2 -Wundef)
# Rows of tables leave out their last members on purpose, such as the value of a metric. C sets those to zero. GCC accepts that in an
# array with designators, but Clang does not.
target_compile_options(quorate_warnings INTERFACE $<$<C_COMPILER_ID:Clang>:-Wno-missing-field-initializers>)
if(QUORATE_WERROR)
    target_compile_options(quorate_warnings INTERFACE -Werror)
endif()
if(QUORATE_SANITIZE)
    add_compile_options(-fsanitize=${QUORATE_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
    add_link_options(-fsanitize=${QUORATE_SANITIZE})
endif()
if(QUORATE_SANITIZE STREQUAL "thread" AND QUORATE_TESTS)
    link_libraries($<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:$<BUILD_INTERFACE:visible_close>>)
endif()
if(QUORATE_SANITIZE MATCHES "undefined")
    # UBSan's descriptors hold half a million addresses. To relocate them took nearly half of the time of a short command.
    add_link_options($<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:-no-pie>)
endif()

option(QUORATE_FUZZ "Build the fuzzers of tests/fuzz with libFuzzer; needs Clang" OFF)
if(QUORATE_FUZZ)
    add_compile_options(-fsanitize=fuzzer-no-link)
endif()

find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
include(QuorateRaft)
include(QuorateSqlite)
pkg_check_modules(XXHASH REQUIRED IMPORTED_TARGET libxxhash>=0.8)
pkg_check_modules(LZ4 REQUIRED IMPORTED_TARGET liblz4>=1.9)
pkg_check_modules(PCRE2 REQUIRED IMPORTED_TARGET libpcre2-8>=10.42)
pkg_check_modules(UV REQUIRED IMPORTED_TARGET libuv>=1.44)
pkg_check_modules(URING REQUIRED IMPORTED_TARGET liburing>=2.3)
pkg_check_modules(CRYPTO REQUIRED IMPORTED_TARGET libcrypto>=3.0)
pkg_check_modules(SSL REQUIRED IMPORTED_TARGET libssl>=3.0)
pkg_check_modules(SODIUM REQUIRED IMPORTED_TARGET libsodium>=1.0.18)
pkg_check_modules(XCRYPT REQUIRED IMPORTED_TARGET libxcrypt>=4.4)
pkg_check_modules(ZLIB REQUIRED IMPORTED_TARGET zlib>=1.2.13)
pkg_check_modules(JANSSON REQUIRED IMPORTED_TARGET jansson>=2.14)
pkg_check_modules(EXPAT REQUIRED IMPORTED_TARGET expat>=2.5)
pkg_check_modules(CURL REQUIRED IMPORTED_TARGET libcurl>=7.88)
find_library(HTTP_PARSER_LIBRARY http_parser REQUIRED) # it has no file for pkg-config
if(QUORATE_PROGRAMS)
    pkg_check_modules(EDIT REQUIRED IMPORTED_TARGET libedit)
    pkg_search_module(BSON REQUIRED IMPORTED_TARGET bson2 libbson-1.0>=1.23)
endif()
if(QUORATE_TESTS)
    pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka>=1.1.5)
endif()

# quorate_folder(NAME [EXCEPT SOURCES...] LINKS ... [PRIVATE ...])
#
# A static library quorate_NAME of all sources in this folder and below it, but for EXCEPT.
# Headers are included as "NAME/header.h", and only from folders that are linked: the include path
# of a target holds one link to its own folder and nothing else, so an upward include does not compile. LINKS are folders and
# libraries that the folder's own headers need; PRIVATE only its sources.
function(quorate_folder name)
    cmake_parse_arguments(arg "" "" "EXCEPT;LINKS;PRIVATE" ${ARGN})
    set(headers ${PROJECT_BINARY_DIR}/headers/${name})
    file(MAKE_DIRECTORY ${headers})
    file(CREATE_LINK ${CMAKE_CURRENT_SOURCE_DIR} ${headers}/${name} SYMBOLIC)
    file(GLOB_RECURSE sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.c)
    list(REMOVE_ITEM sources ${arg_EXCEPT})
    add_library(quorate_${name} STATIC ${sources})
    target_include_directories(quorate_${name} PUBLIC ${headers})
    target_compile_definitions(quorate_${name} PRIVATE _GNU_SOURCE)
    target_link_libraries(quorate_${name} PUBLIC ${arg_LINKS} PRIVATE quorate_warnings ${arg_PRIVATE})
endfunction()

# quorate_test_helpers(EXECUTABLE SOURCES...)
#
# Adds sources that are compiled once, however many tests have them. They do not see the definitions of EXECUTABLE.
function(quorate_test_helpers executable)
    foreach(source ${ARGN})
        cmake_path(ABSOLUTE_PATH source NORMALIZE)
        cmake_path(RELATIVE_PATH source BASE_DIRECTORY ${PROJECT_SOURCE_DIR} OUTPUT_VARIABLE helper)
        string(MAKE_C_IDENTIFIER ${helper} helper)
        if(NOT TARGET ${helper})
            add_library(${helper} OBJECT ${source})
            target_include_directories(${helper} PRIVATE ${PROJECT_SOURCE_DIR})
            target_compile_definitions(${helper} PRIVATE _GNU_SOURCE)
            target_link_libraries(${helper} PRIVATE quorate_warnings
                PkgConfig::CMOCKA PkgConfig::JANSSON PkgConfig::RAFT quorate_sqlite PkgConfig::SSL PkgConfig::UV)
        endif()
        target_sources(${executable} PRIVATE $<TARGET_OBJECTS:${helper}>)
    endforeach()
endfunction()

# quorate_test(NAME LABEL unit SOURCES TEST [HELPERS...] LINKS ... [COST seconds] [ARGS ...])
#
# A cmocka executable and its CTest entry. Tests are independent of each other and of fixed ports or paths.
function(quorate_test name)
    cmake_parse_arguments(arg "" "LABEL;COST" "SOURCES;LINKS;ARGS" ${ARGN})
    if(NOT arg_COST)
        set(arg_COST 120)
    endif()
    list(POP_FRONT arg_SOURCES test)
    add_executable(${name} ${test})
    quorate_test_helpers(${name} ${arg_SOURCES})
    target_include_directories(${name} PRIVATE ${CMAKE_SOURCE_DIR})
    target_compile_definitions(${name} PRIVATE _GNU_SOURCE)
    target_link_libraries(${name} PRIVATE ${arg_LINKS} unit_main quorate_warnings PkgConfig::CMOCKA)
    add_test(NAME ${name} COMMAND ${name} ${arg_ARGS})
    # The longest begin first (COST), so that no processor waits for the last one.
    set_tests_properties(${name} PROPERTIES LABELS ${arg_LABEL} COST ${arg_COST})
endfunction()

# quorate_short(TESTS...)
#
# The short run of scripts/test has these tests of the current folder, beside the unit tests. They may need only the packages of
# `scripts/install-deps --short`, and no root.
function(quorate_short)
    set_property(TEST ${ARGN} APPEND PROPERTY LABELS short)
endfunction()

# quorate_nightly_test(NAME COMMAND...)
#
# A test that takes too long for scripts/test --full. Only ctest -C nightly runs it, as scripts/nightly does in an optimized build.
function(quorate_nightly_test name)
    add_test(NAME ${name} CONFIGURATIONS nightly COMMAND ${ARGN})
    set_tests_properties(${name} PROPERTIES LABELS nightly SKIP_RETURN_CODE 77)
endfunction()

# quorate_move_to_nightly(TESTS...)
#
# scripts/test --full leaves these tests of the current folder to scripts/nightly, which runs them under ASan and UBSan. Plain ctest runs them, too.
function(quorate_move_to_nightly)
    set_property(TEST ${ARGN} APPEND PROPERTY LABELS nightly sanitized)
endfunction()
