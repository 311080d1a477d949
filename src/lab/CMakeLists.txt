# The schema of scenarios becomes a string in a header.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS scenario.schema.json)
file(READ scenario.schema.json schema)
set(generated ${CMAKE_CURRENT_BINARY_DIR}/generated)
configure_file(scenario_schema.h.in ${generated}/lab/scenario_schema.h @ONLY)

kvorum_library(lab
  SOURCES actor.cc at_level.cc comparison.cc delay_files.cc dialect.cc director.cc expect.cc
          fault_log.cc form.cc json_reader.cc latency.cc nearest.cc node_watch.cc play.cc quiet.cc
          read_age.cc recorder.cc requests.cc run_logs.cc run_page.cc scenario.cc
          scenario_check.cc scenario_expect.cc scenario_steps.cc scenario_words.cc seed_run.cc
          shrink.cc siblings.cc sim_actor.cc sim_client.cc side_by_side.cc sim_play.cc stage.cc
          tally.cc text_table.cc
          applications/application.cc applications/application_client.cc applications/bank.cc
          applications/cart.cc applications/counter.cc applications/invariant.cc
          applications/limiter.cc
          applications/lock.cc applications/post.cc scenario_application.cc step_source.cc
          availability.cc comparison_text.cc conflict_losses.cc level_result.cc variant.cc
          client_sessions.cc merged_reads.cc quorums.cc
          diagram_data.cc node_lanes.cc run_trace.cc seed_audit.cc
  DEPS base model wire client trace sim check
  LONG_TESTS Produced.Causal* Produced.Overlapping* ScenarioErrors.AreOneLine* SeedRun.Swarm*
             SimPlay.TheScenarios*
  TESTS applications/application_test.cc comparison_test.cc variant_test.cc
        at_level_test.cc delay_files_test.cc node_watch_test.cc produced_test.cc read_age_test.cc
        run_logs_test.cc run_page_test.cc scenario_test.cc seed_run_test.cc side_by_side_test.cc
        applications/merging_test.cc scenario_zones_test.cc writers_test.cc
        run_trace_test.cc siblings_test.cc sim_play_test.cc tally_test.cc ../check/test_history.cc)
kvorum_cold(kvorum_lab)
target_include_directories(kvorum_lab PRIVATE ${generated})
kvorum_page(lab run_page.html kRunPage)
kvorum_page(lab comparison.html kComparisonPage)
