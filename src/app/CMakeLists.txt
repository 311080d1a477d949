# The one program, and its parts as a library so that tests reach them.
find_package(spdlog REQUIRED)
find_package(ZLIB REQUIRED)
configure_file(version.h.in ${CMAKE_CURRENT_BINARY_DIR}/generated/app/version.h)

kvorum_library(app
  EXCLUDE main.cc
  DEPS base model text access wire front rdb dynamo kv node store net client trace sim check lab
       load
  LIBS OpenSSL::SSL fmt spdlog::spdlog edit ZLIB::ZLIB)
kvorum_cold(kvorum_app)
target_include_directories(kvorum_app PUBLIC ${CMAKE_CURRENT_BINARY_DIR}/generated)

add_executable(kvorum main.cc)
target_link_libraries(kvorum PRIVATE kvorum_app)
kvorum_cold(kvorum)
if(NOT KVORUM_SANITIZE)
  find_library(JEMALLOC jemalloc REQUIRED)  # rows are very many small blocks
  target_link_libraries(kvorum PRIVATE ${JEMALLOC})
endif()
