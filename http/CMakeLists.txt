# The HTTP parser: llhttp where the distribution has it, else its predecessor, which comes without a pkg-config file.
find_path(LLHTTP_INCLUDE llhttp.h)
find_library(LLHTTP_LIBRARY llhttp)
add_library(quorate_http_parser INTERFACE)
if(LLHTTP_INCLUDE AND LLHTTP_LIBRARY)
    target_compile_definitions(quorate_http_parser INTERFACE QUORATE_LLHTTP)
    target_include_directories(quorate_http_parser SYSTEM INTERFACE ${LLHTTP_INCLUDE})
    target_link_libraries(quorate_http_parser INTERFACE ${LLHTTP_LIBRARY})
else()
    find_path(HTTP_PARSER_INCLUDE http_parser.h REQUIRED)
    find_library(HTTP_PARSER_LIBRARY http_parser REQUIRED)
    target_include_directories(quorate_http_parser SYSTEM INTERFACE ${HTTP_PARSER_INCLUDE})
    target_link_libraries(quorate_http_parser INTERFACE ${HTTP_PARSER_LIBRARY})
endif()

quorate_folder(http
    LINKS quorate_base quorate_storage quorate_cluster quorate_stores PkgConfig::UV
    PRIVATE quorate_env quorate_snapshots quorate_http_parser PkgConfig::JANSSON PkgConfig::XXHASH PkgConfig::ZLIB PkgConfig::CRYPTO PkgConfig::SODIUM PkgConfig::XCRYPT m)
