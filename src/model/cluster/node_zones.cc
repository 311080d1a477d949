#include "model/cluster/node_zones.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/ascii.h"
#include "base/shown_text.h"
#include "base/units.h"
#include "model/cluster/members.h"

namespace kvorum {
namespace {

constexpr std::size_t kMaxShownZoneBytes = 64;

// A number always means a node.
bool can_name_zone(ByteView arg) {
  return is_zone_name(arg) && arg.find_first_not_of("0123456789") != ByteView::npos;
}

std::string shown_zone(ByteView name) { return printable(name.substr(0, kMaxShownZoneBytes)); }

class FaultExpander {
 public:
  FaultExpander(std::span<const ByteView> args, const NodeZones& zones)
      : args_(args), zones_(zones) {
    for (const auto& [node, zone] : zones) {
      members_.push_back(node);
    }
    if (!args.empty()) {
      ends_ = args.subspan(1, std::min(count_fault_nodes(args[0]), args.size() - 1));
    }
  }

  Result<ExpandedFault> expand() const {
    auto expanded = expand_zones();
    if (!expanded || expanded->commands.front().kind != FaultKind::kBandwidth) {
      return expanded;
    }
    for (const auto& command : std::exchange(expanded->commands, {})) {
      add_directions(command, expanded->commands);
    }
    if (expanded->commands.empty()) {
      return fail(ErrorCode::kGeneric, "a single node has no links");
    }
    return expanded;
  }

 private:
  using Ids = std::vector<std::string>;

  // Only a sender can limit its bandwidth, so each direction needs a command of its own.
  void add_directions(const FaultCommand& command, std::vector<FaultCommand>& commands) const {
    for (const auto from : members_) {
      for (const auto to : members_) {
        const bool is_forward = from == command.a || to == command.b;
        if (from == to || !command.covers(from, to) || (command.oneway && !is_forward)) {
          continue;
        }
        FaultCommand& one = commands.emplace_back(command);
        one.a = from;
        one.b = to;
        one.oneway = true;
        one.text = fmt::format("bandwidth {} {} {} oneway", from.value(), to.value(),
                               format_bandwidth(command.kbit));
        one.text += command.lasts > Duration() ? " for " + format_duration(command.lasts) : "";
      }
    }
  }

  Result<ExpandedFault> expand_zones() const {
    if (std::ranges::none_of(ends_, can_name_zone)) {
      return parse_with({}).transform([](const FaultCommand& one) { return ExpandedFault{{one}}; });
    }
    const auto first = resolve(ends_.front());
    const auto second = resolve(ends_.back());
    if (!first || !second) {
      return std::unexpected(first ? second.error() : first.error());
    }
    auto expanded = ends_.size() == 1 ? for_nodes(*first) : for_links(*first, *second);
    if (expanded && expanded->commands.empty()) {
      return fail(ErrorCode::kGeneric, "there is no link between {} and {}", ends_[0], ends_[1]);
    }
    return expanded;
  }

  // Parses the command with `ids` in place of its first nodes.
  Result<FaultCommand> parse_with(const Ids& ids) const {
    std::vector<ByteView> args(args_.begin(), args_.end());
    for (std::size_t i = 0; i < ids.size(); ++i) {
      args[i + 1] = ids[i];
    }
    return parse_fault(args, members_, "");
  }

  // Opposite a zone, `*` means the nodes outside it. `heal` keeps its `*`, so that it also removes
  // the rules for disks and clocks.
  Result<Ids> resolve(ByteView end) const {
    const bool is_rest = end == "*" && lower(args_[0]) != "heal";
    if (!is_rest && !can_name_zone(end)) {
      return Ids{std::string(end)};
    }
    const auto other_end = ends_.front() == end ? ends_.back() : ends_.front();
    return nodes_in_zone(zones_, is_rest ? other_end : end).transform([&](const auto& inside) {
      Ids ids;
      for (const auto node : members_) {
        if (has_node(inside, node) != is_rest) {
          ids.push_back(std::to_string(node.value()));
        }
      }
      return ids;
    });
  }

  Result<ExpandedFault> for_nodes(const Ids& ids) const {
    ExpandedFault expanded{{}, true};
    for (const auto& id : ids) {
      auto command = parse_with({id});
      if (!command) {
        return std::unexpected(command.error());
      }
      expanded.commands.push_back(std::move(*command));
    }
    return expanded;
  }

  Result<ExpandedFault> for_links(const Ids& senders, const Ids& receivers) const {
    ExpandedFault expanded{{}, true};
    for (const auto& from : senders) {
      for (const auto& to : receivers) {
        if (from == to) {
          continue;
        }
        auto command = parse_with({from, to});
        if (!command) {
          return std::unexpected(command.error());
        }
        // Within a zone, each link comes up twice.
        if (ends_[0] != ends_[1] || command->oneway || command->a < command->b) {
          expanded.commands.push_back(std::move(*command));
        }
      }
    }
    return expanded;
  }

  std::span<const ByteView> args_;
  std::span<const ByteView> ends_;  // the arguments that name nodes or zones
  const NodeZones& zones_;
  std::vector<NodeId> members_;
};

}  // namespace

Result<void> check_zone_list(std::span<const std::string> names, std::size_t nodes) {
  if (names.size() > nodes) {
    return fail(ErrorCode::kConfig, "{} zones need as many nodes, but the cluster has {}",
                names.size(), nodes);
  }
  for (const auto& name : names) {
    if (!is_zone_name(name)) {
      return fail(ErrorCode::kConfig,
                  "'{}' is not a zone: use a letter or digit followed by up to 62 letters, digits, "
                  "- _ or .",
                  shown_zone(name));
    }
    if (!can_name_zone(name) || name == "leader") {
      return fail(ErrorCode::kConfig, "'{}' would mean a node: use names such as eu, us and ap",
                  name);
    }
    if (std::ranges::count(names, name) > 1) {
      return fail(ErrorCode::kConfig, "'{}' is listed twice", name);
    }
  }
  return {};
}

NodeZones assign_zones(std::span<const std::string> names, std::size_t nodes) {
  NodeZones zones;
  for (std::uint32_t i = 0; i < nodes; ++i) {
    zones[NodeId(i + 1)] = names.empty() ? "" : names[i % names.size()];
  }
  return zones;
}

std::vector<std::string> zone_names(const NodeZones& zones) {
  std::vector<std::string> names;
  for (const auto& [node, zone] : zones) {
    if (!zone.empty() && std::ranges::count(names, zone) == 0) {
      names.push_back(zone);
    }
  }
  return names;
}

Result<std::vector<NodeId>> nodes_in_zone(const NodeZones& zones, ByteView name) {
  std::vector<NodeId> nodes;
  for (const auto& [node, zone] : zones) {
    if (!zone.empty() && zone == name) {
      nodes.push_back(node);
    }
  }
  if (!nodes.empty()) {
    return nodes;
  }
  const auto known = zone_names(zones);
  return fail(ErrorCode::kConfig, "unknown zone '{}'; {}", shown_zone(name),
              known.empty() ? "the cluster has no zones"
                            : fmt::format("the zones are {}", fmt::join(known, ", ")));
}

Result<ExpandedFault> expand_fault(std::span<const ByteView> args, const NodeZones& zones,
                                   ByteView error_prefix) {
  return FaultExpander(args, zones).expand().transform_error([error_prefix](const Error& error) {
    return Error{ErrorCode::kGeneric, std::string(error_prefix) + error.detail};
  });
}

}  // namespace kvorum
