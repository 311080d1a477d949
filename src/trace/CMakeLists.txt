kvorum_library(trace
  DEPS base model wire raft dynamo kv node)
kvorum_warm(kvorum_trace)
