kvorum_library(access
  DEPS base model kv
  LIBS OpenSSL::Crypto)
