#include "sim/engine/options.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/checksum.h"
#include "base/parse.h"
#include "base/units.h"
#include "sim/corner_table.h"
#include "sim/corners.h"
#include "sim/engine/chance.h"
#include "sim/engine/option_table.h"

namespace kvorum::sim {
namespace {

constexpr std::pair<std::string_view, Options (*)(std::uint64_t)> kLoads[] = {
#define KVORUM_SIM_RUN(name, ...) {"load=" #name, draw_##name##_run},
#include "sim/registry.def"
};

// Parses a plain number, or a duration or size, into the unit that the option's name ends in.
std::optional<std::int64_t> parse_option_value(std::string_view name, std::string_view text) {
  if (const auto number = parse_number<std::int64_t>(text)) {
    return number;
  }
  if (name.ends_with("_ms") || name.ends_with("_us")) {
    const Duration unit = name.ends_with("_ms") ? Duration(1ms) : std::chrono::microseconds(1);
    const auto duration = parse_duration(text, {.resolution = unit});
    return duration ? std::optional(*duration / unit) : std::nullopt;
  }
  if (name.ends_with("_kb") || name.ends_with("_bytes") || name == "memory_budget") {
    const std::uint64_t unit = name.ends_with("_kb") ? 1024 : 1;
    const auto bytes = parse_size(text);
    // Without a unit, the text would count bytes even where the option counts KiB.
    if (bytes && text.back() > '9' && *bytes % unit == 0) {
      return static_cast<std::int64_t>(*bytes / unit);
    }
  }
  return std::nullopt;
}

}  // namespace

std::uint32_t founders_of(const Options& options) {
  return static_cast<std::uint32_t>(std::max<std::int64_t>(options.nodes - options.spares, 1));
}

NodeAddress address_of(NodeId node) { return {fmt::format("node{}", node.value()), 7001, 8001}; }

// Each zone has one of the first nodes, and the others are distributed unevenly.
std::string zone_of(const Options& options, NodeId node) {
  if (const auto& names = options.zone_names; !names.empty()) {
    return names[(node.value() - 1) % names.size()];
  }
  if (options.zones == 0) {
    return {};
  }
  const auto any = 1 + chance_of(options.seed, "zone", node.value()).below(bound_of(options.zones));
  return fmt::format("zone{}", node.value() <= options.zones ? node.value() : any);
}

std::size_t key_limit_of(const Options& options, NodeId node) {
  const bool is_limited = options.limited_nodes == 0 || node.value() <= options.limited_nodes;
  return is_limited ? bound_of(options.key_limit_kb) << 10 : 0;
}

bool is_same_site(const Options& options, NodeId a, NodeId b) {
  return a == b || (options.zones > 0 && zone_of(options, a) == zone_of(options, b));
}

Duration round_trip(const Options& options, NodeId a, NodeId b) {
  if (is_same_site(options, a, b)) {
    return {};
  }
  const auto site = [&options](NodeId node) {
    return options.zones > 0 ? checksum(zone_of(options, node)) : node.value();
  };
  const auto pair = 31 * std::min(site(a), site(b)) + std::max(site(a), site(b));
  const auto eighths = 4 + chance_of(options.seed, "distance", pair).below(5);
  return Duration(1ms) * options.distance_ms * static_cast<std::int64_t>(eighths) / 8;
}

PartitionId partition_in_main(const Options& options, ByteView key) {
  Keyspace main;
  main.first_partition = PartitionId(1);
  main.partitions = ordered_partitions(options);
  return main.partition_of(slot_of(key));
}

std::uint32_t ordered_partitions(const Options& options) {
  if (options.main) {
    return options.main->leaderless() ? 0 : options.main->partitions;
  }
  return static_cast<std::uint32_t>(options.partitions);
}

Result<void> set(Options& options, std::string_view assignment) {
  for (const auto& [word, draw_run] : kLoads) {
    if (assignment == word) {
      options = draw_run(options.seed);
      return {};
    }
  }
  const auto equals = assignment.find('=');
  const auto name = assignment.substr(0, equals);
  if (name == "corner" && equals != std::string_view::npos) {
    const auto corner = corner_named(assignment.substr(equals + 1), options.seed);
    if (!corner) {
      return fail(ErrorCode::kConfig, "there is no corner case '{}'; there are: {}",
                  assignment.substr(equals + 1), fmt::join(corner_names(), ", "));
    }
    options = *corner;
    return {};
  }
  const auto table = option_table();
  const auto found = std::ranges::find(table, name, &OptionInfo::name);
  if (equals == std::string_view::npos || found == table.end()) {
    return fail(ErrorCode::kConfig, "'{}' is not NAME=NUMBER with the name of a simulator option",
                assignment);
  }
  const auto value = parse_option_value(name, assignment.substr(equals + 1));
  if (!value || *value < found->min || *value > found->max) {
    return fail(ErrorCode::kConfig, "{} takes a number from {} to {}, not '{}'", name, found->min,
                found->max, assignment.substr(equals + 1));
  }
  options.*(found->field) = *value;
  return {};
}

std::string to_string(const Options& options) {
  std::string text;
  for (const auto& option : option_table()) {
    text += fmt::format("{}{}={}", text.empty() ? "" : " ", option.name, options.*(option.field));
  }
  return text;
}

}  // namespace kvorum::sim
