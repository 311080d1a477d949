cmake_minimum_required(VERSION 4.4)
# Ninja would delete the program if its link were interrupted.
set(CMAKE_LINK_DEPENDS_USE_LINKER OFF)
project(kvorum VERSION 0.9.0 LANGUAGES CXX)

set(oldest_GNU 16)
set(oldest_Clang 22)
if(CMAKE_CXX_COMPILER_VERSION VERSION_LESS "${oldest_${CMAKE_CXX_COMPILER_ID}}")
  message(FATAL_ERROR "kvorum needs GCC ${oldest_GNU} or Clang ${oldest_Clang}, but "
          "${CMAKE_CXX_COMPILER} has version ${CMAKE_CXX_COMPILER_VERSION}. Put a newer one on the "
          "PATH or in CXX, and delete ${CMAKE_BINARY_DIR}.")
endif()

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # scanned sources are left out of unity builds
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)

include(cmake/kvorum.cmake)

enable_testing()

# One folder, one target; the order is the order of the floors (docs/internals/architecture.md).
foreach(folder base model text health quorum raft dynamo wire front store script rdb kv access
        commands node net client trace sim check lab load_generator psync importer history app)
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
