set(request_modules admission+session+auth+leaderless+pubsub+forwarding+cluster_port+advisor)
set(cold_files
  control/ "reporting/(audit|sentinel|staleness)/" "features/(backup|history|policy)/"
  "features/advisor/(advice|advise_command|module|summary|write_pattern)"
  "base/auth/(acl_command|password_reset|peer_passwords|user_store|users_change)"
  "base/cluster/(bootstrap|faults|forming|identity|registration|[a-z_]*_change)"
  "replication/ordered/[a-z]*/(leader_choice|reconfigurer|repair_command|voter_recovery)"
  features/cluster_port/cluster_command
  "reporting/stats/(cluster_health|info|node_settings|saves|status|topology|[a-z_]*_command[.])")
kvorum_library(node
  DEPS base model access raft dynamo rdb kv script store commands health
  BATCHES "dispatch+(base|replication|features)/(${request_modules})"
  COLD ${cold_files}
  TEST_BATCHES "tests/([a-z]*/)?[a-l][a-z_]*[.]cc" tests/
  LONG_TESTS LargeChangeModel.*)

foreach(fuzzer lane_fuzz query_fuzz)
  if(TARGET ${fuzzer})
    target_sources(${fuzzer} PRIVATE base/session/test_connections.cc tests/test_cluster.cc)
  endif()
endforeach()
