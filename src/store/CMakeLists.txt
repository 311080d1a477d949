kvorum_library(store
  EXCLUDE rocks_crc32c.cc rocks_forgetful_fs.cc
  EXTRA_TESTS rocks_forgetful_fs.cc
  DEPS base model
  LIBS rocksdb
  LONG_TESTS Crash.* FailingDisk.AStartThatMoves*)

if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  target_sources(kvorum_store PRIVATE rocks_crc32c.cc)
  # Nothing of ours calls it, and what nobody calls is left out.
  target_link_options(kvorum_store INTERFACE LINKER:-u,_ZN7rocksdb6crc32c6ExtendEjPKcm)
endif()
