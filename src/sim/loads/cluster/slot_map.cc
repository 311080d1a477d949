#include "sim/loads/cluster/slot_map.h"

#include <fmt/format.h>

#include "base/parse.h"
#include "sim/engine/options.h"

namespace kvorum::sim {
namespace {

std::optional<NodeId> node_at_port(std::int64_t port, std::int64_t nodes) {
  for (NodeId node(1); node.value() <= nodes; node = node.next()) {
    if (cluster_port_of(node) == port) {
      return node;
    }
  }
  return std::nullopt;
}

}  // namespace

Result<SlotMap> SlotMap::parse(const wire::Reply& reply, std::int64_t nodes) {
  SlotMap map;
  std::multimap<std::int64_t, std::int64_t> spans{{kSlotCount, kSlotCount}};
  for (const auto& range : reply.elements) {
    const auto& fields = range.elements;  // first slot, last slot, master, replicas
    for (std::size_t i = 2; i < fields.size(); ++i) {
      const auto port = fields[i].elements.size() < 2 ? 0 : fields[i].elements[1].integer;
      const auto node = node_at_port(port, nodes);
      if (!node) {
        return fail(ErrorCode::kProtocol, "no node has port {}", port);
      }
      if (i == 2) {
        map.masters.insert(*node);
        map.ranges[fields[1].integer] = *node;
        spans.emplace(fields[0].integer, fields[1].integer);
      } else {
        map.replicas[*node] = map.ranges.at(fields[1].integer);
      }
      if (map.masters.contains(*node) && map.replicas.contains(*node)) {
        return fail(ErrorCode::kProtocol, "node {} is a master and a replica", node->value());
      }
    }
  }
  std::int64_t next = 0;
  for (const auto& [first, last] : spans) {
    if (first != next) {
      return first > next ? fail(ErrorCode::kProtocol, "slot {} has no owner", next)
                          : fail(ErrorCode::kProtocol, "slot {} has two owners", first);
    }
    next = last + 1;
  }
  return map;
}

std::optional<NodeId> redirect_target(ByteView error, std::int64_t nodes) {
  const auto port = parse_number<std::int64_t>(error.substr(error.rfind(':') + 1));
  return port && error.starts_with("MOVED ") ? node_at_port(*port, nodes) : std::nullopt;
}

std::optional<NodeId> redirect_target(ByteView error, Slot slot, std::int64_t nodes) {
  return error.starts_with(fmt::format("MOVED {} ", slot.value())) ? redirect_target(error, nodes)
                                                                   : std::nullopt;
}

}  // namespace kvorum::sim
