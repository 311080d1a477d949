// COMMAND and its subcommands.
#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "access/cluster_rules.h"
#include "base/ascii.h"
#include "commands/command_table.h"
#include "commands/commands.h"
#include "commands/key_specs_reply.h"
#include "commands/radius_store.h"
#include "commands/rights.h"
#include "commands/subcommands.h"
#include "kv/base/glob.h"

namespace kvorum::node {
namespace {

using Args = std::span<const ByteView>;

struct FlagName {
  cmd::Flag flag;
  ByteView name;
};
constexpr FlagName kFlagNames[] = {
    {cmd::kWrite, "write"},       {cmd::kReadOnly, "readonly"}, {cmd::kDenyOom, "denyoom"},
    {cmd::kBlocking, "blocking"}, {cmd::kFast, "fast"},         {cmd::kAdmin, "admin"},
    {cmd::kLoading, "loading"},   {cmd::kLoading, "stale"},     {cmd::kMovableKeys, "movablekeys"},
    {cmd::kPubSub, "pubsub"},
};

void reply_flags(const CommandSpec& spec, ReplyWriter& reply) {
  std::size_t count = 0;
  for (const auto& [bit, name] : kFlagNames) {
    count += spec.has(bit);
  }
  reply.array(count);
  for (const auto& [bit, name] : kFlagNames) {
    if (spec.has(bit)) {
      reply.status(name);
    }
  }
}

void reply_categories(access::Categories categories, ReplyWriter& reply) {
  reply.array(static_cast<std::size_t>(std::popcount(categories)));
  for (std::size_t i = 0; i < std::size(access::kCategoryNames); ++i) {
    if ((categories >> i & 1) != 0) {
      reply.status(fmt::format("@{}", access::kCategoryNames[i]));
    }
  }
}

// What a subcommand's row leaves out is that of its command.
CommandSpec completed_row(const CommandSpec& command, const CommandSpec& row) {
  auto completed = command;
  completed.name = row.name;
  completed.acl = row.acl;
  completed.arity = row.arity != 0 ? row.arity : command.arity;
  completed.syntax = row.syntax;
  completed.summary = row.summary.empty() ? command.summary : row.summary;
  if (row.handler != Handler::kData) {
    completed.flags = row.flags;
  }
  if (row.handler != Handler::kData || row.keys[0].kind != cmd::KeySpec::Kind::kNone) {
    completed.keys = row.keys;
    completed.direct_keys = {};
  }
  if (row.name.ends_with("|help")) {
    completed.keys = {};
  }
  return completed;
}

// The ten fields of Redis 7.
void reply_info(const CommandSpec& spec, ReplyWriter& reply) {
  reply.array(10);
  reply.bulk(spec.name);
  reply.integer(spec.arity);
  reply_flags(spec, reply);
  const auto keys = cmd::fixed_keys(spec.keys);
  reply.integer(keys.first);
  reply.integer(keys.last);
  reply.integer(keys.step);
  reply_categories(categories_of(spec), reply);
  reply_tips(spec, reply);
  reply_key_specs(spec, reply);
  const auto subcommands = cmd::subcommands_of(spec);
  reply.array(subcommands.size());
  for (const auto& row : subcommands) {
    reply_info(completed_row(spec, row), reply);
  }
}

void reply_docs(const CommandSpec& spec, ReplyWriter& reply) {
  reply.bulk(spec.name);
  const auto subcommands = cmd::subcommands_of(spec);
  reply.map((spec.syntax.empty() ? 3 : 4) + (subcommands.empty() ? 0 : 1));
  reply.bulk("summary");
  reply.bulk(spec.summary);
  reply.bulk("since");
  reply.bulk(spec.group == Group::kKvorum ? "0.1.0" : "1.0.0");
  reply.bulk("group");
  reply.bulk(to_string(spec.group));
  if (!spec.syntax.empty()) {
    // One argument whose name is the whole syntax: clients that show help print just that.
    reply.bulk("arguments");
    reply.array(1);
    reply.map(2);
    reply.bulk("name");
    reply.bulk(spec.syntax);
    reply.bulk("type");
    reply.bulk("string");
  }
  if (!subcommands.empty()) {
    reply.bulk("subcommands");
    reply.map(subcommands.size());
    for (const auto& row : subcommands) {
      reply_docs(completed_row(spec, row), reply);
    }
  }
}

// For a name such as "config|get".
std::optional<CommandSpec> describe_subcommand(ByteView name) {
  const auto bar = name.find('|');
  const auto* command = bar == ByteView::npos ? nullptr : find_command(name.substr(0, bar));
  const auto* row = command != nullptr ? find_subcommand(*command, name.substr(bar + 1)) : nullptr;
  return row != nullptr ? std::optional(completed_row(*command, *row)) : std::nullopt;
}

// The same fields for a command of the Cluster port, none of which has keys.
void reply_port_info(const access::ClusterCommand& command, ReplyWriter& reply) {
  reply.array(10);
  reply.bulk(command.name);
  reply.integer(command.arity);
  reply.array(0);    // flags
  reply.integer(0);  // first key
  reply.integer(0);  // last key
  reply.integer(0);  // step
  reply_categories(command.categories, reply);
  reply.array(0);  // tips
  reply.array(0);  // key specifications
  std::vector<const access::ClusterCommand*> subcommands;
  for (const auto& row : access::cluster_commands()) {
    if (row.name.starts_with(fmt::format("{}|", command.name))) {
      subcommands.push_back(&row);
    }
  }
  reply.array(subcommands.size());
  for (const auto* row : subcommands) {
    reply_port_info(*row, reply);
  }
}

const access::ClusterCommand* find_port_command(ByteView name) {
  static constexpr access::ClusterCommand kParent{"cluster", -2,
                                                  access::bit(access::Category::kSlow)};
  const auto rows = access::cluster_commands();
  const auto found =
      std::ranges::find_if(rows, [name](const auto& row) { return same_word(row.name, name); });
  return found != rows.end() ? &*found : same_word(name, kParent.name) ? &kParent : nullptr;
}

void reply_info_list(Args names, bool on_cluster_port, ReplyWriter& reply) {
  if (names.empty()) {
    reply.array(command_table().size());
    for (const auto& spec : command_table()) {
      reply_info(spec, reply);
    }
    return;
  }
  reply.array(names.size());
  for (const auto name : names) {
    if (const auto* spec = find_command(name)) {
      reply_info(*spec, reply);
    } else if (const auto subcommand = describe_subcommand(name)) {
      reply_info(*subcommand, reply);
    } else if (const auto* own = on_cluster_port ? find_port_command(name) : nullptr) {
      reply_port_info(*own, reply);
    } else {
      reply.nil();
    }
  }
}

void reply_docs_list(Args names, ReplyWriter& reply) {
  std::vector<const CommandSpec*> found;
  for (const auto name : names) {
    if (const auto* spec = find_command(name)) {
      found.push_back(spec);
    }
  }
  if (names.empty()) {
    for (const auto& spec : command_table()) {
      found.push_back(&spec);
    }
  }
  reply.map(found.size());
  for (const auto* spec : found) {
    reply_docs(*spec, reply);
  }
}

// [FILTERBY MODULE name | ACLCAT category | PATTERN pattern]
void reply_list(Args options, ReplyWriter& reply) {
  const auto filter =
      options.size() == 3 && same_word(options[0], "FILTERBY") ? upper(options[1]) : "";
  if (!options.empty() && filter != "MODULE" && filter != "ACLCAT" && filter != "PATTERN") {
    return reply.error({ErrorCode::kSyntax, {}});
  }
  const auto argument = options.empty() ? "" : lower(options[2]);
  const auto category = access::parse_category(argument);
  const kv::Glob pattern(argument);
  std::vector<ByteView> names;
  for (const auto* row : catalog_rows()) {
    if (filter.empty() || (filter == "PATTERN" && pattern.matches(row->name)) ||
        (filter == "ACLCAT" && category && (categories_of(*row) & access::bit(*category)) != 0)) {
      names.push_back(row->name);
    }
  }
  reply.array(names.size());
  for (const auto name : names) {
    reply.bulk(name);
  }
}

// The key of SORT's last STORE option, or null.
const ByteView* sort_destination(Args options) {
  const ByteView* destination = nullptr;
  for (std::size_t i = 0; i + 1 < options.size(); ++i) {
    if (same_word(options[i], "STORE")) {
      destination = &options[++i];
    } else if (same_word(options[i], "BY") || same_word(options[i], "GET")) {
      ++i;
    }
  }
  return destination;
}

using UsedKey = std::pair<ByteView, KeyFlags>;

// As in Redis, a script with an invalid key count has no keys, and other commands are an error.
Result<std::vector<UsedKey>> request_keys(const CommandSpec& command, Args request) {
  std::vector<UsedKey> keys;
  for (std::size_t i = 0; i < command.keys.size(); ++i) {
    const auto spec = command.exact_keys()[i];
    if (spec.kind == cmd::KeySpec::Kind::kCounted) {
      const auto count = parse_number<std::size_t>(request[spec.position]).value_or(0);
      if (count == 0 || count > (request.size() - spec.position - 1) / spec.step) {
        if (command.has(cmd::kRunsScript)) {
          return keys;
        }
        return fail(ErrorCode::kGeneric, "Invalid arguments specified for command");
      }
    } else if (spec.kind == cmd::KeySpec::Kind::kSortOptions && command.has(cmd::kWrite)) {
      if (const auto* destination = sort_destination(request.subspan(spec.position))) {
        keys.emplace_back(*destination, sort_destination_flags());
      }
    }
    const auto flags = key_flags(command, i, request);
    cmd::visit_keys(spec, request.subspan(1), [&](ByteView key) { keys.emplace_back(key, flags); });
  }
  if (keys.empty()) {
    return fail(ErrorCode::kGeneric, "The command has no key arguments");
  }
  return keys;
}

void reply_get_keys(Args request, bool with_flags, ReplyWriter& reply) {
  const auto inner = Invocation(request).innermost();
  const auto* spec = inner.spec;
  request = inner.args;
  if (spec == nullptr) {
    return reply.error({ErrorCode::kGeneric, "Invalid command specified"});
  }
  if (!spec->accepts(request.size())) {
    return reply.error({ErrorCode::kGeneric, "Invalid number of arguments specified for command"});
  }
  if (const auto store = as_geosearchstore(*spec, request); !store.empty()) {
    return reply_get_keys(store, with_flags, reply);
  }
  const auto* const row = request.size() > 1 ? find_subcommand(*spec, request[1]) : nullptr;
  const auto keys = request_keys(row != nullptr ? completed_row(*spec, *row) : *spec, request);
  if (!keys) {
    return reply.error(keys.error());
  }
  reply.array(keys->size());
  for (const auto& [key, flags] : *keys) {
    if (with_flags) {
      reply.array(2);
    }
    reply.bulk(key);
    if (with_flags) {
      reply_key_flags(flags, reply);
    }
  }
}

constexpr ByteView kHelp[] = {
    "COMMAND <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "(no subcommand)",
    "    Return details about all commands.",
    "COUNT",
    "    Return the total number of commands.",
    "DOCS [<command-name> [<command-name> ...]]",
    "    Return documentation about commands; all of them if none is named.",
    "GETKEYS <full-command>",
    "    Return the keys of a full command.",
    "GETKEYSANDFLAGS <full-command>",
    "    Return the keys of a full command, and how it uses them.",
    "INFO [<command-name> [<command-name> ...]]",
    "    Return details about commands; all of them if none is named.",
    "LIST [FILTERBY (MODULE <name>|ACLCAT <category>|PATTERN <pattern>)]",
    "    Return the names of commands and subcommands.",
};

}  // namespace

void reply_command(std::span<const ByteView> args, ReplyWriter& reply, bool on_cluster_port) {
  if (args.size() <= 1) {
    return reply_info_list({}, on_cluster_port, reply);
  }
  constexpr SubcommandForm kForms[] = {{"COUNT", 2, 2},
                                       {"DOCS", 2, kUnlimitedArguments},
                                       {"GETKEYS", 3, kUnlimitedArguments},
                                       {"GETKEYSANDFLAGS", 3, kUnlimitedArguments},
                                       {"HELP", 2, 2},
                                       {"INFO", 2, kUnlimitedArguments},
                                       {"LIST", 2, kUnlimitedArguments}};
  const auto subcommand = check_subcommand(args, kForms);
  const auto rest = args.subspan(2);
  if (!subcommand) {
    reply.error(subcommand.error());
  } else if (*subcommand == "COUNT") {
    reply.integer(static_cast<std::int64_t>(command_table().size()));
  } else if (*subcommand == "INFO") {
    reply_info_list(rest, on_cluster_port, reply);
  } else if (*subcommand == "DOCS") {
    reply_docs_list(rest, reply);
  } else if (*subcommand == "LIST") {
    reply_list(rest, reply);
  } else if (*subcommand == "HELP") {
    reply.array(std::size(kHelp));
    for (const auto line : kHelp) {
      reply.status(line);
    }
  } else {
    reply_get_keys(rest, *subcommand == "GETKEYSANDFLAGS", reply);
  }
}

}  // namespace kvorum::node
