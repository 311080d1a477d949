cmake_minimum_required(VERSION 3.25)
# Ninja would delete the program if its link were interrupted.
set(CMAKE_LINK_DEPENDS_USE_LINKER OFF)
project(kvorum VERSION 0.9.0 LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)

include(cmake/kvorum.cmake)

enable_testing()

# One folder, one target; the order is the order of the floors (docs/internals/architecture.md).
foreach(folder base model text health quorum raft dynamo wire front store script rdb kv access
        commands node net client trace sim check lab load_generator psync importer app)
  add_subdirectory(src/${folder})
endforeach()
add_subdirectory(tests/twin)  # the sanitizers and the fuzzers run it too
if(GTest_FOUND AND NOT KVORUM_UNIT_ONLY)
  add_subdirectory(tools)
  add_subdirectory(tests)
endif()
if(NOT KVORUM_UNIT_ONLY)
  add_subdirectory(bench)
endif()

include(cmake/profile.cmake)
include(cmake/package.cmake)
