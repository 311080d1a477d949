kvorum_library(trace
  DEPS base text model wire raft dynamo kv node health)
kvorum_warm(kvorum_trace)
