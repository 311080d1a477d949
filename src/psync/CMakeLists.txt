find_package(ZLIB REQUIRED)
kvorum_library(psync
  DEPS base model text wire rdb client health
  LIBS ZLIB::ZLIB)
kvorum_cold(kvorum_psync)
