#include "node/dispatch/feed_commands.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/ascii.h"
#include "base/checksum.h"
#include "commands/commands.h"
#include "commands/subcommands.h"
#include "model/feed.h"
#include "node/base/version.h"

namespace kvorum::node {
namespace {

constexpr SubcommandForm kFeedForms[] = {
    {"CREATE", 3, kUnlimitedArguments}, {"DROP", 3, 3}, {"INFO", 2, 2}, {"NAMES", 3, 3}};

// In the order of the partitions. Each name has the lowest number that works as its hash tag.
std::vector<std::string> feed_names(const Keyspace& keyspace, ByteView name) {
  std::vector<std::string> names(keyspace.partitions);
  for (std::size_t number = 0, missing = names.size(); missing > 0; ++number) {
    const auto tag = fmt::format("{{{}}}", number);
    if (auto& tagged = names[keyspace.ordinal(keyspace.partition_of(slot_of(tag)))];
        tagged.empty()) {
      tagged = fmt::format("{}{}", tag, name);
      --missing;
    }
  }
  return names;
}

}  // namespace

bool FeedCommands::needs_replica(Args args) { return !same_word(args[1], "NAMES"); }

Result<const Keyspace*> FeedCommands::check(const Session& session, Args args) const {
  if (const auto form = check_subcommand(args, kFeedForms); !form) {
    return std::unexpected(form.error());
  }
  if (std::ranges::any_of(args, [](ByteView arg) { return arg.size() > Limits{}.key_bytes; })) {
    return fail(ErrorCode::kGeneric, "a key or prefix is longer than {} bytes", Limits{}.key_bytes);
  }
  const auto* const keyspace = keyspaces_.of(session);
  if (keyspace == nullptr) {
    return std::unexpected(keyspaces_.missing());
  }
  if (keyspace->leaderless()) {
    return fail(ErrorCode::kRefused,
                "change feeds need an ordered keyspace, and this one is leaderless: SELECT an "
                "ordered one (KV.KEYSPACE LIST VERBOSE shows them)");
  }
  return keyspace;
}

Result<Command> FeedCommands::build(const Session& session, Args args) const {
  return check(session, args).and_then([&](const Keyspace* keyspace) -> Result<Command> {
    Command command{.op = cmd::find_subcommand(cmd::spec_of(Handler::kKvFeed), args[1])->op,
                    .args = {args.begin() + 1, args.end()}};
    if (command.op == Op::kCreateFeed) {
      const auto max_bytes = check_create(*keyspace, args.subspan(1));
      if (!max_bytes) {
        return std::unexpected(max_bytes.error());
      }
      command.number = static_cast<std::int64_t>(*max_bytes);
      command.flags |= kFeedRules21;
    }
    if (changes_feed(command.op)) {
      authorizer_.audit(session, Handler::kData, args);
    }
    return command;
  });
}

Result<std::uint64_t> FeedCommands::check_create(const Keyspace& keyspace, Args args) const {
  const auto request = parse_feed_request(args);
  if (!request) {
    return std::unexpected(request.error());
  }
  if (keyspace.partitions > 1 && !request->is_per_partition) {
    return fail(ErrorCode::kGeneric,
                "keyspace '{}' has {} partitions, and a feed covers only that of its key: create "
                "one for each name of KV.FEED NAMES, with the option PARTITION",
                keyspace.name, keyspace.partitions);
  }
  const auto limit = limit_.pool_of(keyspace.id).bytes();
  const auto most = limit / kMaxmemoryPerFeedByte / keyspace.partitions;
  if (limit != 0 && request->definition.max_bytes > most) {
    return fail(ErrorCode::kGeneric,
                "the feeds of keyspace '{}' may use a quarter of its maxmemory of {} bytes, so "
                "MAXBYTES can be at most {}",
                keyspace.name, limit, most);
  }
  return request->definition.max_bytes;
}

void FeedCommands::reply_names(const Session& session, Args args, ReplyWriter& reply) const {
  const auto keyspace = check(session, args);
  if (!keyspace) {
    return reply.error(keyspace.error());
  }
  reply.array((*keyspace)->partitions);
  for (const auto& name : feed_names(**keyspace, args[2])) {
    reply.bulk(name);
  }
}

}  // namespace kvorum::node
