#include "app/run/run_compare.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "app/files.h"
#include "app/run/process_stage.h"
#include "app/run/run_folder.h"
#include "app/verbs.h"
#include "base/parse.h"
#include "base/shown_text.h"
#include "client/client.h"
#include "lab/at_level.h"
#include "lab/comparison.h"
#include "lab/expect.h"
#include "lab/latency.h"
#include "lab/play.h"
#include "lab/side_by_side.h"
#include "lab/sim_play.h"

namespace kvorum::app {
namespace {

namespace fs = std::filesystem;

constexpr const char* kLevels[] = {"eventual", "sequential", "linearizable"};

std::int64_t field(const std::string& info, const std::string& name) {
  const auto at = info.find(name + ':');
  const auto from = at == std::string::npos ? at : at + name.size() + 1;
  const auto text =
      from == std::string::npos ? std::string() : info.substr(from, info.find('\r', from) - from);
  return parse_number<std::int64_t>(text).value_or(0);
}

// Adds up what the nodes count. Each process counts from 0, so one that a fault ends is read first.
class Meter {
 public:
  explicit Meter(std::vector<client::Endpoint> endpoints) : endpoints_(std::move(endpoints)) {}

  void read(NodeId node) {
    constexpr ByteView kInfo[] = {"INFO"};
    client::Client client({.endpoints = {endpoints_[node.value() - 1]}});
    const auto reply = client.call(kInfo, client::Repeat::kHarmless);
    if (!reply) {
      error_ = reply.error();
      return;
    }
    by_process_[field(reply->text, "process_id")] = {field(reply->text, "peer_messages_sent"),
                                                     field(reply->text, "disk_syncs")};
  }

  // Of all nodes together, until now.
  Result<lab::Cost> total() {
    for (std::uint32_t id = 1; id <= endpoints_.size(); ++id) {
      read(NodeId(id));
    }
    if (error_) {
      return tl::unexpected(*error_);
    }
    lab::Cost sum;
    for (const auto& [process, counted] : by_process_) {
      sum.messages += counted.messages;
      sum.syncs += counted.syncs;
    }
    return sum;
  }

 private:
  std::vector<client::Endpoint> endpoints_;
  std::map<std::int64_t, lab::Cost> by_process_;
  std::optional<Error> error_;
};

// What is measured at one level.
struct Measured {
  std::vector<double> ms;         // of each operation that ended well
  std::vector<double> client_ms;  // of each client, from the common begin to its end
  lab::Cost cost;
  lab::PlayResult result = lab::PlayResult::kMet;
  std::string why;  // the first that was not met
  lab::Side side;
  std::vector<lab::KeptViolation> violations;
};

// That every message between two nodes takes.
void put_delay(Duration delay, lab::Scenario& scenario) {
  scenario.delays.clear();
  for (std::uint32_t a = 1; a <= scenario.nodes; ++a) {
    for (std::uint32_t b = 1; b <= scenario.nodes; ++b) {
      if (a != b) {
        scenario.delays.push_back({NodeId(a), NodeId(b), {delay, delay}});
      }
    }
  }
}

void take(const lab::RunRecord& record, Measured& measured) {
  for (const auto& operation : record.history) {
    if (!operation.final && operation.ended == Ended::kOk) {
      measured.ms.push_back(static_cast<double>(operation.end_ns - operation.start_ns) / 1e6);
    }
  }
  for (const auto& client : lab::client_times(record)) {
    measured.client_ms.push_back(client.ms);
  }
  const auto result = lab::result_of(record);
  if (measured.result != lab::PlayResult::kNotMet && result != lab::PlayResult::kMet) {
    measured.result = result;
    for (const auto& expected : record.expected) {
      measured.why = expected.met ? measured.why : expected.text + ": " + expected.why;
    }
  }
}

Result<void> keep_violation(lab::RunRecord record, check::Verdict verdict, const fs::path& parent,
                            Measured& measured) {
  const auto model = check::to_string(verdict.model);
  if (std::ranges::count(measured.violations, model, &lab::KeptViolation::model) > 0) {
    return {};
  }
  const auto name = fmt::format("{}-violates-{}", measured.side.system, model);
  measured.violations.push_back({model, record.seed, name});
  record.verdict = std::move(verdict);
  std::error_code reported_by_the_write;
  fs::create_directory(parent / name, reported_by_the_write);
  return write_folder(parent / name, record);
}

Result<void> add_run(lab::RunRecord record, const CompareOptions& options, Measured& measured) {
  measured.cost.messages += record.cost.messages;
  measured.cost.syncs += record.cost.syncs;
  lab::judge(lab::history_of(record), options.budget, record);
  take(record, measured);
  for (auto& verdict : lab::add_play(record, options.budget, measured.side)) {
    if (auto kept = keep_violation(record, std::move(verdict), options.folder, measured); !kept) {
      return kept;
    }
  }
  return {};
}

Result<Measured> measure_simulated(const lab::Scenario& scenario, const CompareOptions& options) {
  Measured measured;
  measured.side.system = to_string(scenario.level);
  for (std::uint32_t i = 0; i < options.repeat; ++i) {
    auto record = lab::play_simulated(scenario, {options.seed + i, {}, true});
    if (!record) {
      return tl::unexpected(std::move(record.error()));
    }
    if (auto added = add_run(std::move(*record), options, measured); !added) {
      return tl::unexpected(std::move(added.error()));
    }
  }
  return measured;
}

// The nodes are not traced, because that would add to the latencies.
Result<Measured> measure(const lab::Scenario& scenario, const CompareOptions& options) {
  const auto folder = options.folder / to_string(scenario.level);
  auto stage = ProcessStage::start(scenario, folder.string(), false);
  if (!stage) {
    return tl::unexpected(std::move(stage.error()));
  }
  Meter meter((*stage)->endpoints());
  (*stage)->before_silence([&meter](NodeId node) { meter.read(node); });
  Measured measured;
  measured.side.system = to_string(scenario.level);
  for (std::uint32_t i = 0; i < options.repeat; ++i) {
    if (i > 0) {
      if (auto cleared = (*stage)->clear(); !cleared) {
        return tl::unexpected(std::move(cleared.error()));
      }
    }
    const auto before = meter.total();
    lab::PlayOptions play;
    play.seed = options.seed + i;
    auto record = lab::play(scenario, **stage, play);
    if (!record) {
      return tl::unexpected(std::move(record.error()));
    }
    const auto after = meter.total();
    if (!before || !after) {
      return tl::unexpected(before ? after.error() : before.error());
    }
    record->cost = {after->messages - before->messages, after->syncs - before->syncs};
    if (auto added = add_run(std::move(*record), options, measured); !added) {
      return tl::unexpected(std::move(added.error()));
    }
  }
  (*stage)->stop();
  std::error_code ignored;
  fs::remove_all(folder, ignored);
  return measured;
}

lab::LevelRow row_of(const Measured& measured) {
  const auto times = lab::summarize(measured.ms);
  const auto operations = std::max(static_cast<double>(times.count), 1.0);
  lab::LevelRow row;
  row.level = measured.side.system;
  row.operations = times.count;
  row.mean_ms = times.mean_ms;
  row.p50_ms = times.p50_ms;
  row.p99_ms = times.p99_ms;
  row.messages = static_cast<double>(measured.cost.messages) / operations;
  row.fsyncs = static_cast<double>(measured.cost.syncs) / operations;
  row.violations = measured.violations;
  return row;
}

// So that only the lines of the first table begin with a level.
std::string indented(const std::string& lines) {
  std::string out;
  for (std::size_t at = 0; at < lines.size();) {
    const auto end = lines.find('\n', at) + 1;
    out += "  " + lines.substr(at, end - at);
    at = end;
  }
  return out;
}

std::string kept_lines(const std::vector<lab::LevelRow>& rows, const fs::path& folder) {
  std::string lines;
  for (const auto& row : rows) {
    for (const auto& kept : row.violations) {
      lines +=
          fmt::format("  {} (seed {})\n", printable((folder / kept.folder).string()), kept.seed);
    }
  }
  return lines.empty() ? lines : "history and report of each violation:\n" + lines;
}

std::string conditions_of(const lab::Scenario& scenario, const CompareOptions& options) {
  Duration most{};
  for (const auto& link : scenario.delays) {
    most = std::max(most, link.delay.most);
  }
  const auto ms = std::chrono::duration<double>(most).count() * 1e3;
  return fmt::format(
      "{}: {} nodes {}, {}, run {} time{}; messages and syncs of all nodes, heartbeats included",
      printable(scenario.name), scenario.nodes,
      options.simulated ? "in simulated time" : "on one machine",
      most > Duration() ? fmt::format("messages between nodes take up to {:g} ms", ms)
                        : "no added link delay",
      options.repeat, options.repeat == 1 ? "" : "s");
}

}  // namespace

int compare_levels(const lab::Scenario& scenario, const CompareOptions& options) {
  std::vector<lab::LevelRow> rows;
  std::vector<lab::Side> sides;
  std::string clients;
  std::string conditions;
  int exit_code = kOk;
  for (const auto* level : kLevels) {
    auto played = lab::at_level(scenario, *parse_level(level));
    if (options.delay > Duration()) {
      put_delay(options.delay, played);
    }
    const auto measured =
        options.simulated ? measure_simulated(played, options) : measure(played, options);
    if (!measured) {
      return complain(measured.error().code == ErrorCode::kConfig ? kBadInput : kFailed,
                      measured.error().detail);
    }
    if (measured->result != lab::PlayResult::kMet) {
      fmt::print("{}: {}\n", level, measured->why);
      exit_code = measured->result == lab::PlayResult::kNotMet ? kFailed : kUndecided;
    }
    rows.push_back(row_of(*measured));
    clients += fmt::format("{}{} {:.2f} ms", clients.empty() ? "" : ", ", level,
                           lab::summarize(measured->client_ms).mean_ms);
    conditions = conditions_of(played, options);
    sides.push_back(measured->side);
  }
  auto text = lab::comparison_table(rows, conditions);
  text += fmt::format("mean total time per client: {}\n", clients);
  text += "anomalies at each level:\n" + indented(lab::side_by_side(sides));
  text += kept_lines(rows, options.folder);
  fmt::print("{}", text);
  for (const auto& [name, content] :
       {std::pair<const char*, std::string>{"comparison.txt", text},
        {"comparison.html", lab::comparison_page(rows, sides, conditions)}}) {
    if (const auto written = write_file(options.folder / name, content); !written) {
      return complain(kFailed, written.error().detail);
    }
  }
  fmt::print("table and bar chart: {}\n", printable(options.folder.string()));
  return exit_code;
}

}  // namespace kvorum::app
