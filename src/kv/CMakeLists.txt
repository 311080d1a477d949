kvorum_library(kv
  DEPS base model rdb script store)
