find_package(liblzf REQUIRED)

kvorum_library(rdb
  SOURCES cells.cc file_reader.cc input.cc payload.cc stream_reader.cc stream_writer.cc
          valkey_writer.cc value_reader.cc writer.cc
  DEPS base
  LIBS liblzf::liblzf
  TESTS rdb_test.cc)

kvorum_fuzz(rdb_fuzz rdb_fuzz.cc rdb)
