kvorum_library(twin
  SOURCES arguments.cc catalog.cc grammar.cc run.cc twin.cc workload.cc
  DEPS base model script store kv node
  TESTS twin_test.cc)

kvorum_fuzz(twin_fuzz twin_fuzz.cc twin)
