#include "commands/subcommands.h"

#include <algorithm>
#include <vector>

#include "base/ascii.h"
#include "base/shown_text.h"

namespace kvorum::node {

std::string quoted_argument(ByteView argument) {
  constexpr std::size_t kMaxBytes = 128;
  return printable(argument.substr(0, kMaxBytes));
}

std::unexpected<Error> unknown_subcommand(std::span<const ByteView> args) {
  return fail(ErrorCode::kGeneric, "unknown subcommand '{}'. Try {} HELP.",
              quoted_argument(args[1]), upper(args[0]));
}

Result<ByteView> check_subcommand(std::span<const ByteView> args,
                                  std::span<const SubcommandForm> forms) {
  const auto form = std::ranges::find_if(
      forms, [args](const SubcommandForm& one) { return same_word(one.name, args[1]); });
  if (form == forms.end()) {
    return unknown_subcommand(args);
  }
  if (args.size() > form->most && form->least < form->most) {
    return fail(ErrorCode::kGeneric,
                "unknown subcommand or wrong number of arguments for '{}'. Try {} HELP.", args[1],
                upper(args[0]));
  }
  if (args.size() < form->least || args.size() > form->most) {
    return fail(ErrorCode::kGeneric, "wrong number of arguments for '{}|{}' command",
                lower(args[0]), lower(form->name));
  }
  return form->name;
}

const cmd::CommandSpec* help_subject(std::span<const ByteView> args) {
  if (args.size() != 2 || !same_word(args[1], "HELP")) {
    return nullptr;
  }
  for (const auto* name : {"config", "function", "kv.advise", "kv.audit", "kv.feed", "kv.keyspace",
                           "kv.policy", "memory", "module", "object", "script"}) {
    if (same_word(args[0], name)) {
      return cmd::find_command(name);
    }
  }
  return nullptr;
}

void reply_help(const cmd::CommandSpec& command, ReplyWriter& reply) {
  constexpr ByteView kSeparator = " | ";
  std::vector<std::string> lines{fmt::format(
      "{} <subcommand> [<arg> ...]. {}. Subcommands are:", upper(command.name), command.summary)};
  for (auto rest = command.syntax; !rest.empty();) {
    const auto form = rest.substr(0, rest.find(kSeparator));
    lines.emplace_back(form);
    rest.remove_prefix(std::min(form.size() + kSeparator.size(), rest.size()));
  }
  reply.array(lines.size());
  for (const auto& line : lines) {
    reply.status(line);
  }
}

}  // namespace kvorum::node
