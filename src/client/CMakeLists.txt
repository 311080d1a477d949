kvorum_library(client
  DEPS base model wire
  LIBS OpenSSL::SSL Threads::Threads)
kvorum_warm(kvorum_client)
