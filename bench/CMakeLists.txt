if(GTest_FOUND)
  add_executable(complexity_cases_test complexity_cases_test.cc)
  target_link_libraries(complexity_cases_test PRIVATE kvorum_model GTest::gtest GTest::gtest_main)
  add_test(NAME bench/complexity_cases COMMAND complexity_cases_test)
  add_dependencies(unit_tests complexity_cases_test)
  add_test(NAME bench/readme_figures COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/readme_figures.py)
endif()

find_package(benchmark QUIET)
if(NOT benchmark_FOUND)
  return()
endif()

function(kvorum_bench source library)
  get_filename_component(name ${source} NAME_WE)
  add_executable(${name} ${source})
  target_link_libraries(${name} PRIVATE ${library} benchmark::benchmark)
endfunction()

kvorum_bench(kv_bench.cc kvorum_kv)
kvorum_bench(dynamo_bench.cc kvorum_dynamo)
kvorum_bench(resp_bench.cc kvorum_wire)
kvorum_bench(frame_bench.cc kvorum_wire)
kvorum_bench(log_bench.cc kvorum_store)
kvorum_bench(raft_bench.cc kvorum_raft)
kvorum_bench(load_bench.cc kvorum_check)
kvorum_bench(check_weak_bench.cc kvorum_check)

add_executable(complexity_bench complexity_bench.cc)
target_link_libraries(complexity_bench PRIVATE kvorum_twin)

add_executable(check_bench check_bench.cc)
target_link_libraries(check_bench PRIVATE kvorum_check)

add_executable(check_transactions_bench check/transactions_bench.cc
               ../src/check/isolation/test_store.cc)
target_link_libraries(check_transactions_bench PRIVATE kvorum_check)
