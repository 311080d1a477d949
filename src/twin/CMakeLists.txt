kvorum_library(twin
  DEPS base model script store kv node)
