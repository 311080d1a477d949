kvorum_library(quorum
  DEPS base
  TEST_LIBS rapidcheck)
