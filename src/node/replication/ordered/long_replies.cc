#include "node/replication/ordered/long_replies.h"

#include <utility>

#include "kv/base/kept_reply.h"

namespace kvorum::node {

void LongReplies::add(const Name& name, Bytes recorded) {
  if (!held_.should_shrink(limit_) && !replies_.contains(name)) {
    held_.set(held_.bytes() + recorded.size());
    replies_.emplace(name, std::move(recorded));
  }
}

void LongReplies::on_message(const Message& message) {
  if (NoReply nobody; kv::replay(message.recorded, nobody)) {
    add(message.name, Bytes(message.recorded));
  }
}

std::optional<Bytes> LongReplies::take(const Name& name) {
  auto found = replies_.extract(name);
  if (!found) {
    return std::nullopt;
  }
  held_.set(held_.bytes() - found.mapped().size());
  return std::move(found.mapped());
}

void LongReplies::on_applied(Index index) {
  while (!replies_.empty() && replies_.begin()->first.index <= index) {
    take(Name(replies_.begin()->first));
  }
}

}  // namespace kvorum::node
