#include "model/slot_filter.h"

#include "base/checksum.h"

namespace kvorum {

std::optional<Slot> slot_of_pattern(ByteView pattern) {
  Bytes tag;  // with its braces
  for (std::size_t i = 0; i < pattern.size(); ++i) {
    if (pattern[i] == '*' || pattern[i] == '?' || pattern[i] == '[') {
      break;
    }
    i += pattern[i] == '\\' && i + 1 < pattern.size() ? 1 : 0;
    if (!tag.empty() || pattern[i] == '{') {
      tag += pattern[i];
    }
    if (tag.ends_with('}')) {
      return tag == "{}" ? std::nullopt : std::optional(slot_of(tag));
    }
  }
  return std::nullopt;
}

std::optional<Slot> slot_of_prefix(ByteView prefix) {
  const auto open = prefix.find('{');
  const auto close = prefix.find('}', open);
  return close != ByteView::npos && close > open + 1 ? std::optional(slot_of(prefix))
                                                     : std::nullopt;
}

Command count_keys_in(Slot slot) {
  return {.op = Op::kDbSize, .number = slot.value() + 1, .args = {}};
}

Command list_keys_in(Slot slot, std::int64_t max_keys) {
  return {.op = Op::kKeys, .number = slot.value() + 1, .number2 = max_keys, .args = {"*"}};
}

std::optional<Slot> queried_slot(const Command& command) {
  if ((command.op != Op::kDbSize && command.op != Op::kKeys) || command.number < 1 ||
      command.number > std::int64_t{kSlotCount}) {
    return std::nullopt;
  }
  return Slot(static_cast<Slot::rep>(command.number - 1));
}

std::size_t max_listed_keys(const Command& command) {
  return command.op == Op::kKeys && queried_slot(command)
             ? static_cast<std::size_t>(command.number2)
             : SIZE_MAX;
}

std::optional<Slot> slot_filter_of(const Command& command) {
  if (const auto slot = queried_slot(command)) {
    return slot;
  }
  if (command.op == Op::kRange && !command.args.empty()) {
    return slot_of_prefix(command.args[0]);
  }
  const bool has_pattern =
      (command.op == Op::kKeys || command.op == Op::kScan) && !command.args.empty();
  return has_pattern ? slot_of_pattern(command.args[0]) : std::nullopt;
}

}  // namespace kvorum
