# The schema of scenarios becomes a string in a header.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS scenario.schema.json)
file(READ scenario.schema.json schema)
set(generated ${CMAKE_CURRENT_BINARY_DIR}/generated)
configure_file(scenario_schema.h.in ${generated}/lab/scenario_schema.h @ONLY)

kvorum_library(lab
  EXTRA_TESTS ../check/test_history.cc
  DEPS base model text wire client trace sim check health
  LONG_TESTS Produced.Causal* Produced.Overlapping* ScenarioErrors.AreOneLine* SeedRun.Swarm*
             SimPlay.TheScenarios*)
kvorum_warm(kvorum_lab)
target_include_directories(kvorum_lab PRIVATE ${generated})
kvorum_page(lab report/run_page.html kRunPage)
kvorum_page(lab comparison/comparison.html kComparisonPage)
