kvorum_library(dynamo
  SOURCES agreement.cc
          answers.cc causal.cc clock.cc cold.cc core.cc cover.cc cut.cc disk.cc forward.cc get.cc
          client_context.cc conflict_list.cc frontier.cc frontier_requests.cc frontiers.cc
          hints.cc impl.cc light.cc move.cc outbox.cc partition.cc put.cc reconcile.cc repair.cc
          plain_records.cc rounds.cc schedule.cc stable_cut.cc table.cc table_ranges.cc
          table_records.cc timers.cc token.cc unconfirmed.cc version.cc
          merge/amount.cc merge/change.cc merge/draft.cc
          merge/change_string.cc merge/earlier_rules.cc merge/flatten.cc merge/lifetimes.cc
          merge/record_expiry.cc
          merge/element_map.cc merge/entry.cc merge/exchange.cc
          merge/expiry.cc merge/gaps.cc merge/garbage.cc merge/join.cc merge/patch.cc
          merge/queries.cc merge/reads.cc merge/record.cc merge/records.cc merge/upkeep.cc
  DEPS base model quorum
  LONG_TESTS */Chaos.* MergeFaults.* MergeModel.* LifetimesModel.*
  TESTS causal_test.cc chaos_test.cc cold_test.cc contract_test.cc cover_test.cc delete_test.cc
        frontier_test.cc limits_test.cc reconcile_test.cc
        light_test.cc merge_test.cc repair_test.cc schedule_test.cc stamp_test.cc table_test.cc
        merge/amount_test.cc merge/element_map_test.cc merge/faults_test.cc merge/model_test.cc
        merge/record_test.cc merge/replication_test.cc merge/upkeep_test.cc
        merge/test_commands.cc merge/test_merging.cc merge/test_model.cc
        merge/draft_test.cc merge/expiry_test.cc merge/test_oracle.cc
        merge/lifetimes_model_test.cc merge/lifetimes_test.cc merge/test_timeline.cc
        test_cluster.cc test_cluster.h test_session.h unconfirmed_test.cc version_test.cc
  TEST_LIBS rapidcheck)
if(TARGET dynamo_test AND (KVORUM_SANITIZE OR CMAKE_BUILD_TYPE STREQUAL "Release"))
  # The chaos tests spend their time in their own bookkeeping.
  target_compile_options(dynamo_test PRIVATE -O1)
endif()

kvorum_fuzz(version_fuzz version_fuzz.cc dynamo)
