kvorum_library(twin
  DEPS base model script store kv commands)
target_include_directories(kvorum_twin PUBLIC ${CMAKE_SOURCE_DIR}/tests)
