kvorum_library(sim
  SOURCES cluster.cc corners.cc disk.cc events.cc free_draw.cc free_load.cc link_faults.cc
          backups.cc cache_load.cc caller.cc catalog_load.cc disaster.cc disk_drill.cc
          disk_replacement.cc
          features.cc ledger.cc loss.cc probe.cc regular.cc restored_cluster.cc watch_recovery.cc
          policy_admin.cc policy_check.cc policy_data.cc policy_history.cc policy_load.cc
          merge_check.cc merge_commands.cc merge_expiry.cc
          merge_extremes.cc merge_history.cc
          merge_lifetimes.cc merge_load.cc
          merge_replicas.cc
          cluster_check.cc cluster_load.cc cluster_request.cc list_history.cc slot_map.cc
          node_table.cc scan_load.cc shard_subscribers.cc slot_drill.cc health_check.cc
          corruption.cc placement_probes.cc swarm.cc watch_placement.cc zone_check.cc
          leader_homes.cc healing.cc healing_check.cc healing_histories.cc healing_runner.cc
          census.cc expiry_load.cc forwarding_check.cc scope_load.cc script_text_load.cc
          leases.cc pop_check.cc pubsub_load.cc queue_commands.cc queue_load.cc server_clients.cc
          nemesis.cc network.cc options.cc request.cc server.cc sim.cc trace.cc versions.cc
          operator.cc versions_move.cc versions_read.cc refusals.cc watch.cc workload.cc
          versions_context.cc rolling_upgrade.cc tenant_drill.cc tenant_load.cc
          expected_failures.cc liveness.cc cut_off_checks.cc auditor.cc
          progress_check.cc progress_clients.cc timed_overlap.cc timed_transfer.cc
  DEPS base model wire dynamo node store
  LONG_TESTS FeaturesTest.WritesFromBefore* MergeLoadTest.Reaches* Sim.EveryKindOfFault*
             Sim.TakingOneKind* FeaturesTest.Healing*
  TESTS cluster_load_test.cc features_test.cc merge_test.cc policy_test.cc sim_test.cc
        liveness_test.cc nemesis_test.cc
  TEST_DEPS check kv raft)

# For ./dev test, which compares what two builds print.
add_executable(sim_trace sim_trace.cc)
target_link_libraries(sim_trace PRIVATE kvorum_sim)
