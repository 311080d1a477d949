kvorum_library(trace
  SOURCES describe.cc event.cc state_watch.cc tracer.cc
  DEPS base model wire raft dynamo kv node
  TESTS event_test.cc)
kvorum_cold(kvorum_trace)
