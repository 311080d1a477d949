kvorum_library(trace
  DEPS base text model wire raft dynamo kv node)
kvorum_warm(kvorum_trace)
