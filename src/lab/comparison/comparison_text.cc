// A comparison of levels as text. Only the lines of the table of costs begin with a level.
#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <set>

#include "base/shown_text.h"
#include "lab/analysis/latency.h"
#include "lab/comparison/comparison.h"
#include "lab/runner/client_sessions.h"
#include "text/table.h"

namespace kvorum::lab {
namespace {

constexpr std::size_t kLevelsPerTable = 5;

std::string indented_table(const TextRows& rows) {
  auto shifted = rows;
  for (auto& row : shifted) {
    row.insert(row.begin(), "");
  }
  return text_table(shifted);
}

std::string duration_text(double ms) {
  if (ms >= 1000) {
    return fmt::format("{:.1f} s", ms / 1000);
  }
  if (ms > 0 && ms < 0.01) {
    return "<0.01 ms";
  }
  return fmt::format("{:.{}f} ms", ms, ms >= 10 ? 0 : ms >= 1 ? 1 : 2);
}

std::string median_text(const std::vector<double>& ms) {
  return ms.empty() ? "-" : duration_text(summarize(ms).p50_ms);
}

std::string conflict_losses_text(const LevelResult& result) {
  return result.conflict_losses ? fmt::to_string(*result.conflict_losses) : "unknown";
}

bool hides_loss_by_overwriting(const LevelResult& result) {
  return result.conflict_losses > 0U ||
         (result.invariant && result.invariant->state() == InvariantState::kBroken);
}

std::string details_text(const std::vector<LevelResult>& results) {
  const auto rows = detail_rows(results);
  std::string text = "anomalies at each level:\n";
  for (std::size_t first = 0; first < results.size(); first += kLevelsPerTable) {
    TextRows part;
    for (const auto& row : rows) {
      auto& cells = part.emplace_back(1, row.front());
      for (auto i = first; i < std::min(first + kLevelsPerTable, results.size()); ++i) {
        cells.push_back(row[i + 1]);
      }
    }
    text += (first == 0 ? "" : "\n") + indented_table(part);
  }
  return text;
}

std::string kept_runs_text(const std::vector<LevelResult>& results,
                           const std::filesystem::path& folder) {
  std::string lines;
  for (const auto& result : results) {
    for (const auto& kept : result.violations) {
      lines +=
          fmt::format("  {} (seed {})\n", printable((folder / kept.folder).string()), kept.seed);
    }
  }
  return lines.empty() ? lines : "history and report of each violation:\n" + lines;
}

std::string summary_text(const std::vector<LevelResult>& results) {
  TextRows rows = {{"level", "conflict", "read p50", "write p50", "worst wait", "refused",
                    "unknown", "stale reads", "oldest", "lost to conflicts", "verdict"}};
  for (const auto& result : results) {
    const auto& tally = result.side.tally;
    const auto stale = summarize(tally.stale_ms);
    const std::string verdict = result.verdict();
    rows.push_back(
        {result.name(), result.keyspace.leaderless() ? to_string(result.keyspace.conflict) : "-",
         median_text(result.read_ms), median_text(result.write_ms),
         (result.has_unanswered_wait ? ">=" : "") + duration_text(result.worst_wait_of_all_ms()),
         fmt::to_string(tally.refused), fmt::to_string(tally.unknown),
         tally.reads == 0 ? "-"
                          : fmt::format("{:.1f}%", 100.0 * static_cast<double>(tally.stale) /
                                                       static_cast<double>(tally.reads)),
         stale.count == 0 ? "-" : duration_text(stale.max_ms), conflict_losses_text(result),
         verdict == "refused" ? "refuses " + result.refused_command : verdict});
  }
  return "\nsummary:\n" + indented_table(rows);
}

std::string zones_text(const std::vector<LevelResult>& results) {
  if (results.front().zones.empty()) {
    return {};
  }
  TextRows rows(1, {"level"});
  for (const auto& one : results.front().zones) {
    rows[0].insert(rows[0].end(), {one.zone + ": read", "write", "wait"});
  }
  for (const auto& result : results) {
    auto& row = rows.emplace_back(1, result.name());
    for (const auto& one : result.zones) {
      row.insert(row.end(), {median_text(one.read_ms), median_text(one.write_ms),
                             duration_text(one.worst_wait_ms)});
    }
  }
  return "\nmedian latency and worst wait in each zone:\n" + indented_table(rows);
}

std::string invariant_text(const Comparison& comparison) {
  const auto& results = comparison.results;
  TextRows rows;
  rows.reserve(results.size());
  for (const auto& result : results) {
    rows.push_back(
        {result.name(), to_string(result.invariant->state()), result.invariant->describe()});
  }
  const auto weakest = weakest_that_kept_invariant(results);
  const auto count = results.front().side.tally.plays;
  auto runs = count == 1 ? std::string("this run") : fmt::format("all {} runs", count);
  if (std::ranges::any_of(results, &LevelResult::session_tokens)) {
    runs += " without session tokens";
  }
  const auto untested = untested_conditions(comparison);
  return fmt::format(
      "\ninvariant: {}\n{}{}\n{}", describe_invariant(comparison.scenario),
      weakest.empty() ? "no level is known to have kept the invariant in " + runs
                      : fmt::format("weakest level{} that kept the invariant in {}: {}",
                                    weakest.size() == 1 ? "" : "s", runs, fmt::join(weakest, ", ")),
      untested.empty() ? "" : fmt::format(" ({})", untested), indented_table(rows));
}

const char* reconnects_text(Reconnects reconnects) {
  switch (reconnects) {
    case Reconnects::kEachRequest:
      return "Each request takes a new connection to the next node, as from a pool behind a load "
             "balancer.";
    case Reconnects::kEachRound:
      return "Each client connects to the next node in every round, as behind a load balancer.";
    case Reconnects::kOnMove:
      return "Each client keeps one connection, until the scenario moves it or its node fails.";
    case Reconnects::kOnFailure:
      return "Each client keeps one connection, and connects to the next node if its node fails.";
    case Reconnects::kNever:
      break;
  }
  return "Each client keeps one connection to one node.";
}

std::string answer_text(const Comparison& comparison) {
  auto text = comparison.results.front().invariant ? invariant_text(comparison) : "";
  text += fmt::format("\nfaults tried: {}\n", describe_faults(comparison.results));
  text += fmt::format("\nclients:\n  {}\n", fmt::join(describe_clients(comparison), "\n  "));
  text += summary_text(comparison.results) + zones_text(comparison.results);
  if (const auto notes = comparison_notes(comparison); !notes.empty()) {
    text += fmt::format("\nnote: {}\n", fmt::join(notes, "\nnote: "));
  }
  return text + '\n';
}

}  // namespace

TextRows detail_rows(const std::vector<LevelResult>& results) {
  std::vector<Side> sides;
  sides.reserve(results.size());
  for (const auto& result : results) {
    sides.push_back(result.side);
  }
  auto rows = compared(sides);
  const auto add_row = [&](const std::string& name, const auto& cell) {
    auto& row = rows.emplace_back(1, name);
    for (const auto& result : results) {
      row.push_back(cell(result));
    }
  };
  if (results.front().invariant) {
    add_row(kInvariantName,
            [](const LevelResult& result) { return to_string(result.invariant->state()); });
    std::rotate(rows.begin() + 1, rows.end() - 1, rows.end());
  }
  add_row("writes lost to conflicts", conflict_losses_text);
  add_row("stale by: p50 / max ms", [](const LevelResult& result) {
    const auto stale = summarize(result.side.tally.stale_ms);
    return stale.count == 0 ? "-" : fmt::format("{:.1f} / {:.1f}", stale.p50_ms, stale.max_ms);
  });
  for (std::size_t i = 0; i < results.front().zones.size(); ++i) {
    add_row(fmt::format("zone {}: read / write p50", results.front().zones[i].zone),
            [i](const LevelResult& result) {
              return median_text(result.zones[i].read_ms) + " / " +
                     median_text(result.zones[i].write_ms);
            });
  }
  for (const auto& entry : results.front().worst_wait_ms) {
    add_row(fmt::format("client {}: worst wait, ms", entry.first), [&](const LevelResult& result) {
      return fmt::format("{:.1f}", result.worst_wait_ms.at(entry.first));
    });
  }
  return rows;
}

std::vector<std::string> describe_clients(const Comparison& comparison) {
  const auto& results = comparison.results;
  const auto reconnects = reconnects_of(comparison.scenario);
  std::vector<std::string> sentences = {reconnects_text(reconnects)};
  if (std::ranges::any_of(results, &LevelResult::session_tokens)) {
    sentences.emplace_back(
        "Only in the +tokens rows does it pass a KV.SESSION token. Ordinary Redis clients do not.");
    sentences.emplace_back(
        "Without tokens, each connection is a new session, and the verdict is for those sessions.");
  } else {
    sentences.emplace_back("Like an ordinary Redis client, it passes no session token.");
  }
  if (reconnects < Reconnects::kEachRound &&
      std::ranges::any_of(results, is_per_session, &LevelResult::level)) {
    sentences.emplace_back(
        "With a connection pool (the field `pool`), session, causal and sequential need tokens.");
  }
  return sentences;
}

std::vector<std::string> faults_tried(const std::vector<LevelResult>& results) {
  const auto weakest = weakest_that_kept_invariant(results);
  std::set<std::string> kinds;
  for (const auto& result : results) {
    kinds.insert(result.faults.begin(), result.faults.end());
  }
  for (const auto& result : results) {
    if (std::ranges::count(weakest, result.name()) > 0) {
      std::erase_if(kinds, [&result](const auto& kind) { return !result.faults.contains(kind); });
    }
  }
  return {kinds.begin(), kinds.end()};
}

std::string describe_faults(const std::vector<LevelResult>& results) {
  const auto kinds = faults_tried(results);
  const bool has_partition = std::ranges::count(kinds, kPartitionFaults) > 0;
  return fmt::format("{}{}{}", kinds.empty() ? "none" : "", fmt::join(kinds, ", "),
                     has_partition ? "" : "; a weak level may behave worse in a network partition");
}

std::string untested_conditions(const Comparison& comparison) {
  const auto& results = comparison.results;
  const auto weakest = weakest_that_kept_invariant(results);
  const auto relies_on_connection = [&weakest](const LevelResult& result) {
    return is_per_session(result.level) && std::ranges::count(weakest, result.name()) > 0;
  };
  std::vector<const char*> missing;
  if (!weakest.empty() && std::ranges::count(faults_tried(results), kPartitionFaults) == 0) {
    missing.push_back("network partition");
  }
  if (reconnects_of(comparison.scenario) < Reconnects::kEachRound &&
      std::ranges::any_of(results, relies_on_connection)) {
    missing.push_back("connection pool");
  }
  return missing.empty() ? "" : fmt::format("no {} was tried", fmt::join(missing, " or "));
}

std::vector<std::string> comparison_notes(const Comparison& comparison) {
  auto notes = comparison.skipped;
  std::vector<std::string> too_fast;
  for (const auto& result : comparison.results) {
    if (result.missed_faults > 0) {
      too_fast.push_back(result.name());
    }
  }
  if (std::ranges::any_of(comparison.results, [](const LevelResult& result) {
        return result.level.kind == LevelKind::kCausal && !result.keyspace.leaderless();
      })) {
    notes.emplace_back(
        "The scenario needs an ordered keyspace, which serves causal as sequential.");
  }
  if (!too_fast.empty()) {
    notes.push_back(fmt::format(
        "At {}, the clients finished before a fault was due. Add operations or think time.",
        fmt::join(too_fast, ", ")));
  }
  if (std::ranges::any_of(comparison.results, &LevelResult::has_unanswered_wait)) {
    notes.emplace_back(
        "Some worst waits are lower bounds: a client finished while its requests were failing.");
  }
  if (std::ranges::any_of(comparison.results,
                          [](const LevelResult& result) { return result.conflict_losses > 0U; })) {
    notes.emplace_back(
        "Losses to conflicts are lower bounds: a node lists only its latest, until it restarts.");
  }
  return notes;
}

std::string comparison_text(const Comparison& comparison, const std::string& folder) {
  const auto& results = comparison.results;
  std::vector<LevelRow> costs;
  std::vector<std::string> client_means;
  for (const auto& result : results) {
    costs.push_back(cost_of(result));
    client_means.push_back(
        fmt::format("{} {:.2f} ms", result.name(), summarize(result.client_ms).mean_ms));
  }
  auto text = answer_text(comparison) + comparison_table(costs, comparison.conditions);
  text += fmt::format("mean total time per client: {}\n", fmt::join(client_means, ", "));
  text += details_text(results);
  if (std::ranges::any_of(results, hides_loss_by_overwriting)) {
    text += "a write that a later one replaced does not count as lost, or against durability\n";
  }
  return text + kept_runs_text(results, folder);
}

std::string comparison_overview(const Comparison& comparison, const std::string& folder) {
  if (comparison.results.size() <= kLevelsPerTable) {
    return comparison_text(comparison, folder);
  }
  return fmt::format("{}{}\ncosts, checks and violations: {}\n", answer_text(comparison),
                     comparison.conditions,
                     printable((std::filesystem::path(folder) / "comparison.txt").string()));
}

}  // namespace kvorum::lab
