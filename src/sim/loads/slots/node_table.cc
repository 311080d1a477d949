#include "sim/loads/slots/node_table.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/parse.h"
#include "base/words.h"

namespace kvorum::sim {
namespace {

constexpr std::size_t kFlagsColumn = 2;
constexpr std::size_t kMasterColumn = 3;
constexpr std::size_t kEpochColumn = 6;
constexpr std::size_t kFirstRangeColumn = 8;
constexpr std::size_t kNodeIdDigits = 8;

NodeId parse_listed_id(ByteView text) {
  return NodeId(parse_number<std::uint32_t>(text.substr(0, kNodeIdDigits), 16).value_or(0));
}

// "5-9" or "5". No slots if it is malformed.
std::bitset<kSlotCount> parse_slot_range(ByteView range) {
  const auto dash = range.find('-');
  const auto first = parse_number<std::size_t>(range.substr(0, dash));
  const auto last = parse_number<std::size_t>(range.substr(dash + 1));
  if (!first || !last || *first > *last || *last >= kSlotCount) {
    return {};
  }
  return ~std::bitset<kSlotCount>() >> (kSlotCount - 1 - (*last - *first)) << *first;
}

}  // namespace

Result<NodeTable> NodeTable::parse(ByteView text) {
  NodeTable table;
  std::bitset<kSlotCount> owned;
  while (!text.empty()) {
    const auto line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(text.size(), line.size() + 1));
    const auto words = split_words(line);
    const auto node = parse_listed_id(line);
    if (!node || words.size() < kFirstRangeColumn || table.rows.contains(node)) {
      return fail(ErrorCode::kProtocol, "the line '{}' is malformed or repeated", line);
    }
    auto& row = table.rows[node];
    row.has_failed = fmt::format("{},", words[kFlagsColumn]).find(",fail,") != Bytes::npos;
    row.master = parse_listed_id(words[kMasterColumn]);
    row.epoch = parse_number<std::uint64_t>(words[kEpochColumn]).value_or(0);
    for (auto i = kFirstRangeColumn; i < words.size(); ++i) {
      row.slots |= parse_slot_range(words[i]);
    }
    if ((owned & row.slots).any()) {
      return fail(ErrorCode::kProtocol, "a slot of node {} has two owners", node.value());
    }
    owned |= row.slots;
  }
  if (!owned.all()) {
    return fail(ErrorCode::kProtocol, "only {} slots have an owner", owned.count());
  }
  return table;
}

bool NodeTable::owns(NodeId node, Slot slot) const {
  return rows.contains(node) && rows.at(node).slots.test(slot.value());
}

bool NodeTable::covers(NodeId node, Slot slot) const {
  return owns(node, slot) || (rows.contains(node) && owns(rows.at(node).master, slot));
}

bool NodeTable::has_gained_slots(NodeId node, const NodeTable& earlier) const {
  return rows.contains(node) && earlier.rows.contains(node) &&
         (rows.at(node).slots & ~earlier.rows.at(node).slots).any();
}

std::string NodeTable::check_change(const NodeTable& earlier,
                                    const std::set<NodeId>& may_vanish) const {
  for (const auto& [node, before] : earlier.rows) {
    if (!rows.contains(node) && !may_vanish.contains(node)) {
      return fmt::format("member {} has vanished", node.value());
    }
    if (has_gained_slots(node, earlier) && rows.at(node).epoch <= before.epoch) {
      return fmt::format("node {} has gained slots, and its epoch went from {} to {}", node.value(),
                         before.epoch, rows.at(node).epoch);
    }
  }
  return {};
}

}  // namespace kvorum::sim
