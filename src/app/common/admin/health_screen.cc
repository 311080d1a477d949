#include "app/common/admin/health_screen.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

#include "base/shown_text.h"
#include "model/cluster/members.h"
#include "text/counts.h"
#include "text/table.h"
#include "text/units.h"

namespace kvorum::app {
namespace {

constexpr std::size_t kScreenWidth = 100;
constexpr std::size_t kProblemIndent = 10;
constexpr std::size_t kListedKeyspaces = 10;

// A command in backticks stays on one line, so that it can be copied.
std::string labeled_paragraph(ByteView label, const std::string& text) {
  std::string out;
  auto line = fmt::format("{:<{}}", printable(label), kProblemIndent - 1);
  std::string piece;
  bool is_in_command = false;
  for (const char c : printable(text) + ' ') {
    is_in_command ^= c == '`';
    if (c != ' ' || is_in_command) {
      piece += c;
    } else if (!piece.empty()) {
      if (line.size() + 1 + piece.size() > kScreenWidth) {
        out.append(std::exchange(line, std::string(kProblemIndent - 1, ' '))).append("\n");
      }
      line.append(" ").append(std::exchange(piece, {}));
    }
  }
  return out + line + (piece.empty() ? "" : " " + piece) + '\n';
}

std::string problem_paragraphs(const status::Problem& problem) {
  return labeled_paragraph(problem.severity + ':', problem.cause + ' ' + problem.effect) +
         (problem.remedy.empty() ? "" : labeled_paragraph("  remedy:", problem.remedy));
}

std::string rough_duration(std::uint64_t seconds) {
  constexpr std::pair<std::uint64_t, char> kUnits[] = {{86400, 'd'}, {3600, 'h'}, {60, 'm'}};
  for (const auto& [length, unit] : kUnits) {
    if (seconds >= 2 * length) {
      return fmt::format("{}{}", seconds / length, unit);
    }
  }
  return fmt::format("{}s", seconds);
}

std::string size_cell(std::optional<std::uint64_t> bytes) { return bytes ? size_text(*bytes) : ""; }

// Leaves out the columns that have only a heading.
std::string compact_table(const TextRows& rows) {
  TextRows kept(rows.size());
  for (std::size_t column = 0; column < rows.front().size(); ++column) {
    const auto is_empty = [column](const auto& row) { return row[column].empty(); };
    if (std::all_of(rows.begin() + 1, rows.end(), is_empty)) {
      continue;
    }
    for (std::size_t i = 0; i < rows.size(); ++i) {
      kept[i].push_back(is_empty(rows[i]) ? "-" : printable(rows[i][column]));
    }
  }
  return rows.size() > 1 ? '\n' + text_table(kept) : "";
}

std::string node_table(std::vector<status::NodeHealth> nodes) {
  std::ranges::stable_sort(nodes, {}, &status::NodeHealth::zone);
  TextRows rows = {{"node", "zone", "address", "state", "version", "uptime", "cpu", "memory",
                    "disk free", "replicas", "leads", "clock error"}};
  for (const auto& node : nodes) {
    auto state = node.alarms.empty() ? node.state : node.alarms.front();
    state += node.membership == "active" ? "" : ", " + node.membership;
    rows.push_back(
        {fmt::to_string(node.id.value()), node.zone, node.address, state, node.version.value_or(""),
         node.uptime_seconds ? rough_duration(*node.uptime_seconds) : "",
         node.cpu_percent ? fmt::format("{}%", *node.cpu_percent) : "", size_cell(node.memory_used),
         size_cell(node.disk_free), fmt::to_string(node.replicas), fmt::to_string(node.leads),
         node.clock_error_ms ? fmt::format("{}ms", *node.clock_error_ms) : ""});
  }
  return compact_table(rows);
}

std::string leaders_cell(const status::KeyspaceHealth& keyspace) {
  if (keyspace.core == "leaderless") {
    return keyspace.core;
  }
  const auto leaders = join_nodes(keyspace.leaders);
  return keyspace.leaseholders
             ? fmt::format("{} (leaseholders={})", leaders, *keyspace.leaseholders)
             : leaders;
}

std::string partitions_cell(const status::KeyspaceHealth& keyspace) {
  const auto unavailable = keyspace.unavailable_partitions;
  const auto count = unavailable > 0 ? unavailable : keyspace.under_replicated_partitions;
  return count == 0 ? fmt::to_string(keyspace.partitions)
                    : fmt::format("{} ({} {})", keyspace.partitions, count,
                                  unavailable > 0 ? "unavailable" : "under-replicated");
}

std::string keyspace_table(std::vector<status::KeyspaceHealth> keyspaces, bool all) {
  std::string rest;
  if (!all && keyspaces.size() > kListedKeyspaces) {
    std::ranges::stable_sort(keyspaces, std::greater(), [](const status::KeyspaceHealth& one) {
      return std::tuple(one.unavailable_partitions > 0, one.under_replicated_partitions > 0,
                        one.keys);
    });
    rest = fmt::format("and {} more, which --all lists\n", keyspaces.size() - kListedKeyspaces);
    keyspaces.resize(kListedKeyspaces);
  }
  TextRows rows = {{"keyspace", "partitions", "keys", "size", "limit", "placement", "leaders"}};
  for (const auto& one : keyspaces) {
    rows.push_back({one.name, partitions_cell(one), one.keys ? with_commas(*one.keys) : "",
                    size_cell(one.bytes),
                    size_cell(one.limit_bytes) + (one.limit_shared ? " shared" : ""), one.placement,
                    leaders_cell(one)});
  }
  return compact_table(rows) + rest;
}

std::string backup_sentence(const status::Health& health) {
  if (!health.last_backup_ms) {
    return "No backup is recorded.";
  }
  const auto age = std::max<std::int64_t>(health.time_ms / 1000 - *health.last_backup_ms / 1000, 0);
  return fmt::format("The last backup is {} old.", rough_duration(static_cast<std::uint64_t>(age)));
}

}  // namespace

std::string catch_up_table(const status::Health& health) {
  TextRows rows = {{"catch-up", "to node", "keyspace", "partitions", "done", "total", "rate",
                    "elapsed", "remaining"}};
  for (const auto& one : health.catch_ups) {
    rows.push_back({one.kind, fmt::to_string(one.node.value()), one.keyspace,
                    fmt::to_string(one.partitions), size_text(one.done_bytes),
                    size_text(one.total_bytes), size_text(one.bytes_per_sec) + "/s",
                    rough_duration(one.elapsed_seconds),
                    one.remaining_seconds ? rough_duration(*one.remaining_seconds) : "stalled"});
  }
  return compact_table(rows);
}

std::string health_screen(const status::Health& health, bool all_keyspaces) {
  auto text = printable(health.summary) + (health.problems.empty() ? "\n" : "\n\n");
  for (const auto& problem : health.problems) {
    text += problem_paragraphs(problem);
  }
  text += catch_up_table(health);
  return fmt::format("{}{}{}\nReported by node {}. {}\n", text, node_table(health.nodes),
                     keyspace_table(health.keyspaces, all_keyspaces), health.node.value(),
                     backup_sentence(health));
}

std::string health_verdict(const status::Health& health) {
  auto text = fmt::format("\n{}\n", printable(health.summary));
  std::uint64_t warnings = 0;
  for (const auto& problem : health.problems) {
    if (problem.severity == status::kCritical || problem.kind.starts_with("split-")) {
      text += problem_paragraphs(problem);
    }
    warnings += problem.severity == status::kWarning ? 1 : 0;
  }
  if (warnings > 0) {
    text += fmt::format("`kvorum status` shows {}.\n", counted(warnings, "warning"));
  }
  return text;
}

}  // namespace kvorum::app
