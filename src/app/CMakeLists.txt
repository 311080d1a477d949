# The one program, and its parts as a library so that tests reach them.
find_package(spdlog REQUIRED)
find_package(ZLIB REQUIRED)
configure_file(version.h.in ${CMAKE_CURRENT_BINARY_DIR}/generated/app/version.h)

kvorum_library(app
  SOURCES config.cc endpoint.cc files.cc protocols.cc trust.cc unit_flags.cc units.cc
          config_section.cc environment.cc ready/ready.cc server/flag_variables.cc
          address_flags.cc advise/advise.cc bench/bench.cc
          check/check.cc check/check_run.cc check/run_logs.cc
          cli/cli.cc cli/cli_format.cc cli/cli_sender.cc cli/cli_session.cc cli/cli_shell.cc
          cli/cli_words.cc cli/shell_line.cc cli/shell_replies.cc cli/shell_words.cc
          cli/shell_delete.cc cli/shell_levels.cc
          cli/shell_tables.cc cluster/cluster_links.cc
          cluster/cluster.cc cluster/cluster_dir.cc cluster/cluster_ops.cc cluster/cluster_run.cc
          cluster/cluster_start.cc cluster/cluster_zones.cc cluster/process.cc
          cluster/cluster_members.cc members/admin.cc members/members.cc members/recover.cc
          members/can_stop.cc members/member_listing.cc cluster/cluster_status.cc
          status/health_query.cc status/health_screen.cc status/legacy_facts.cc status/status.cc
          members/member_wait.cc members/recovery_report.cc server/joiner.cc
          server/peer_list.cc server/peer_start.cc server/peer_plan.cc server/waiting_server.cc
          server/load_reporter.cc
          help/command.cc help/completion.cc help/help.cc help/help_pages.cc help/help_text.cc
          cli/known_nodes.cc cli/policy_hints.cc cli/shell_maps.cc
          help/usage_errors.cc cli/shell_recorder.cc progress_line.cc run/run_json.cc
          init/certificates.cc init/init.cc
          run/order_log.cc run/process_stage.cc run/run.cc run/run_compare.cc run/run_folder.cc
          run/run_play.cc run/target_stage.cc
          server/fronts.cc server/memory_share.cc
          large_blocks.cc
          server/memory_trimmer.cc server/process_figures.cc server/server.cc server/server_flags.cc
          server/cgroup.cc server/cpu_share.cc server/udp_feed.cc
          server/announce.cc server/trace_file.cc
          sim/sim.cc sim/sim_report.cc
          backup/backup.cc backup/backup_input.cc backup/output_file.cc backup/restore.cc
          backup/restore_target.cc server/data_directory.cc
          import/aof_reader.cc import/console.cc import/dataset.cc import/deadlines.cc
          import/download.cc import/export.cc import/follower.cc import/import.cc import/job.cc
          import/loader.cc import/long_string.cc import/repair.cc import/replayer.cc
          import/replica_link.cc import/snapshot.cc import/source_cluster.cc import/source_files.cc
          import/source_url.cc import/stream_spool.cc import/target.cc import/target_info.cc
          import/aux_fields.cc import/determinism.cc import/splitting.cc
          import/aof_age.cc import/source_users.cc import/user_import.cc
          import/backup_cursor.cc import/backup_file.cc import/selection.cc import/write_filter.cc
          import/temp_file.cc import/translation.cc import/verifier.cc
          audit/audit.cc audit/auditor.cc audit/node_poller.cc audit/sampler.cc
  DEPS base model access wire front rdb dynamo kv node store net client trace sim check lab load
  LIBS OpenSSL::SSL fmt spdlog::spdlog edit ZLIB::ZLIB
  TESTS config_test.cc environment_test.cc unit_flags_test.cc
        cli/cli_test.cc cli/known_nodes_test.cc cli/shell_test.cc
        audit/sampler_test.cc cluster/cluster_test.cc
        import/import_test.cc server/announce_test.cc server/peer_start_test.cc
        server/cpu_share_test.cc server/memory_share_test.cc)
kvorum_cold(kvorum_app)
target_include_directories(kvorum_app PUBLIC ${CMAKE_CURRENT_BINARY_DIR}/generated)

add_executable(kvorum main.cc)
target_link_libraries(kvorum PRIVATE kvorum_app)
kvorum_cold(kvorum)
if(NOT KVORUM_SANITIZE)
  find_library(JEMALLOC jemalloc REQUIRED)  # rows are very many small blocks
  target_link_libraries(kvorum PRIVATE ${JEMALLOC})
endif()
