// kvorum demo: narrates a scenario or a shell session on a temporary cluster.
#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <string>
#include <utility>

#include "app/common/stage/process_stage.h"
#include "app/common/stage/run_folder.h"
#include "app/common/verbs.h"
#include "app/demo/demo_scenarios.h"
#include "app/demo/demos.h"
#include "app/demo/narrator.h"
#include "app/demo/shell_demo.h"
#include "lab/analysis/expect.h"
#include "lab/runner/play.h"
#include "lab/scenario/variant.h"

namespace kvorum::app {
namespace {

constexpr int kDemoAttempts = 3;
constexpr Duration kDemoCheckBudget = 10s;

Result<lab::Scenario> scenario_of(const Demo& demo, const DemoRun& run) {
  const auto* const file = std::ranges::find(kDemoScenarios, demo.scenario, &DemoScenario::name);
  CHECK(file != std::end(kDemoScenarios), "the scenario {} is not built in", demo.scenario);
  auto scenario = lab::parse_scenario(std::string(file->text), std::string(file->name));
  if (!scenario || run.level.empty()) {
    return scenario;
  }
  scenario = lab::parse_variant(run.level).and_then(
      [&](const lab::Variant& variant) { return lab::apply_variant(*scenario, variant); });
  if (scenario) {
    scenario->expect.violates = check::parse_model(run.violates);
  }
  return scenario;
}

// The clients of these scenarios take turns, so their events have one order.
Result<lab::RunRecord> play_narrated(const Demo& demo, const lab::Scenario& scenario,
                                     ProcessStage& stage, Narrator& narrator) {
  std::size_t steps = 0;
  std::int64_t requested_ns = 0;
  lab::PlayOptions options;
  options.tell = [&](const lab::Event& event) {
    if (event.kind == lab::EventKind::kRequest || event.kind == lab::EventKind::kFault) {
      narrator.begin_step(steps < demo.narration.size() ? demo.narration[steps] : "");
      ++steps;
      requested_ns = event.at_ns;
    }
    if (event.kind == lab::EventKind::kFault) {
      Narrator::show("fault: " + event.text);
    } else if (event.kind == lab::EventKind::kReply) {
      Narrator::show(
          fmt::format("client {} at node {}  {:>6.1f} ms  {}", event.client, event.node.value(),
                      static_cast<double>(event.at_ns - requested_ns) / 1e6, event.text));
    }
  };
  return lab::play(scenario, stage, options);
}

bool was_unavailable(const lab::RunRecord& record, std::uint32_t node) {
  bool was_asked = false;
  for (const auto& request : record.history) {
    if (request.node == node && !request.final) {
      if (request.ended == Ended::kOk) {
        return false;
      }
      was_asked = true;
    }
  }
  return was_asked;
}

Result<void> run_demo_scenario(const Demo& demo, const DemoRun& run, const std::string& folder) {
  const auto scenario = scenario_of(demo, run);
  if (!scenario) {
    return std::unexpected(scenario.error());
  }
  Narrator::say(
      fmt::format("== Starting {} nodes: {} ==", scenario->nodes, to_string(scenario->level)));
  Narrator narrator;
  auto record = ProcessStage::start(*scenario, folder, false).and_then([&](const auto& stage) {
    return play_narrated(demo, *scenario, *stage, narrator);
  });
  if (!record) {
    return std::unexpected(std::move(record.error()));
  }
  lab::judge(lab::history_of(*record), kDemoCheckBudget, *record);
  for (const auto& reads : scenario->expect.once) {
    record->expected.push_back({lab::describe(reads), lab::was_seen(*record, reads), false, ""});
  }
  narrator.begin_step("The network has healed. The checker examines what the clients saw.");
  Narrator::show(verdict_text({}, *record, false));
  if (run.unavailable_node != 0 && !was_unavailable(*record, run.unavailable_node)) {
    return fail(ErrorCode::kGeneric, "the requests to node {} did not all fail",
                run.unavailable_node);
  }
  if (lab::result_of(*record) != lab::PlayResult::kMet) {
    return fail(ErrorCode::kGeneric, "the history is not the expected one");
  }
  Narrator::say(run.conclusion);
  return {};
}

Result<void> run_demo_session(const Demo& demo, const std::string& folder) {
  lab::Scenario scenario;
  scenario.level = {.kind = LevelKind::kEventual};
  scenario.n = scenario.nodes = demo.nodes;
  scenario.w = scenario.r = demo.quorum;
  scenario.conflict = demo.conflict;
  scenario.durability = "fsync";
  for (int attempt = 1; attempt <= kDemoAttempts; ++attempt) {
    if (attempt > 1) {
      Narrator::say("Anti-entropy, the background repair, may have been faster. Trying again.");
    }
    Narrator::say(fmt::format("== Starting {0} nodes: leaderless, N = {0}, W = {1}, R = {1} ==",
                              demo.nodes, demo.quorum));
    const auto path = fmt::format("{}/{}", folder, attempt);
    ClusterDir dir(path);
    const auto occurred =
        dir.lock(true)
            .and_then([&] { return dir.set_logging(true, false); })
            .and_then([&] {
              dir.unlock();
              return ProcessStage::start(scenario, path, false);
            })
            .and_then([&](const auto& stage) { return run_shell_steps(demo, *stage); });
    if (!occurred || *occurred) {
      return occurred.transform([&](bool) { Narrator::say(demo.conclusion); });
    }
  }
  return fail(ErrorCode::kGeneric, "the outcome did not occur in {} attempts", kDemoAttempts);
}

}  // namespace

int run_demo(const Demo& demo) {
  hold_signals();  // there are processes to stop, and files to remove
  std::signal(SIGPIPE, SIG_IGN);
  const char* const parent = std::getenv("TMPDIR");
  auto folder =
      fmt::format("{}/kvorum-demo-XXXXXX", parent != nullptr && *parent != '\0' ? parent : "/tmp");
  if (::mkdtemp(folder.data()) == nullptr) {
    return complain(kFailed, fmt::format("{}: {}", folder, std::strerror(errno)));
  }
  Narrator::say(fmt::format("{}. {}", demo.summary, demo.introduction));
  auto done = demo.runs.empty() ? run_demo_session(demo, folder) : Result<void>();
  for (std::size_t i = 0; done && i < demo.runs.size(); ++i) {
    done = run_demo_scenario(demo, demo.runs[i], fmt::format("{}/{}", folder, i + 1));
  }
  std::error_code ignored;
  std::filesystem::remove_all(folder, ignored);
  if (!done) {
    return complain(kFailed, "the demonstration failed: " + done.error().detail);
  }
  Narrator::say("Every outcome was as expected. The nodes are stopped, and their data is removed.");
  return kOk;
}

}  // namespace kvorum::app
