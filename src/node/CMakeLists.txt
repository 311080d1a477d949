kvorum_library(node
  SOURCES acl.cc ask.cc clients.cc disk.cc fault_table.cc fence.cc figures.cc gather.cc info.cc
          keyspaces.cc lead.cc leaderless_order.cc leaderless_session.cc memory.cc meta.cc order.cc
          ordered.cc outbox.cc partition.cc partition_load.cc quota.cc ready.cc replica.cc
          requests.cc settings.cc space.cc tell.cc users.cc verbs.cc version.cc voters.cc walks.cc
          auth/cluster_password.cc auth/login_log.cc auth/script_caller.cc auth/user_directory.cc
          cluster/faults.cc cluster/forming.cc cluster/identity.cc cluster/log_clock.cc
          cluster/metadata.cc cluster/queries.cc cluster/version_marker.cc
          commands/command_reply.cc commands/command_table.cc commands/commands.cc
          commands/instead.cc commands/rights.cc
          leaderless/journal.cc leaderless/leaderless.cc leaderless/leaderless_cold.cc
          leaderless/leaderless_reply.cc leaderless/leaderless_scan.cc
          ordered/background_scan.cc ordered/digest_tally.cc ordered/integrity.cc
          ordered/integrity_message.cc ordered/repair_command.cc ordered/repair_source.cc
          ordered/repair_target.cc
          session/transaction.cc session/walk.cc
          stats/latency.cc stats/slow_log.cc
  DEPS base model access raft dynamo kv store
  TESTS auth/cluster_password_test.cc auth/login_log_test.cc auth/user_directory_test.cc
        cluster/log_clock_test.cc cluster/version_marker_test.cc
        commands/commands_test.cc
        leaderless/journal_test.cc leaderless/slots_test.cc
        ordered/integrity_parts_test.cc
        tests/ask_test.cc tests/bounded_test.cc tests/calls_test.cc tests/clients_test.cc
        tests/clock_test.cc tests/cluster_test.cc tests/cold_pipeline_test.cc
        tests/credentials_test.cc tests/fault_test.cc tests/fence_test.cc tests/figures_test.cc
        tests/forming_test.cc tests/integrity_test.cc tests/keyspaces_test.cc
        tests/leaderless_session_test.cc tests/leaderless_test.cc tests/memory_test.cc
        tests/quota_test.cc tests/script_caller_test.cc tests/space_test.cc tests/test_cluster.cc
        tests/transaction_test.cc tests/users_test.cc tests/version_test.cc tests/voters_test.cc
        tests/walk_test.cc)
