kvorum_library(node
  DEPS base model access raft dynamo rdb kv script store
  BATCHES dispatch+admission+session+commands+auth+leaderless+pubsub+forwarding+slots+advisor
  TEST_BATCHES tests/[a-l] tests/
  LONG_TESTS LargeChangeModel.*)
kvorum_cold_batch(kvorum_node
  audit/ backup/ failover/ members/ placement/ planning/ policy/ staleness/ transitions/
  "advisor/(advice|advise_command|module|observations|summary|write_pattern)"
  "auth/(acl_command|password_reset|peer_passwords|user_store|users_change)"
  "commands/[a-z_]*_reply"
  "cluster/(bootstrap|faults|forming|identity|registration|[a-z_]*_change)"
  "ordered/(leader_choice|reconfigurer|repair_command|voter_recovery)" slots/cluster_command
  "stats/(cluster_health|info|node_settings|saves|status|topology|[a-z_]*_command)")

foreach(fuzzer lane_fuzz query_fuzz)
  if(TARGET ${fuzzer})
    target_sources(${fuzzer} PRIVATE session/test_connections.cc tests/test_cluster.cc)
  endif()
endforeach()
