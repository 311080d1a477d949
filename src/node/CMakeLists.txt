kvorum_library(node
  DEPS base model access raft dynamo rdb kv script store
  BATCHES dispatch+session+commands+auth+leaderless+pubsub+forwarding+slots
  TEST_BATCHES tests/[a-l] tests/
  LONG_TESTS LargeChangeModel.*)
kvorum_cold_batch(kvorum_node advisor audit backup failover members placement planning policy
                  staleness transitions)

if(TARGET lane_fuzz)
  target_sources(lane_fuzz PRIVATE session/test_connections.cc tests/test_cluster.cc)
endif()
