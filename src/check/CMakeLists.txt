find_package(ZLIB REQUIRED)
find_package(simdjson REQUIRED)

kvorum_library(check
  SOURCES attribution.cc bounded.cc causal.cc causal_memory.cc causal_order.cc certain.cc
          convergence.cc core.cc durability.cc explain_core.cc forced.cc frame.cc history.cc
          initial.cc judge.cc key_judge.cc key_order.cc key_problem.cc levels.cc likely.cc
          linearizable.cc links.cc order_search.cc origins.cc prefix.cc program_order.cc search.cc
          bounded_connection.cc queue.cc quorum.cc
          sequential.cc session.cc shrink.cc stale.cc states.cc stats.cc transactions.cc values.cc
          verdict.cc witness.cc zones.cc
          isolation/anomaly.cc isolation/dependencies.cc isolation/graph.cc isolation/lists.cc
          isolation/models.cc isolation/registers.cc isolation/transaction.cc
          isolation/versions.cc isolation/write_order.cc isolation/forced_order.cc
          isolation/sessions.cc isolation/transactional_causal.cc
          workload/bank.cc workload/counter.cc workload/long_fork.cc workload/set.cc
          workload/workload.cc
          load/load.cc load/csv.cc load/edn.cc load/file.cc load/items.cc load/jepsen.cc
          load/jepsen_workloads.cc load/json.cc load/lines.cc
          positions/check.cc positions/collector.cc positions/fields.cc positions/json.cc
          positions/order.cc positions/prefix_table.cc
          positions/read.cc positions/report.cc positions/witnesses.cc positions/write.cc
          report/anomaly.cc report/page.cc report/report.cc report/html.cc report/timeline.cc
  DEPS base model
  LIBS simdjson::simdjson ZLIB::ZLIB
  LONG_TESTS BoundedRandom.* IsolationRandom.* LinearizableProperty.* LinearizableRandom.*
             PositionsRandom.* Transactions.TheJudgeAgrees* Witness.*
  TESTS bounded_test.cc causal_test.cc durability_test.cc ends_test.cc histories_test.cc
        history_test.cc judge_test.cc linearizable_random_test.cc linearizable_test.cc
        load/jepsen_test.cc load/load_test.cc report/report_test.cc sequential_test.cc
        isolation/anomaly_test.cc isolation/random_test.cc isolation/test_store.cc queue_test.cc
        session_test.cc test_brute.cc test_history.cc test_random.cc test_weak.cc
        transactions_test.cc witness_test.cc quorum_test.cc isolation/weak_levels_test.cc
        positions/check_test.cc positions/collector_test.cc positions/file_test.cc
        workload/merge_test.cc workload/workload_test.cc
  TEST_LIBS rapidcheck)
kvorum_page(check report/report.html kReportPage)

kvorum_fuzz(load_fuzz load/load_fuzz.cc check)
kvorum_fuzz(positions_fuzz positions/positions_fuzz.cc check)
