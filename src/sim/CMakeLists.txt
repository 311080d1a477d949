kvorum_library(sim
  EXCLUDE sim_trace.cc
  DEPS base model wire dynamo node store health
  LONG_TESTS FeaturesTest.WritesFromBefore* MergeLoadTest.Reaches* Sim.EveryKindOfFault*
             Sim.TakingOneKind* FeaturesTest.Healing* FeaturesTest.RewritesAndSnapshots*
  TEST_DEPS check kv raft)

# For ./dev test fuzzed, which compares what two builds print.
add_executable(sim_trace sim_trace.cc)
target_link_libraries(sim_trace PRIVATE kvorum_sim)
