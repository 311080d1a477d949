#include "commands/command_table.h"

#include <string>
#include <vector>

#include "base/ascii.h"

namespace kvorum::node {

std::size_t wrapper_words(std::span<const ByteView> args) {
  const auto* spec = args.empty() ? nullptr : find_command(args[0]);
  return spec == nullptr ? 0 : spec->wrapped_at;
}

ByteView upper_name(const CommandSpec& spec) {
  static const auto kNames = [] {
    std::vector<std::string> names;
    for (const auto& row : command_table()) {
      names.push_back(upper(row.name));
    }
    return names;
  }();
  return kNames[static_cast<std::size_t>(&spec - command_table().data())];
}

}  // namespace kvorum::node
