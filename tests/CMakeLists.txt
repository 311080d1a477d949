# Tests that cross folders: real processes, real clients. They run on the release build only.
find_package(Python3 REQUIRED COMPONENTS Interpreter)

kvorum_glob(files tools/*_test.py)
foreach(file ${files})
  string(REGEX REPLACE "_test[.]py$" "" name ${file})
  add_test(NAME ${name} COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/${file} -v)
  set_tests_properties(${name} PROPERTIES LABELS check)
endforeach()

# End-to-end tests load these into a node, with LD_PRELOAD.
add_custom_target(e2e_libraries)
kvorum_glob(files e2e/*.cc)
foreach(file ${files})
  get_filename_component(name ${file} NAME_WE)
  add_library(${name} MODULE ${file})
  add_dependencies(e2e_libraries ${name})
endforeach()
add_dependencies(e2e_libraries kvorum_partial)  # for e2e/partial_program
add_dependencies(unit_tests e2e_libraries)

add_library(fuzz_replay STATIC fuzz_replay.cc)  # for kvorum_fuzz
target_link_libraries(fuzz_replay PRIVATE kvorum_flags)

# The test e2e/NAME, which runs e2e/AREA/FILE_test.py with the further arguments.
function(e2e_test name file)
  file(GLOB path e2e/*/${file}_test.py)
  add_test(NAME e2e/${name} COMMAND Python3::Interpreter ${path} -v ${ARGN})
  set_tests_properties(e2e/${name} PROPERTIES TIMEOUT 900 COST 1  # long ones first
    ENVIRONMENT "KVORUM_BIN=$<TARGET_FILE:kvorum>;PYTHONDONTWRITEBYTECODE=1")
  set_property(TEST e2e/${name} APPEND PROPERTY
               ENVIRONMENT TEST_OUTPUT_DIR=${CMAKE_BINARY_DIR}/test-output/e2e/${name}
                           PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}/e2e)
endfunction()

# Each file names its group in a comment (docs/internals/testing.md).
kvorum_glob(files e2e/*_test.py)
foreach(file ${files})
  string(REGEX REPLACE "^.*/(.*)_test[.]py$" "\\1" name ${file})
  file(STRINGS ${file} line REGEX "^# Test group: ")
  if(NOT line MATCHES "^# Test group: (everyday|check|processes|none)$")
    message(FATAL_ERROR "tests/${file} needs one line `# Test group: NAME`, where NAME is "
                        "everyday, check, processes or none")
  endif()
  set(group ${CMAKE_MATCH_1})
  if(NOT group STREQUAL none)
    e2e_test(${name} ${name})
  endif()
  if(group STREQUAL processes)
    set_tests_properties(e2e/${name} PROPERTIES LABELS more)
  elseif(group STREQUAL check)
    set_tests_properties(e2e/${name} PROPERTIES LABELS check)
  endif()
endforeach()

function(check_test name)
  e2e_test(${name} ${ARGN})
  set_tests_properties(e2e/${name} PROPERTIES LABELS check)
endfunction()

# The check's sample of a long file: the tests whose names contain one of the patterns.
function(e2e_sample name)
  list(TRANSFORM ARGN PREPEND "-k;")
  check_test(sample/${name} ${name} ${ARGN})
endfunction()
e2e_sample(backup consistent_cut commands_of_the_manual)
e2e_sample(restore_partitions everything_survives)
e2e_sample(merge replies_of_redis increments_add_up)
e2e_sample(merge_expiry renewal)
e2e_sample(merge_lifetimes logout)
e2e_sample(members adds_and_removes_a_node continues_from_the_best_log)
e2e_sample(repair flipped_bit)
e2e_sample(scaling django)
e2e_sample(tour TrialClusters)
e2e_sample(course Page)
check_test(sample/tutorial tour Tutorial)
e2e_sample(links no_start_waits explicit_unit)
e2e_sample(peers wait_for_all_and_then_restart never_bootstraps_again)

set_tests_properties(e2e/hosts e2e/names e2e/zones e2e/course e2e/sample/course
                     PROPERTIES SKIP_RETURN_CODE 77)  # no user namespaces
set_tests_properties(e2e/survival PROPERTIES TIMEOUT 1800 RUN_SERIAL ON)  # about 100 processes
set_tests_properties(e2e/memory_in_transit PROPERTIES RUN_SERIAL ON)  # it takes all cores
set_tests_properties(e2e/full_queues PROPERTIES RUN_SERIAL ON)  # its cases run side by side
set_tests_properties(e2e/dashboard PROPERTIES SKIP_RETURN_CODE 77)  # no Prometheus

# Once more with I/O threads, which a machine with few cores does not start by default.
foreach(name blocking pubsub tls pipeline fronts client_memory)
  e2e_test(io_threads/${name} ${name})
  set_tests_properties(e2e/io_threads/${name} PROPERTIES LABELS more)
  set_property(TEST e2e/io_threads/${name} APPEND PROPERTY ENVIRONMENT KVORUM_IO_THREADS=2)
endforeach()

# One test per application, since a full backlog takes minutes. Only the smoke test is everyday.
foreach(name smoke bullmq bull sidekiq celery rq channels socket_io)
  e2e_test(apps/${name} apps Applications.test_${name})
  set_tests_properties(e2e/apps/${name} PROPERTIES TIMEOUT 1800)
  if(NOT name STREQUAL smoke)
    set_tests_properties(e2e/apps/${name} PROPERTIES LABELS more)
  endif()
endforeach()

# `./dev test topologies` repeats tests in the topologies of e2e/topologies.py.
function(topology_test name)
  e2e_test(${name} ${ARGN})
  set_tests_properties(e2e/${name} PROPERTIES LABELS topologies)
endfunction()
foreach(file blocking clients cluster conformance connect database_rules export fronts http import
        large_writes newer_servers php pubsub redis rights scripts tools)
  topology_test(forwarded/${file} topologies forwarded/${file})
endforeach()
foreach(topology forwarded near_regions regions
        rolling_restart crash_at_followers idle_crash busy_crash)
  set(applications bullmq bull sidekiq celery rq)
  if(NOT topology MATCHES "restart|crash")
    list(APPEND applications channels socket_io)  # they have no workers
  endif()
  foreach(name ${applications})
    topology_test(${topology}/apps/${name} topologies ${topology}/apps Applications.test_${name})
  endforeach()
endforeach()
foreach(name bullmq sidekiq celery rq)
  topology_test(ten_idle_crashes/apps/${name}
                topologies ten_idle_crashes/apps Applications.test_${name})
endforeach()
foreach(name SameNodes SeparateNodes Leaderless)
  topology_test(neighbours/${name} neighbours ${name})
  set_tests_properties(e2e/neighbours/${name} PROPERTIES RUN_SERIAL ON)  # it takes all cores
endforeach()

function(topology_sample name)
  list(TRANSFORM ARGN PREPEND "-k;")
  check_test(sample/${name} topologies ${name} ${ARGN})
endfunction()
topology_sample(forwarded/apps smoke)
topology_sample(forwarded/blocking vanish scripts)
topology_sample(forwarded/clients watching)
topology_sample(forwarded/fronts stock_client_at_any_node)
topology_sample(forwarded/pubsub tracking_modes)
topology_sample(forwarded/redis test_random_commands)
