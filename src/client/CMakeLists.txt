kvorum_library(client
  SOURCES client.cc connection.cc error_reply.cc failure_text.cc login.cc
  DEPS base model wire
  LIBS OpenSSL::SSL Threads::Threads
  TESTS client_test.cc)
