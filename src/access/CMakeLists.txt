kvorum_library(access
  SOURCES absent_commands.cc catalog.cc cluster_rules.cc databases.cc intersect.cc password.cc
          rules.cc users.cc
  DEPS base model kv
  LIBS OpenSSL::Crypto
  TESTS intersect_test.cc rules_test.cc users_test.cc)

kvorum_fuzz(rules_fuzz rules_fuzz.cc access)
