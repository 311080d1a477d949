// The demonstrations of `kvorum demo`: their narration, and what must happen in them.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

namespace kvorum::app {

// A step of a shell session, on a cluster like that of a scenario.
struct DemoStep {
  enum class Action : std::uint8_t {
    kShell,  // runs `input` in the shell that first connects to the node
    kLog,    // shows the lines of the node's --verbose log that contain `input`
    kKill,
    kRestart,
  };
  enum class Timing : std::uint8_t {
    kAtOnce,
    kEventually,         // it is repeated until it has the expected result
    kBeforeAntiEntropy,  // if background repair was faster, the demonstration starts again
  };

  std::string_view narration;  // empty: the step continues the previous one
  std::uint32_t node = 1;
  std::string_view input = {};
  std::string_view expected = {};  // a regular expression that the output must contain
  Timing timing = Timing::kAtOnce;
  Action action = Action::kShell;
};

// One run of a scenario file.
struct DemoRun {
  std::string_view level;     // empty: the file's level and expectations
  std::string_view violates;  // with a level: a model that the history must violate
  std::string_view conclusion;
  std::uint32_t unavailable_node = 0;  // must get requests, and serve none; 0: no such node
};

struct Demo {
  std::string_view name;
  std::string_view summary;
  std::string_view introduction;

  // Either a file of scenarios/, with a text before each of its requests and faults,
  std::string_view scenario = {};
  std::vector<std::string_view> narration = {};
  std::vector<DemoRun> runs = {};

  // or a shell session on a leaderless keyspace in which every node has every key.
  std::uint32_t nodes = 3;
  std::uint32_t quorum = 1;  // W and R
  std::string_view conflict = "lww";
  std::vector<DemoStep> steps = {};
  std::string_view conclusion = {};
};

std::span<const Demo> demos();

// Returns the exit code.
int run_demo(const Demo& demo);

}  // namespace kvorum::app
