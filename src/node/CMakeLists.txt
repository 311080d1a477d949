kvorum_library(node
  SOURCES auth/cluster_password.cc auth/login_log.cc auth/user_directory.cc
          acl.cc ask.cc command_reply.cc command_table.cc commands.cc disk.cc fault_table.cc
          faults.cc fence.cc figures.cc forming.cc gather.cc identity.cc info.cc instead.cc
          journal.cc keyspaces.cc latency.cc leaderless.cc leaderless_cold.cc leaderless_order.cc
          leaderless_reply.cc leaderless_scan.cc leaderless_session.cc log_clock.cc memory.cc
          meta.cc metadata.cc order.cc ordered.cc outbox.cc partition.cc partition_load.cc
          queries.cc ready.cc replica.cc requests.cc rights.cc lead.cc script_caller.cc space.cc
          tell.cc transaction.cc users.cc verbs.cc version.cc voters.cc walk.cc walks.cc
          clients.cc quota.cc settings.cc slow_log.cc
          cluster/version_gate.cc
          ordered/background_scan.cc ordered/digest_tally.cc ordered/integrity.cc
          ordered/integrity_message.cc ordered/repair_command.cc ordered/repair_source.cc
          ordered/repair_target.cc
  DEPS base model access raft dynamo kv store
  TESTS cluster/version_gate_test.cc
        auth/cluster_password_test.cc auth/credentials_test.cc auth/login_log_test.cc
        auth/user_directory_test.cc
        ask_test.cc bounded_test.cc calls_test.cc clients_test.cc clock_test.cc cluster_test.cc
        commands_test.cc fault_test.cc fence_test.cc figures_test.cc forming_test.cc journal_test.cc
        keyspaces_test.cc leaderless_session_test.cc leaderless_test.cc log_clock_test.cc
        cold_pipeline_test.cc
        ordered/integrity_parts_test.cc ordered/integrity_test.cc
        memory_test.cc quota_test.cc script_caller_test.cc slots_test.cc space_test.cc
        test_cluster.cc transaction_test.cc users_test.cc version_test.cc voters_test.cc
        walk_test.cc)
