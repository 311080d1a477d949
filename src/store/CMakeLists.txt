kvorum_library(store
  SOURCES file_shrinker.cc
          log_index.cc mem.cc rocks_read_ahead.cc table_pacer.cc
          rocks.cc rocks_files.cc rocks_full_disk.cc rocks_ingest.cc
          rocks_memtable.cc rocks_move.cc rocks_open.cc rocks_paced_files.cc
          rocks_free_space.cc rocks_reclaimer.cc rocks_space.cc rocks_split_values.cc
          rocks_quota.cc rocks_table_verifier.cc rocks_wal_files.cc wal_scan.cc
  DEPS base model
  LIBS rocksdb
  LONG_TESTS Crash.* FailingDisk.AStartThatMoves*
  TESTS file_shrinker_test.cc
        conformance_test.cc crash_test.cc rocks_read_ahead_test.cc
        rocks_crc32c_test.cc rocks_files_test.cc
        rocks_full_disk_test.cc rocks_ingest_test.cc rocks_reclaimer_test.cc
        rocks_forgetful_fs.cc rocks_split_values_test.cc rocks_test.cc)

if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  target_sources(kvorum_store PRIVATE rocks_crc32c.cc)
  # Nothing of ours calls it, and what nobody calls is left out.
  target_link_options(kvorum_store INTERFACE LINKER:-u,_ZN7rocksdb6crc32c6ExtendEjPKcm)
endif()
