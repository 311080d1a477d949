kvorum_library(raft
  SOURCES append.cc commit.cc elect.cc lease.cc log.cc member.cc progress.cc raft.cc read.cc
          read_queue.cc snapshot.cc transfer_windows.cc
  DEPS base model quorum
  LONG_TESTS Fuzz.* LargeMoveModel.*
  TESTS commit_test.cc contract_test.cc fuzz_test.cc lease_test.cc move_model_test.cc
        raft_paper_test.cc story_test.cc test_cluster.cc test_cluster.h test_move_model.h
        read_fanout_test.cc read_queue_test.cc thesis_test.cc snapshot_test.cc grace_test.cc)
# Tests are not optimized by default, but this one spends its time in its own search.
set_source_files_properties(move_model_test.cc PROPERTIES COMPILE_OPTIONS -O2
                            SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
