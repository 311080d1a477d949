# Precompiled headers. They hold only third-party headers, so no edit of the project rebuilds them.
option(KVORUM_PRECOMPILE "precompile the common third-party headers" OFF)

function(kvorum_precompiled_library name)
  set(source ${CMAKE_BINARY_DIR}/${name}.cc)
  file(CONFIGURE OUTPUT ${source} CONTENT "")
  add_library(${name} OBJECT EXCLUDE_FROM_ALL ${source})
  target_link_libraries(${name} PRIVATE kvorum_flags)
  target_precompile_headers(${name} PRIVATE ${ARGN})
endfunction()

set(cold_headers source_headers)
if(KVORUM_PRECOMPILE)
  if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    # Without a timestamp in them, ccache recognizes the headers again.
    add_compile_options("SHELL:-Xclang -fno-pch-timestamp")
  else()
    # The standard library turns these off for its strings, but GCC's precompiled headers lose that.
    target_compile_options(kvorum_flags INTERFACE -Wno-array-bounds -Wno-stringop-overflow)
  endif()
  # spdlog defines it for its users, and GCC needs the same definitions everywhere.
  add_compile_definitions(FMT_SHARED)
  set(common_headers
      <algorithm> <array> <bit> <chrono> <cmath> <cstring> <deque> <expected> <functional> <map>
      <memory> <optional> <set> <span> <string> <unordered_map> <variant> <vector>
      <boost/container/flat_map.hpp> <boost/container/small_vector.hpp>
      <boost/unordered/unordered_flat_map.hpp> <boost/unordered/unordered_map.hpp>
      <fmt/format.h>)
  kvorum_precompiled_library(source_headers ${common_headers})
  # GCC takes its options for inlining from the precompiled header, and not from the command line.
  if(CMAKE_BUILD_TYPE STREQUAL "Release")
    set(cold_headers cold_headers)
    kvorum_precompiled_library(cold_headers ${common_headers})
    target_compile_options(cold_headers PRIVATE ${cold_optimization})
  endif()
  if(GTest_FOUND)
    kvorum_precompiled_library(test_headers ${common_headers} <gmock/gmock.h> <gtest/gtest.h>)
    target_link_libraries(test_headers PRIVATE GTest::gmock GTest::gtest)  # for their definitions
    target_compile_options(test_headers PRIVATE ${test_optimization})
  endif()
endif()

# `headers` is source_headers, cold_headers or test_headers. A later call replaces an earlier one.
function(kvorum_precompile target headers)
  if(KVORUM_PRECOMPILE)
    set_property(TARGET ${target} PROPERTY PRECOMPILE_HEADERS_REUSE_FROM ${headers})
  endif()
endfunction()
