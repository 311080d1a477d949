#include "node/commands/command_table.h"

#include <string>
#include <vector>

#include "base/ascii.h"

namespace kvorum::node {

std::size_t wrapper_words(std::span<const ByteView> args) {
  const auto* spec = args.empty() ? nullptr : find_command(args[0]);
  return spec == nullptr ? 0 : spec->wrapped_at;
}

std::span<const ByteView> unwrapped(std::span<const ByteView> args) {
  for (auto words = wrapper_words(args); words != 0 && words < args.size();
       words = wrapper_words(args)) {
    args = args.subspan(words);
  }
  return args;
}

std::span<const ByteView> innermost(std::span<const ByteView> args) {
  constexpr std::size_t kOnceWords = 3;  // KV.ONCE client-id sequence
  args = unwrapped(args);
  const auto* spec = args.empty() ? nullptr : find_command(args[0]);
  return spec != nullptr && spec->handler == Handler::kKvOnce && args.size() > kOnceWords
             ? unwrapped(args.subspan(kOnceWords))
             : args;
}

bool is_once_write(std::span<const ByteView> args) {
  return innermost(args).size() < unwrapped(args).size();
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
