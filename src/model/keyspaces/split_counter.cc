#include "model/keyspaces/split_counter.h"

#include <optional>

#include "base/ascii.h"
#include "model/calls.h"
#include "model/slot_filter.h"

namespace kvorum {

bool sorts_across(const Keyspace& layout, const Command& command) {
  if (!finds_keys(command) || is_script(command) || layout.partitions == 1) {
    return false;
  }
  const auto args = key_args(command);
  for (std::size_t i = 1; i + 1 < args.size(); ++i) {
    const bool stores = same_word(args[i], "STORE");
    if (!stores && !same_word(args[i], "BY") && !same_word(args[i], "GET")) {
      continue;
    }
    const auto name = args[++i];
    const auto star = name.find('*');
    if (!stores && star == ByteView::npos) {
      continue;
    }
    const auto slot = stores ? slot_of(name) : slot_of_prefix(name.substr(0, star));
    if (!slot || layout.partition_of(*slot) != layout.partition_of(slot_of(args[0]))) {
      return true;
    }
  }
  return false;
}

}  // namespace kvorum
