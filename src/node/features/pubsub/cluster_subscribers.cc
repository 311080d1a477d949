#include "node/features/pubsub/cluster_subscribers.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/ascii.h"
#include "base/shown_text.h"
#include "node/base/session/handlers.h"

namespace kvorum::node {
namespace {

constexpr ByteView kPubSubHelp[] = {
    "PUBSUB <subcommand> [<arg> ...]. All results cover the reachable nodes. Subcommands are:",
    "CHANNELS|SHARDCHANNELS [<pattern>]",
    "    List the channels that have subscribers.",
    "NUMSUB|SHARDNUMSUB [<channel> ...]",
    "    Count the subscribers of each channel, not including patterns.",
    "NUMPAT",
    "    Count the distinct patterns that have subscribers.",
};

}  // namespace

std::int64_t ClusterSubscribers::count(ByteView channel, bool sharded) const {
  const Publication message{sharded ? TopicKind::kShard : TopicKind::kChannel, channel, {}};
  auto total = local_.count(message);
  each_peer([&](const auto& counts) { total += Relay::count(counts, message); });
  return static_cast<std::int64_t>(total);
}

void ClusterSubscribers::describe(Args args, ReplyWriter& reply) const {
  const auto subcommand = lower(args[0]);
  const auto kind = subcommand.starts_with("shard") ? TopicKind::kShard : TopicKind::kChannel;
  const bool lists = subcommand == "channels" || subcommand == "shardchannels";
  if (lists && args.size() <= 2) {
    const auto found = names(kind, args.size() == 2 ? args[1] : "*");
    reply.array(found.size());
    for (const auto name : found) {
      reply.bulk(name);
    }
  } else if (subcommand == "numsub" || subcommand == "shardnumsub") {
    reply.array(2 * (args.size() - 1));
    for (const auto name : args.subspan(1)) {
      reply.bulk(name);
      reply.integer(count_exact(kind, name));
    }
  } else if (subcommand == "numpat" && args.size() == 1) {
    reply.integer(std::ssize(names(TopicKind::kPattern, "*")));
  } else if (subcommand == "help" && args.size() == 1) {
    reply.array(std::size(kPubSubHelp));
    for (const auto line : kPubSubHelp) {
      reply.status(line);
    }
  } else if (subcommand == "numpat" || subcommand == "help") {
    refuse(reply, fmt::format("wrong number of arguments for 'pubsub|{}' command", subcommand));
  } else {
    refuse(reply, fmt::format("unknown subcommand {}'{}'. Try PUBSUB HELP.",
                              lists ? "or wrong number of arguments for " : "",
                              printable(args[0].substr(0, kShownWord))));
  }
}

std::vector<ByteView> ClusterSubscribers::names(TopicKind kind, ByteView pattern) const {
  const kv::Glob glob(pattern);
  std::vector<ByteView> found;
  const auto add = [&](const auto& table) {
    const auto before = std::ssize(found);
    for (const auto& [name, entry] : table.of(kind)) {
      if (glob.matches(name)) {
        found.emplace_back(name);
      }
    }
    std::inplace_merge(found.begin(), found.begin() + before, found.end());
  };
  add(local_.table());
  each_peer(add);
  found.erase(std::unique(found.begin(), found.end()), found.end());
  return found;
}

std::int64_t ClusterSubscribers::count_exact(TopicKind kind, ByteView name) const {
  const auto* receivers = local_.table().find(kind, name);
  auto total = receivers != nullptr ? receivers->size() : 0;
  each_peer([&](const Relay::Counts& counts) {
    const auto* subscribers = counts.find(kind, name);
    total += subscribers != nullptr ? *subscribers : 0;
  });
  return static_cast<std::int64_t>(total);
}

}  // namespace kvorum::node
