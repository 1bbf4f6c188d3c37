# Manual pages and shell completions, written from the tables of the programs.
add_executable(quorate-generate main.c manual.c completion.c)
target_include_directories(quorate-generate PRIVATE ${PROJECT_SOURCE_DIR})
target_compile_definitions(quorate-generate PRIVATE _GNU_SOURCE)
target_link_libraries(quorate-generate PRIVATE quorate_node quorate_cli quorate_warnings)

set(pages quorated.8 quorate.1)
set(completions quorate.bash _quorate quorate.fish)
file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/quorated.ini.5 ".so man8/quorated.8\n")
string(TIMESTAMP date "%Y-%m-%d" UTC)
add_custom_command(OUTPUT ${pages} quorated.8.gz quorate.1.gz quorated.ini.5.gz ${completions}
    COMMAND quorate-generate . ${date}
    COMMAND gzip -9nkf ${pages} quorated.ini.5
    DEPENDS quorate-generate VERBATIM)
add_custom_target(quorate_manual ALL DEPENDS ${pages})

set(here ${CMAKE_CURRENT_BINARY_DIR})
install(FILES ${here}/quorated.8.gz DESTINATION ${CMAKE_INSTALL_MANDIR}/man8 COMPONENT server)
install(FILES ${here}/quorated.ini.5.gz DESTINATION ${CMAKE_INSTALL_MANDIR}/man5 COMPONENT server)
install(FILES ${here}/quorate.1.gz DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT client)
install(FILES ${here}/quorate.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME quorate
    COMPONENT client)
install(FILES ${here}/quorate.fish DESTINATION ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d COMPONENT client)
# Debian's zsh looks for completions of packages elsewhere than for those that an administrator installs.
set(zsh site-functions)
if(CMAKE_INSTALL_PREFIX STREQUAL /usr)
    set(zsh vendor-completions)
endif()
install(FILES ${here}/_quorate DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/${zsh} COMPONENT client)
