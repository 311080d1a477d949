#include "node/features/cluster_port/slot_query.h"

#include <cstdint>

#include "commands/subcommands.h"
#include "kv/base/number.h"
#include "model/slot_filter.h"

namespace kvorum::node {

Result<Command> parse_slot_query(Args args) {
  constexpr SubcommandForm kQueryForms[] = {{"COUNTKEYSINSLOT", 3, 3}, {"GETKEYSINSLOT", 4, 4}};
  const auto name = check_subcommand(args, kQueryForms);
  if (!name) {
    return std::unexpected(name.error());
  }
  const bool lists = *name == "GETKEYSINSLOT";
  const auto number = kv::parse_integer(args[2]);
  const auto max_keys = kv::parse_integer(lists ? args[3] : "0");
  if (!number || !max_keys) {
    return fail(ErrorCode::kNotInteger);
  }
  if (*number < 0 || *number >= std::int64_t{kSlotCount} || *max_keys < 0) {
    return fail(ErrorCode::kGeneric, "Invalid slot{}", lists ? " or number of keys" : "");
  }
  const Slot slot(static_cast<Slot::rep>(*number));
  return lists ? list_keys_in(slot, *max_keys) : count_keys_in(slot);
}

}  // namespace kvorum::node
