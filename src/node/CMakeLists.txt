kvorum_library(node
  SOURCES client_memory.cc
          disk.cc fault_table.cc outbox.cc output.cc replica.cc replica_inputs.cc
          resources/disk_queue.cc runtime.cc timer_queue.cc
          pacer.cc version.cc
          advisor/advice.cc advisor/advise_command.cc advisor/key_prefix.cc advisor/module.cc
          advisor/access_kinds.cc advisor/observations.cc advisor/recent_writes.cc
          advisor/followed_reads.cc advisor/local_keys.cc advisor/sampler.cc advisor/summary.cc
          advisor/write_pattern.cc
          auth/acl_command.cc auth/authorizer.cc auth/cluster_password.cc auth/denial_log.cc
          auth/guesses.cc auth/login_log.cc auth/login_request.cc auth/logins.cc auth/module.cc
          auth/quotas.cc auth/script_caller.cc auth/user_directory.cc auth/user_store.cc
          auth/users_change.cc
          audit/module.cc audit/position.cc audit/recorder.cc audit/recording.cc
          blocking/commands.cc blocking/leader_link.cc blocking/messages.cc
          blocking/module.cc blocking/request.cc blocking/scheduler.cc blocking/wait_queue.cc
          blocking/stream_command.cc blocking/stream_readers.cc blocking/waiters.cc
          cluster/bootstrap.cc cluster/clock.cc cluster/faults.cc cluster/forming.cc
          cluster/identity.cc cluster/keyspace_change.cc cluster/keyspaces.cc cluster/log_clock.cc
          cluster/membership.cc cluster/metadata.cc cluster/metadata_change.cc cluster/module.cc
          cluster/peer_request.cc cluster/queries.cc cluster/quorum_health.cc
          cluster/registration.cc cluster/version_gate.cc cluster/version_marker.cc
          commands/arguments.cc commands/command_reply.cc
          commands/radius_store.cc commands/script_arguments.cc commands/subcommands.cc
          commands/command_table.cc commands/database_rights.cc commands/permitted_databases.cc
          commands/commands.cc commands/instead.cc commands/prefixes.cc commands/rights.cc
          dispatch/basic_commands.cc dispatch/client_commands.cc dispatch/client_filter.cc
          dispatch/command_builder.cc dispatch/busy_scripts.cc
          dispatch/consistency_commands.cc dispatch/dispatcher.cc dispatch/levels.cc
          dispatch/key_monitor.cc resources/key_pressure.cc
          dispatch/key_limit.cc dispatch/module.cc dispatch/once_builder.cc
          dispatch/key_spread.cc dispatch/router.cc
          dispatch/transaction_builder.cc
          dispatch/write_permits.cc dispatch/once_refusals.cc dispatch/replica_waits.cc
          failover/departure.cc failover/events.cc failover/module.cc failover/monitor.cc
          failover/primary.cc failover/sentinel_command.cc failover/sentinel_port.cc
          failover/client_view.cc failover/stranded_clients.cc
          leaderless/coordinator.cc leaderless/core_requests.cc leaderless/fencing.cc
          leaderless/journal.cc leaderless/leaderless.cc leaderless/leaderless_cold.cc
          leaderless/leaderless_reply.cc leaderless/leaderless_scan.cc leaderless/module.cc
          leaderless/merge_commands.cc leaderless/merge_interpreter.cc leaderless/merge_replies.cc
          leaderless/merge_table.cc leaderless/merge_values.cc leaderless/merge_writes.cc
          leaderless/key_blocks.cc leaderless/key_parts.cc leaderless/merge_block.cc
          leaderless/merge_script.cc
          leaderless/operation.cc leaderless/replica_record.cc leaderless/session_tokens.cc
          ordered/applied_state.cc ordered/applier.cc ordered/background_scan.cc
          ordered/check_proposer.cc ordered/checkpoint_writer.cc ordered/checkpointer.cc
          ordered/log_retention.cc
          ordered/cold_fetcher.cc
          ordered/digest_tally.cc ordered/integrity.cc ordered/integrity_message.cc
          ordered/evaluator.cc ordered/long_replies.cc ordered/worker.cc
          ordered/keyspace_reader.cc ordered/leadership.cc ordered/lifecycle.cc
          ordered/log_writer.cc ordered/module.cc ordered/partition.cc ordered/partitions.cc
          ordered/script_directory.cc
          ordered/proposer.cc ordered/quarantine.cc ordered/raft_group.cc ordered/read.cc
          ordered/read_timeout.cc
          ordered/read_index.cc ordered/repair_command.cc ordered/repair_source.cc
          ordered/repair_target.cc ordered/snapshot_receiver.cc ordered/voter_recovery.cc
          ordered/scan_scheduler.cc ordered/series.cc ordered/transfer_queue.cc
          ordered/watches.cc
          ordered/watch_request.cc ordered/write.cc ordered/write_replies.cc
          cluster/limit_settings.cc ordered/progress.cc ordered/script_timer.cc
          cluster/settings.cc cluster/value_limit.cc
          cluster/last_backup.cc cluster/peer_health.cc
          pubsub/batch_stream.cc pubsub/cluster_subscribers.cc pubsub/dispatch_hooks.cc
          pubsub/logged_messages.cc pubsub/module.cc
          pubsub/moved_channels.cc pubsub/relay.cc pubsub/relay_format.cc
          pubsub/change_source.cc pubsub/recent_channels.cc pubsub/remote_tracking.cc
          pubsub/requests.cc pubsub/subscription_start.cc
          pubsub/subscriptions.cc pubsub/tracking.cc pubsub/tracking_commands.cc
          query/listing.cc
          query/local_reader.cc query/module.cc query/query_server.cc query/scatter_read.cc
          resources/disk_budget.cc resources/memory_budget.cc resources/memory_plan.cc
          resources/work_memory.cc
          resources/write_window.cc
          scripts/cache.cc scripts/change.cc scripts/checker.cc scripts/kill.cc scripts/sharing.cc
          scripts/running.cc stats/info_request.cc
          session/command_gate.cc
          session/connection_state.cc
          session/handlers.cc session/immediate.cc session/pipeline.cc session/session.cc
          session/sessions.cc session/transaction.cc session/walk.cc
          stats/config_command.cc stats/node_settings.cc stats/info.cc stats/latency.cc
          stats/module.cc stats/readiness.cc
          stats/level_stats.cc stats/slow_log.cc stats/statistics.cc stats/status.cc
          backup/backup.cc backup/checker.cc backup/cut.cc backup/format.cc
          backup/leaderless_copy.cc backup/module.cc backup/replica_pages.cc backup/restorer.cc
          backup/partition_plan.cc backup/rdb_layout.cc backup/sync_request.cc
          backup/page_plan.cc backup/stream_reader.cc backup/stream_sender.cc
          forwarding/lane_window.cc
          leaderless/stored_records.cc ordered/marker_gate.cc
          auth/password_reset.cc ordered/leader_balancer.cc ordered/reconfigurer.cc
          cluster/leader_zones.cc ordered/leader_choice.cc ordered/leader_tenure.cc
          ordered/link_history.cc planning/home_voters.cc
          members/controller.cc members/member_change.cc members/member_plan.cc
          members/members_command.cc members/messages.cc members/module.cc members/observer.cc
          planning/placement_plan.cc members/recovery.cc members/recovery_plan.cc
          planning/replica_plan.cc planning/voter_plan.cc
          cluster/healing_setting.cc members/healing_notes.cc members/silence_clocks.cc
          members/silence_monitor.cc planning/replacement.cc
          members/replica_choice.cc members/stop_command.cc planning/stop_check.cc
          members/recovery_completion.cc members/disk_history.cc members/rollback_guard.cc
          transitions/controller.cc transitions/message.cc transitions/module.cc
          transitions/participant.cc
          eviction/access_table.cc eviction/access_tracker.cc eviction/eviction_counter.cc
          eviction/evictor.cc
          eviction/memory_limit.cc eviction/module.cc eviction/pending_writes.cc
          eviction/coldness.cc
          eviction/eviction_quota.cc eviction/memory_pool.cc eviction/victim_sampler.cc
          policy/policy_change.cc policy/policy_commands.cc
          dispatch/queued_node_commands.cc session/exec_reply.cc commands/key_specs_reply.cc
          stats/memory_command.cc stats/saves.cc stats/script_commands.cc
          dispatch/client_pause.cc dispatch/command_feed.cc stats/command_stats.cc
          staleness/lag_tracker.cc staleness/meter.cc staleness/module.cc staleness/peer_clock.cc
          staleness/probe.cc staleness/replica_layout.cc staleness/visibility_window.cc
          stats/rate_history.cc stats/topology.cc stats/cluster_health.cc stats/vitals.cc
          forwarding/lane.cc forwarding/local_lane.cc
          session/combined_reply.cc ordered/overlap.cc commands/short_replies.cc
          pubsub/upcoming_subscriptions.cc
          dispatch/replica_admission.cc forwarding/division.cc
          forwarding/forwarded_request.cc forwarding/host_selector.cc forwarding/hosted_lane.cc
          forwarding/lane_links.cc forwarding/module.cc forwarding/remote_lane.cc
          forwarding/hosted_wait.cc forwarding/remote_wait.cc
          slots/cluster_command.cc slots/cluster_port.cc slots/slot_map.cc slots/slot_query.cc
          slots/slot_history.cc slots/slot_view.cc
          planning/replica_moves.cc planning/spread.cc ordered/group_directory.cc
          ordered/placement_report.cc ordered/tombstones.cc placement/module.cc
          placement/replicas_change.cc placement/reporter.cc placement/retirement.cc
          placement/catalog_fences.cc pubsub/relayed_logs.cc
          backup/capture.cc backup/remote_reader.cc backup/source.cc planning/zones.cc
  DEPS base model access raft dynamo rdb kv script store
  BATCHES ordered+query+resources+blocking+eviction+scripts
          dispatch+session+commands+auth+policy+leaderless+pubsub tests
  LONG_TESTS LargeChangeModel.*
  TESTS auth/auth_module_test.cc auth/cluster_password_test.cc auth/login_log_test.cc
        auth/user_directory_test.cc
        advisor/advisor_parts_test.cc tests/advisor_test.cc
        blocking/wait_queue_test.cc tests/blocking_test.cc
        cluster/cluster_module_test.cc cluster/log_clock_test.cc cluster/version_marker_test.cc
        commands/commands_test.cc
        dispatch/destination_test.cc dispatch/dispatch_module_test.cc
        failover/failover_test.cc
        leaderless/core_requests_test.cc leaderless/merge_interpreter_test.cc tests/merge_test.cc
        tests/local_conditions_test.cc
        leaderless/journal_test.cc leaderless/leaderless_module_test.cc leaderless/slots_test.cc
        tests/lww_position_test.cc
        ordered/catch_up_test.cc ordered/integrity_parts_test.cc ordered/partition_test.cc
        ordered/evaluation_parts_test.cc tests/evaluation_test.cc tests/long_scripts_test.cc
        ordered/leader_choice_test.cc tests/leader_zones_test.cc
        ordered/series_test.cc tests/large_writes_test.cc
        ordered/transfer_queue_test.cc tests/pacing_test.cc tests/policy_test.cc
        tests/checkpoint_test.cc tests/script_limits_test.cc tests/script_redirects_test.cc
        pubsub/pubsub_parts_test.cc tests/subscription_test.cc tests/command_table_test.cc
        tests/remote_tracking_test.cc tests/relay_handover_test.cc
        query/query_server_test.cc
        resources/budgets_test.cc scripts/cache_test.cc
        resources/key_pressure_test.cc tests/key_limit_test.cc
        resources/memory_plan_test.cc tests/client_memory_test.cc
        outbox_test.cc scheduling_test.cc tests/idle_partitions_test.cc
        session/block_pool_test.cc session/pipeline_test.cc session/test_connections.cc
        cluster/peer_health_test.cc tests/nearest_test.cc
        staleness/meter_test.cc tests/staleness_test.cc
        tests/node_commands_test.cc tests/node_settings_test.cc
        stats/stats_module_test.cc tests/level_stats_test.cc tests/health_test.cc
        tests/ask_test.cc tests/bounded_test.cc tests/calls_test.cc tests/clients_test.cc
        tests/quorum_expiry_test.cc
        tests/clock_test.cc tests/cluster_test.cc tests/cold_pipeline_test.cc
        tests/credentials_test.cc tests/dropped_keyspace_test.cc tests/fault_test.cc
        tests/fence_test.cc tests/figures_test.cc tests/forming_test.cc tests/integrity_test.cc
        tests/keyspaces_test.cc tests/leaderless_session_test.cc tests/leaderless_test.cc
        tests/lease_test.cc tests/script_catalog_test.cc tests/reply_size_test.cc
        tests/memory_test.cc tests/quota_test.cc tests/script_caller_test.cc tests/space_test.cc
        tests/test_cluster.cc tests/transaction_test.cc tests/users_test.cc tests/version_test.cc
        tests/once_test.cc tests/wait_test.cc tests/voters_test.cc tests/walk_test.cc
        backup/format_test.cc backup/partition_plan_test.cc tests/backup_test.cc
        tests/distant_transfers_test.cc
        planning/replica_plan_test.cc tests/placed_databases_test.cc
        members/silence_clocks_test.cc planning/replacement_test.cc tests/healing_test.cc
        tests/placed_reports_test.cc
        resources/disk_queue_test.cc tests/stalled_disk_test.cc
        resources/write_window_test.cc tests/write_permits_test.cc
        planning/stop_check_test.cc tests/can_stop_test.cc
        members/replica_choice_test.cc tests/damaged_recovery_test.cc
        members/change_model_test.cc members/test_change_model.cc tests/cancelled_removal_test.cc
        members/plan_test.cc tests/members_test.cc tests/readiness_test.cc tests/recovery_test.cc
        tests/rollback_test.cc tests/transition_test.cc tests/database_rules_test.cc
        tests/command_targets_test.cc
        eviction/coldness_test.cc tests/keyspace_limits_test.cc
        eviction/access_table_test.cc tests/eviction_test.cc tests/memory_limits_test.cc
        tests/memory_accounts_test.cc
        tests/forwarded_blocking_test.cc tests/forwarding_test.cc tests/host_change_test.cc
        tests/partition_scope_test.cc tests/overlap_test.cc
        tests/waiting_requests_test.cc
        tests/moving_slots_test.cc
        tests/cluster_port_test.cc tests/lanes_test.cc tests/placement_test.cc
        tests/slot_keys_test.cc tests/audit_test.cc
        tests/placed_features_test.cc)

kvorum_fuzz(lane_fuzz tests/lane_fuzz.cc node)
if(TARGET lane_fuzz)
  target_sources(lane_fuzz PRIVATE session/test_connections.cc tests/test_cluster.cc)
endif()
