# How much the release build optimizes each part. The default is -O2. GCC takes about 70 % of that
# time with -O1, and 55 % with -Og, which is no slower than -O0.

# The libraries that serve requests.
set(request_path base model raft dynamo wire front store script kv commands node net)

set(test_optimization $<IF:$<CONFIG:Release>,-Og,-O0>)

# A program must link the request path's copy of each shared template, which needs mold
# (kvorum_link_first). The package is linked without mold.
set(cold_optimization -O1)
if(MOLD AND NOT KVORUM_PROFILE)
  set(cold_optimization -Og)
endif()

if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  # -O2 implies these flags, and GCC rejects a precompiled header that differs in them.
  target_compile_options(kvorum_flags INTERFACE -munroll-only-small-loops -mvzeroupper)
  if(NOT KVORUM_PROFILE)
    # These passes cost much and gain nothing on a processor that reorders instructions.
    target_compile_options(kvorum_flags INTERFACE -fno-schedule-insns2 -fno-ipa-icf
                           -fno-rerun-cse-after-loop)
  endif()
endif()

# For code that handles much data, but no request of a server.
function(kvorum_warm target)
  target_compile_options(${target} PRIVATE $<$<CONFIG:Release>:-O1>)
endfunction()

# For flags, configuration, administration and reports.
function(kvorum_cold target)
  target_compile_options(${target} PRIVATE $<$<CONFIG:Release>:${cold_optimization}>)
  kvorum_precompile(${target} ${cold_headers})
endfunction()

# The cold files of a library on the request path become a second library, which is linked after all
# of the request path.
function(kvorum_cold_library target)
  add_library(${target}_cold STATIC ${ARGN})
  target_link_libraries(${target}_cold PRIVATE ${target})
  target_link_libraries(${target} INTERFACE ${target}_cold)
  kvorum_batches(${target}_cold "" ${ARGN})
  kvorum_cold(${target}_cold)
endfunction()
