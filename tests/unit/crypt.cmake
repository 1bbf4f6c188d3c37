quorate_test(crypt_master_key_test LABEL unit SOURCES crypt/master_key_test.c LINKS quorate_env)
foreach(test keyring sealed_file)
    quorate_test(crypt_${test}_test LABEL unit SOURCES crypt/${test}_test.c LINKS quorate_env snapshots_kit)
endforeach()
quorate_test(crypt_sealed_backups_test LABEL unit
    SOURCES crypt/sealed_backups_test.c LINKS quorate_env snapshots_kit)
quorate_test(crypt_env_test LABEL unit SOURCES crypt/crypt_env_test.c
    LINKS quorate_env snapshots_kit quorate_sqlite PkgConfig::CRYPTO)
quorate_test(crypt_key_rotation_test LABEL unit SOURCES crypt/key_rotation_test.c LINKS quorate_env snapshots_kit)
