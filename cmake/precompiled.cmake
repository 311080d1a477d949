# Precompiled headers, for the `dev` preset. They hold only third-party headers, so no edit of the
# project rebuilds them.
option(KVORUM_PRECOMPILE "precompile the common third-party headers (needs clang)" OFF)

function(kvorum_precompiled_library name)
  set(source ${CMAKE_BINARY_DIR}/${name}.cc)
  file(CONFIGURE OUTPUT ${source} CONTENT "")
  add_library(${name} OBJECT EXCLUDE_FROM_ALL ${source})
  target_link_libraries(${name} PRIVATE kvorum_flags)
  target_precompile_headers(${name} PRIVATE ${ARGN})
endfunction()

if(KVORUM_PRECOMPILE)
  # Without a timestamp in them, ccache recognizes the headers again.
  add_compile_options("SHELL:-Xclang -fno-pch-timestamp")
  set(common_headers
      <algorithm> <array> <bit> <chrono> <cmath> <cstring> <deque> <functional> <map> <memory>
      <optional> <set> <span> <string> <unordered_map> <variant> <vector>
      <boost/container/small_vector.hpp> <boost/unordered/unordered_flat_map.hpp>
      <fmt/format.h> <tl/expected.hpp>)
  kvorum_precompiled_library(source_headers ${common_headers})
  if(GTest_FOUND)
    kvorum_precompiled_library(test_headers ${common_headers} <gmock/gmock.h> <gtest/gtest.h>)
    target_link_libraries(test_headers PRIVATE GTest::gmock GTest::gtest)  # for their definitions
  endif()
endif()

# `headers` is source_headers or test_headers.
function(kvorum_precompile target headers)
  if(KVORUM_PRECOMPILE)
    target_precompile_headers(${target} REUSE_FROM ${headers})
  endif()
endfunction()
