find_package(ZLIB REQUIRED)
kvorum_library(history
  DEPS base text model store kv node
  LIBS ZLIB::ZLIB)
kvorum_warm(kvorum_history)
