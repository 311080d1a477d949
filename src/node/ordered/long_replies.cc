#include "node/ordered/long_replies.h"

#include <utility>

#include "kv/kept_reply.h"
#include "model/command.h"
#include "model/peer_command.h"

namespace kvorum::node {

Bytes LongReplies::message(const Name& name, ByteView recorded) {
  Bytes header;
  put_varint(header, name.index.value());
  put_varint(header, name.term.value());
  put_varint(header, name.seq);
  return PeerCommand{.op = PeerOp::kLongReply, .args = {header, recorded}}.encode();
}

bool LongReplies::is_message(const Query& query) {
  return query.partitions.size() == 1 &&
         query.command.starts_with(static_cast<char>(PeerOp::kLongReply));
}

void LongReplies::add(const Name& name, Bytes recorded) {
  if (!held_.should_shrink(limit_) && !replies_.contains(name)) {
    held_.set(held_.bytes() + recorded.size());
    replies_.emplace(name, std::move(recorded));
  }
}

void LongReplies::on_message(const Query& query) {
  const auto command = PeerCommand::decode(PeerOp::kLongReply, query.command);
  NoReply nobody;
  if (!command || command->args.size() != 2 || !kv::replay(command->args[1], nobody)) {
    return;
  }
  Reader header(command->args[0]);
  const Name name{Index(header.varint()), Term(header.varint()), header.varint()};
  if (header.done()) {
    add(name, Bytes(command->args[1]));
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
