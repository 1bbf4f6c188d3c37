# What `cmake --install` puts where, and how other builds find it.
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)

# The package is found wherever it is put: its prefix is relative to its own place.
file(RELATIVE_PATH QUORATE_PC_TO_PREFIX /${CMAKE_INSTALL_LIBDIR}/pkgconfig /)
# What a static program links besides: each library by its name, for pkg-config and CMake.
get_target_property(archive_libraries quorate_static INTERFACE_LINK_LIBRARIES)
set(QUORATE_STATIC_LIBRARIES "")
foreach(library ${archive_libraries})
    if(library MATCHES "/lib([^/]+)\\.(so|a)$" AND NOT CMAKE_MATCH_1 STREQUAL quorate)
        list(APPEND QUORATE_STATIC_LIBRARIES -l${CMAKE_MATCH_1})
    endif()
endforeach()
list(APPEND QUORATE_STATIC_LIBRARIES -lpthread -lm)
list(JOIN QUORATE_STATIC_LIBRARIES " " QUORATE_PC_PRIVATE)
configure_file(quorate.pc.in quorate.pc @ONLY)
configure_file(quorateConfig.cmake.in quorateConfig.cmake @ONLY)
write_basic_package_version_file(quorateConfigVersion.cmake COMPATIBILITY AnyNewerVersion)

target_include_directories(libquorate INTERFACE $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
set_target_properties(libquorate PROPERTIES EXPORT_NAME quorate)

# Each component is a package: debian/packages.cmake.
install(TARGETS libquorate EXPORT quorateTargets LIBRARY COMPONENT library NAMELINK_COMPONENT dev)
set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME dev)
install(FILES ${PROJECT_BINARY_DIR}/lib/libquorate.a DESTINATION ${CMAKE_INSTALL_LIBDIR})
install(FILES ../node/quorate.h ../node/quorate_sqlite3.h ../node/quorate_test.h DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/quorate.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
install(EXPORT quorateTargets NAMESPACE quorate:: DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/quorate)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/quorateConfig.cmake ${CMAKE_CURRENT_BINARY_DIR}/quorateConfigVersion.cmake
    DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/quorate)

function(install_unit UNIT UNIT_ETC UNIT_STATE UNIT_PRIVATE_USERS UNIT_DESCRIPTION)
    configure_file(quorated.service.in ${UNIT}.service @ONLY)
    install(FILES ${CMAKE_CURRENT_BINARY_DIR}/${UNIT}.service DESTINATION lib/systemd/system COMPONENT server)
endfunction()

if(QUORATE_PROGRAMS)
    install(TARGETS quorated COMPONENT server)
    install(TARGETS quorate COMPONENT client)
    install(TARGETS quorate_file DESTINATION lib/quorate COMPONENT client)
    install(FILES ${PROJECT_SOURCE_DIR}/clients/file/preload.cjs ${PROJECT_SOURCE_DIR}/clients/file/preload.rb
        DESTINATION lib/quorate COMPONENT client)
    install_unit(quorated /etc/quorate quorate no "Quorate node")
    install_unit(quorated@ /etc/quorate/%i quorate-%i yes "Quorate node of the database %i")
    # The pages that messages name, with the files that they link to. Either package can be installed alone.
    # Messages of earlier releases name pages that have moved. Each of these gets a line that forwards.
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS moved_pages.txt)
    file(STRINGS moved_pages.txt moves)
    set(forwarding "")
    foreach(move ${moves})
        separate_arguments(move)
        list(POP_FRONT move old new)
        file(CONFIGURE OUTPUT moved/${old} CONTENT "Moved to [${new}](${new}).\n")
        list(APPEND forwarding ${CMAKE_CURRENT_BINARY_DIR}/moved/${old})
    endforeach()
    foreach(component server client)
        install(FILES ${forwarding} DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/quorate-${component}/docs COMPONENT ${component})
        install(CODE "set(PAGES_DIR \"${CMAKE_INSTALL_DATADIR}/doc/quorate-${component}\")" COMPONENT ${component})
        install(SCRIPT install_pages.cmake COMPONENT ${component})
    endforeach()
    add_subdirectory(generate)
    if(EXISTS /etc/debian_version)
        include(debian/packages.cmake)
    endif()
endif()
