# The log's tests run on a simulated disk.
foreach(test log_crash log_damage log_flip log log_repair log_swap log_trim meta)
    quorate_test(raft_glue_${test}_test LABEL unit
        SOURCES raft_glue/${test}_test.c raft_glue/log_rig.c LINKS quorate_raft_glue quorate_testlib)
endforeach()

# The driver's tests stand on a server in memory.
foreach(test message driver driver_cluster driver_election driver_follower driver_guards driver_install)
    quorate_test(raft_glue_${test}_test LABEL unit
        SOURCES raft_glue/${test}_test.c raft_glue/server.c LINKS quorate_raft_glue PkgConfig::RAFT)
endforeach()

# What stands on a member of the group.
quorate_test(raft_glue_read_index_test LABEL unit SOURCES raft_glue/read_index_test.c LINKS quorate_raft_glue)
quorate_test(raft_glue_applier_test LABEL unit
    SOURCES raft_glue/applier_test.c raft_glue/fake_consensus.c storage/faulty_vfs.c
    LINKS quorate_raft_glue quorate_testlib quorate_sqlite)
quorate_test(raft_glue_batcher_test LABEL unit
    SOURCES raft_glue/batcher_test.c raft_glue/fake_consensus.c LINKS quorate_raft_glue quorate_testlib)
foreach(test consensus consensus_life consensus_open consensus_seed)
    quorate_test(raft_glue_${test}_test LABEL unit
        SOURCES raft_glue/${test}_test.c raft_glue/members.c
        LINKS quorate_raft_glue quorate_testlib PkgConfig::RAFT)
endforeach()
foreach(test consensus_snapshot consensus_members consensus_world)
    quorate_test(raft_glue_${test}_test LABEL unit
        SOURCES raft_glue/${test}_test.c raft_glue/raft_cluster.c raft_glue/members.c
        LINKS quorate_raft_glue quorate_testlib PkgConfig::RAFT)
endforeach()
