kvorum_library(rdb
  DEPS base
  TEST_LIBS lzf)
