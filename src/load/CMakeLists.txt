# The load generator's engine: `kvorum bench` is its verb.
kvorum_library(load
  SOURCES connection.cc figures.cc histogram.cc keys.cc lane.cc pace.cc plan.cc reply_scanner.cc
          report.cc runner.cc tally.cc timeline.cc worker.cc
  DEPS base model wire client net
  LIBS fmt Threads::Threads
  TESTS histogram_test.cc keys_test.cc lane_test.cc reply_scanner_test.cc report_test.cc
        runner_test.cc timeline_test.cc worker_test.cc)
