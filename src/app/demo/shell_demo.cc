#include "app/demo/shell_demo.h"

#include <fmt/format.h>

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <map>
#include <regex>
#include <string>
#include <thread>
#include <utility>

#include "app/common/shell/cli_session.h"
#include "app/demo/narrator.h"

namespace kvorum::app {
namespace {

constexpr Duration kDemoStepTimeout = 10s;
constexpr Duration kDemoLogTimeout = 2s;  // a thread of the node writes the log
constexpr Duration kDemoRetryPause = 20ms;
// Replication that no request waits for leaves a moment later, and must meet the current faults.
constexpr Duration kPauseBeforeFault = 100ms;

// A shell whose output is captured.
class DemoShell {
 public:
  DemoShell(const ProcessStage& stage, std::uint32_t node)
      : node_(node),
        options_(options_for(stage, node)),
        session_(options_, output_.file, output_.file) {}

  // Names the node that the shell has last used.
  std::string prompt() const { return fmt::format("node {}> ", node_); }

  std::string run(std::string_view line) {
    const auto before = output_.size;
    session_.run_line(line, {});
    std::fflush(output_.file);
    for (std::size_t i = 0; i < options_.endpoints.size(); ++i) {
      if (session_.prompt().starts_with(to_string(options_.endpoints[i]) + '>')) {
        node_ = options_.node_ids[i];
      }
    }
    return output_.size > before ? std::string(output_.text + before, output_.size - before) : "";
  }

 private:
  struct Output {
    Output() { CHECK(file != nullptr, "out of memory"); }
    Output(const Output&) = delete;
    Output& operator=(const Output&) = delete;
    ~Output() {
      std::fclose(file);
      std::free(text);
    }

    char* text = nullptr;
    std::size_t size = 0;
    std::FILE* file = ::open_memstream(&text, &size);
  };

  static CliOptions options_for(const ProcessStage& stage, std::uint32_t node) {
    CliOptions options;
    options.tables = true;
    const auto& all = stage.endpoints();
    for (std::size_t i = 0; i < all.size(); ++i) {
      const auto index = (node - 1 + i) % all.size();
      options.endpoints.push_back(all[index]);
      options.node_ids.push_back(static_cast<std::uint32_t>(index + 1));
    }
    return options;
  }

  std::uint32_t node_;
  Output output_;
  const CliOptions options_;
  CliSession session_;
};

// Without their times and levels.
std::string matching_log_lines(const std::string& path, std::string_view text) {
  constexpr std::string_view kLevel = " info ";
  std::ifstream log(path);
  std::string lines;
  for (std::string line; std::getline(log, line) && !log.eof();) {
    if (const auto level = line.find(kLevel);
        level != std::string::npos && line.find(text) != std::string::npos) {
      lines += line.substr(level + kLevel.size()) + '\n';
    }
  }
  return lines;
}

// Shows the last output, and returns whether it is the expected one.
bool run_until_expected(const DemoStep& step, ProcessStage& stage, DemoShell& shell) {
  const bool reads_log = step.action == DemoStep::Action::kLog;
  if (step.input.starts_with("KV.FAULT")) {
    std::this_thread::sleep_for(kPauseBeforeFault);
  }
  Narrator::show(reads_log ? fmt::format("In the --verbose log of node {}:", step.node)
                           : shell.prompt().append(step.input));
  const std::regex expected(step.expected.begin(), step.expected.end());
  const auto timeout = step.timing == DemoStep::Timing::kEventually ? kDemoStepTimeout
                       : reads_log                                  ? kDemoLogTimeout
                                                                    : Duration();
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  for (;; std::this_thread::sleep_for(kDemoRetryPause)) {
    const auto output =
        reads_log ? matching_log_lines(stage.dir().log_path(NodeId(step.node)), step.input)
                  : shell.run(step.input);
    const bool matches = std::regex_search(output, expected);
    if (matches || std::chrono::steady_clock::now() >= deadline || stage.interrupted()) {
      Narrator::show(output);
      return matches;
    }
  }
}

}  // namespace

Result<bool> run_shell_steps(const Demo& demo, ProcessStage& stage) {
  using enum DemoStep::Action;
  Narrator narrator;
  std::map<std::uint32_t, DemoShell> shells;
  for (const auto& step : demo.steps) {
    narrator.begin_step(step.narration);
    bool occurred = true;
    if (step.action == kKill || step.action == kRestart) {
      const bool kills = step.action == kKill;
      const auto verb = kills ? lab::FaultVerb::kKill : lab::FaultVerb::kRestart;
      if (auto done = stage.act(verb, NodeId(step.node)); !done) {
        return std::unexpected(std::move(done.error()));
      }
      Narrator::show(fmt::format("node {} {}", step.node, kills ? "got SIGKILL" : "is running"));
    } else {
      auto& shell = shells.try_emplace(step.node, stage, step.node).first->second;
      occurred = run_until_expected(step, stage, shell);
    }
    if (stage.interrupted()) {
      return fail(ErrorCode::kGeneric, "interrupted");
    }
    if (!occurred && step.timing == DemoStep::Timing::kBeforeAntiEntropy) {
      return false;
    }
    if (!occurred) {
      return fail(ErrorCode::kGeneric, "`{}` did not have the expected result", step.input);
    }
  }
  return true;
}

}  // namespace kvorum::app
