kvorum_library(rdb
  SOURCES cells.cc file_reader.cc format.cc input.cc payload.cc stream_reader.cc stream_writer.cc
          valkey_writer.cc value_reader.cc writer.cc
  DEPS base
  TESTS rdb_test.cc
  TEST_LIBS lzf)

kvorum_fuzz(rdb_fuzz rdb_fuzz.cc rdb)
