kvorum_library(raft
  SOURCES append.cc commit.cc elect.cc lease.cc log.cc member.cc progress.cc raft.cc read.cc
          snapshot.cc
  DEPS base model quorum
  LONG_TESTS Fuzz.*
  TESTS commit_test.cc contract_test.cc fuzz_test.cc lease_test.cc raft_paper_test.cc story_test.cc
        test_cluster.cc test_cluster.h thesis_test.cc)
