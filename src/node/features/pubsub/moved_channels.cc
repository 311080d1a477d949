#include "node/features/pubsub/moved_channels.h"

#include <utility>

#include "base/checksum.h"
#include "base/mutant.h"
#include "kv/base/kept_reply.h"

namespace kvorum::node {
namespace {

// Other libraries would silently receive nothing more. They do notice a closed connection.
bool follows_sunsubscribe(const Session& session) {
  const auto& library = session.client.library_name;
  return library.starts_with("node-redis") || library.starts_with("Glide");
}

// Once ioredis has reloaded its map, it also subscribes at the master, and gets messages twice.
bool needs_master(const Session& session) {
  return session.name.starts_with("ioredis-cluster(ssubscriber)");
}

}  // namespace

void MovedChannels::tick() {
  const auto revision = slots_.history().revision();
  const auto added = subscriptions_.take_new_shard_subscribers();
  if ((revision != checked_ || !added.empty()) && slots_.is_sharded() &&
      !KVORUM_MUTANT(kKeptShardChannel)) {
    for (auto* session : sessions_.select([&](const Session& one) {
           return one.door == Door::kCluster &&
                  (revision != checked_ || (needs_master(one) && added.contains(one.id)));
         })) {
      check(*session);
    }
  }
  checked_ = revision;
}

void MovedChannels::check(Session& session) {
  const auto& history = slots_.history();
  for (const auto& channel : subscriptions_.names_of(session, TopicKind::kShard)) {
    const auto id = slots_.keyspace()->partition_of(slot_of(channel));
    if (history.covers(id)) {
      continue;
    }
    const bool is_lost = history.has_covered(id, checked_);
    if (is_lost ? !follows_sunsubscribe(session) : needs_master(session) && slots_.owner(id)) {
      return subscriptions_.disconnect({session.id}, "another node owns their shard channels");
    }
    if (is_lost) {
      unsubscribe(session, channel);
    }
  }
}

void MovedChannels::unsubscribe(Session& session, const Bytes& channel) {
  subscriptions_.remove(session, TopicKind::kShard, channel);
  Bytes recorded;
  kv::ReplyRecorder out(recorded);
  out.bulk("sunsubscribe");
  out.bulk(channel);
  out.integer(session.pubsub.subscriptions[index_of(TopicKind::kShard)]);
  pipeline_.push(session, {3, share(std::move(recorded))});
}

}  // namespace kvorum::node
