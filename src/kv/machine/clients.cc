#include "kv/machine/clients.h"

#include "kv/base/kept_reply.h"

namespace kvorum::kv {
namespace {

constexpr char kRefusalTag = '\xff';  // begins no recorded reply
constexpr std::size_t kRefusalHeadBytes = 1 + sizeof(Version::packed);

bool is_refusal(ByteView kept) { return kept.size() > kRefusalHeadBytes && kept[0] == kRefusalTag; }

}  // namespace

void NodeClient::save(Bytes& out) const { put_varint(out, next); }

bool NodeClient::load(Reader& reader) {
  next = reader.varint();
  return reader.ok() && next > 0;
}

void OnceClient::raise_mark(std::uint64_t to) {
  if (to <= mark) {
    return;
  }
  mark = to;
  while (!replies.empty() && replies.begin()->first < mark) {
    bytes -= replies.begin()->second.size();
    replies.erase(replies.begin());
  }
}

void OnceClient::keep(std::uint64_t seq, Bytes reply) {
  bytes += reply.size();
  replies.emplace(seq, std::move(reply));
}

void OnceClient::keep_refusal(std::uint64_t seq, ByteView reply, Version version) {
  Bytes kept(1, kRefusalTag);
  put_fixed(kept, version.packed);
  keep(seq, std::move(kept.append(reply)));
}

Version OnceClient::refusal_of(std::uint64_t seq) const {
  const auto kept = replies.find(seq);
  return kept != replies.end() && is_refusal(kept->second)
             ? Version{Reader(ByteView(kept->second).substr(1)).fixed<std::uint64_t>()}
             : Version();
}

Bytes OnceClient::take_refusal(std::uint64_t seq) {
  const auto kept = replies.extract(seq);
  bytes -= kept.mapped().size();
  return kept.mapped().substr(kRefusalHeadBytes);
}

void OnceClient::save(Bytes& out) const {
  put_varint(out, mark);
  put_varint(out, replies.size());
  for (const auto& [seq, reply] : replies) {
    put_varint(out, seq);
    put_bytes(out, reply);
  }
  if (!owner.empty()) {
    put_bytes(out, owner);
  }
}

bool OnceClient::load(Reader& reader) {
  mark = reader.varint();
  const auto count = reader.varint();
  NoReply nobody;
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) {
    const auto seq = reader.varint();
    const auto reply = reader.bytes();
    if (!reader.ok() || seq < mark || replies.contains(seq) ||
        !replay(is_refusal(reply) ? reply.substr(kRefusalHeadBytes) : reply, nobody)) {
      return false;
    }
    keep(seq, Bytes(reply));
  }
  if (reader.ok() && !reader.rest().empty()) {
    owner = reader.bytes();
    return !owner.empty();
  }
  return reader.ok();
}

}  // namespace kvorum::kv
