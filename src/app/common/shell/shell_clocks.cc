#include "app/common/shell/shell_clocks.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/parse.h"
#include "text/table.h"
#include "trace/describe.h"

namespace kvorum::app {
namespace {

// The reverse of to_string(): "n2:00000000000000ab:7".
std::optional<Dot> parse_dot(ByteView text) {
  const auto first = text.find(':');
  const auto last = text.rfind(':');
  if (!text.starts_with('n') || first == last) {
    return std::nullopt;
  }
  const auto node = parse_number<NodeId::rep>(text.substr(1, first - 1));
  const auto disk = parse_number<std::uint64_t>(text.substr(first + 1, last - first - 1), 16);
  const auto counter = parse_number<std::uint64_t>(text.substr(last + 1));
  if (!node || !disk || !counter) {
    return std::nullopt;
  }
  return Dot{{NodeId(*node), Incarnation(*disk)}, *counter};
}

struct ReplicaClock {
  std::int64_t node = 0;
  dynamo::Context clock;
};

// A replica without the key has seen nothing, unless the key is deleted: it may then have removed
// its tombstone already, and is left out.
std::vector<ReplicaClock> replica_clocks(const wire::Reply& search) {
  std::vector<ReplicaClock> clocks;
  bool is_live = false;
  for (const auto& replica : search.elements) {
    const auto& cells = replica.elements;
    if (cells.size() == 1 || (cells.size() == 2 && cells[1].is_nil())) {
      clocks.push_back({cells[0].integer, {}});
    } else if (cells.size() > 1 && cells[1].elements.size() > 4) {
      clocks.push_back({cells[0].integer, parse_vector_clock(cells[1].elements[4])});
      is_live = is_live || std::ranges::any_of(cells, [](const wire::Reply& record) {
                  return record.elements.size() > 3 && record.elements[3].text == "live";
                });
    }
  }
  std::erase_if(clocks, [&](const ReplicaClock& one) { return !is_live && one.clock.empty(); });
  return clocks;
}

std::string compare_clock(const dynamo::Context& own, std::span<const ReplicaClock> all) {
  std::vector<std::string> relations;
  const auto add = [&](const char* relation, bool is_covered, bool covers) {
    std::vector<std::int64_t> nodes;
    for (const auto& [node, other] : all) {
      if (other.covers(own) == is_covered && own.covers(other) == covers) {
        nodes.push_back(node);
      }
    }
    if (!nodes.empty()) {
      relations.push_back(fmt::format("{} {}", relation, fmt::join(nodes, ", ")));
    }
  };
  add("concurrent with", false, false);
  add("behind", true, false);
  add("ahead of", false, true);
  if (relations.empty()) {
    return all.size() > 1 ? "equal" : "-";
  }
  return fmt::to_string(fmt::join(relations, "; "));
}

}  // namespace

std::string short_version(ByteView version) {
  const auto dot = parse_dot(version);
  return dot ? trace::version_text(*dot) : std::string(version);
}

dynamo::Context parse_vector_clock(const wire::Reply& versions) {
  dynamo::Context clock;
  for (const auto& version : versions.elements) {
    if (const auto dot = parse_dot(version.text)) {
      clock.add(*dot);
    }
  }
  return clock;
}

std::string format_clock_table(const wire::Reply& search) {
  const auto clocks = replica_clocks(search);
  if (clocks.empty()) {
    return {};
  }
  TextRows rows{{"NODE", "VECTOR CLOCK", "COMPARED"}};
  for (const auto& [node, clock] : clocks) {
    rows.push_back({fmt::to_string(node), trace::clock_text(clock), compare_clock(clock, clocks)});
  }
  auto text = text_table(rows);
  text.pop_back();
  return text;
}

}  // namespace kvorum::app
