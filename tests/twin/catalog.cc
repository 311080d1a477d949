#include "twin/catalog.h"

#include "commands/command_table.h"
#include "commands/commands.h"
#include "model/keys.h"

namespace kvorum::twin {

std::vector<CatalogEntry> catalog() {
  std::vector<CatalogEntry> entries;
  for (const auto& spec : node::command_table()) {
    entries.push_back({spec.name, spec.handler == node::Handler::kData});
  }
  return entries;
}

std::optional<Command> parse(const std::vector<Bytes>& args, std::size_t max_value_bytes,
                             std::uint64_t seed) {
  const std::vector<ByteView> views(args.begin(), args.end());
  auto parsed = node::parse(views, {.value_bytes = max_value_bytes});
  if (!parsed) {
    return std::nullopt;
  }
  auto& command = parsed->command;
  if (command.op == Op::kCall) {
    command.flags |= kMayBeLarge;
  }
  // Sometimes as a node that has not yet seen the cluster version rise.
  if (seed % 8 < (is_script(command) ? 5 : 7)) {
    mark_version6(command);
    if (seed % 8 != 0) {
      mark_version7(command);
    }
  }
  if (command.op == Op::kRandomKey) {
    command.number = static_cast<std::int64_t>(seed);
  } else if (finds_keys(command)) {
    command.number2 = reach_of(Keyspace(), seed);
  } else if (command.op == Op::kAsk) {
    command.number2 = static_cast<std::int64_t>(seed);
  }
  return std::move(command);
}

kv::MakeTranslate script_parser() {
  return [](ByteView, std::size_t max_value_bytes) {
    return [max_value_bytes](std::span<const ByteView> args) {
      return node::parse_in_script(args, max_value_bytes).transform([](const node::Parsed& parsed) {
        return parsed.command;
      });
    };
  };
}

}  // namespace kvorum::twin
