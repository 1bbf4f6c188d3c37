foreach(test args fields latencies progress process records reply text time_option)
    quorate_test(cli_${test}_test LABEL unit SOURCES cli/${test}_test.c LINKS quorate_cli)
endforeach()
quorate_test(cli_splitter_test LABEL unit SOURCES cli/splitter_test.c LINKS quorate_cli quorate_storage)
foreach(test cell deb822 doctor history insert local moment parameters)
    quorate_test(cli_${test}_test LABEL unit SOURCES cli/${test}_test.c LINKS quorate_cli PkgConfig::JANSSON)
endforeach()
quorate_test(cli_loader_test LABEL unit SOURCES cli/loader_test.c cli/fake_node.c LINKS quorate_cli PkgConfig::JANSSON Threads::Threads)
quorate_test(cli_wire_test LABEL unit SOURCES cli/wire_test.c cli/fake_node.c LINKS quorate_cli Threads::Threads ${CMAKE_DL_LIBS})
quorate_test(cli_restore_race_test LABEL unit SOURCES cli/restore_race_test.c
    LINKS quorate_cli quorate_cluster PkgConfig::SQLITE)
quorate_test(cli_restore_database_test LABEL unit SOURCES cli/restore_database_test.c
    LINKS quorate_cli quorate_node quorate_cluster storage_kit)
quorate_test(cli_backup_log_text_test LABEL unit SOURCES cli/backup_log_text_test.c LINKS quorate_cli storage_kit)
