kvorum_library(model
  SOURCES command.cc entry.cc fault.cc history.cc keyspace.cc level.cc main_words.cc meta.cc
          members.cc peer_command.cc peer_ranking.cc placement.cc policy.cc provided_level.cc
          receipt.cc slot_filter.cc spelling.cc conflict.cc eviction_policy.cc keyspace_limit.cc
          commands/table.cc node_zones.cc audit_record.cc
          status/decode.cc status/info.cc status/text.cc
          status/assessment.cc status/availability.cc status/cluster_problems.cc status/event_log.cc
          status/health_text.cc status/node_problems.cc status/phrases.cc
  DEPS base
  TESTS fault_test.cc model_test.cc peer_ranking_test.cc node_zones_test.cc policy_test.cc
          status/health_test.cc status/status_test.cc audit_record_test.cc)
