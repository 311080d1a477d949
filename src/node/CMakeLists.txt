kvorum_library(node
  DEPS base model access raft dynamo rdb kv script store
  BATCHES ordered+query+resources+blocking+eviction+scripts
          dispatch+session+commands+auth+policy+leaderless+pubsub tests
  LONG_TESTS LargeChangeModel.*)

if(TARGET lane_fuzz)
  target_sources(lane_fuzz PRIVATE session/test_connections.cc tests/test_cluster.cc)
endif()
