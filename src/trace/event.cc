#include "trace/event.h"

#include <utility>

#include "base/codec.h"

namespace kvorum::trace {
namespace {

void put_dot(Bytes& out, const Dot& dot) {
  put_varint(out, dot.replica.node.value());
  put_varint(out, dot.replica.incarnation.value());
  put_varint(out, dot.counter);
}

void put_state(Bytes& out, const KeyState& state) {
  put_bytes(out, state.key);
  put_varint(out, state.index);
  put_varint(out, state.siblings.size());
  for (const auto& sibling : state.siblings) {
    put_varint(out, sibling.value ? 1 : 0);
    put_bytes(out, sibling.value.value_or(""));
    put_dot(out, sibling.dot);
  }
  put_varint(out, state.clock.size());
  for (const auto& dot : state.clock) {
    put_dot(out, dot);
  }
}

template <class Id>
Id read_id(Reader& reader) {
  return Id(static_cast<typename Id::rep>(reader.varint()));
}

Dot read_dot(Reader& reader) {
  return {{read_id<NodeId>(reader), read_id<Incarnation>(reader)}, reader.varint()};
}

KeyState read_state(Reader& reader) {
  KeyState state;
  state.key = reader.bytes();
  state.index = reader.varint();
  for (auto left = reader.varint(); left > 0 && reader.ok(); --left) {
    const bool live = reader.varint() != 0;
    const Bytes value(reader.bytes());
    state.siblings.push_back({live ? std::optional(value) : std::nullopt, read_dot(reader)});
  }
  for (auto left = reader.varint(); left > 0 && reader.ok(); --left) {
    state.clock.push_back(read_dot(reader));
  }
  return state;
}

Event read_event(Reader& reader) {
  Event event;
  event.kind = static_cast<Kind>(reader.varint());
  event.at_ns = reader.fixed<std::int64_t>();
  event.node = read_id<NodeId>(reader);
  event.peer = read_id<NodeId>(reader);
  event.partition = read_id<PartitionId>(reader);
  event.term = reader.varint();
  event.fingerprint = reader.varint();
  event.exchange = reader.varint();
  event.is_reply = reader.varint() != 0;
  event.link_down = reader.varint() != 0;
  event.topic = static_cast<Topic>(reader.varint());
  event.name = reader.bytes();
  event.detail = reader.bytes();
  for (auto left = reader.varint(); left > 0 && reader.ok(); --left) {
    event.keys.emplace_back(reader.bytes());
  }
  for (auto left = reader.varint(); left > 0 && reader.ok(); --left) {
    event.states.push_back(read_state(reader));
  }
  return event;
}

}  // namespace

void encode(const Event& event, Bytes& out) {
  put_varint(out, static_cast<std::uint64_t>(event.kind));
  put_fixed(out, event.at_ns);
  put_varint(out, event.node.value());
  put_varint(out, event.peer.value());
  put_varint(out, event.partition.value());
  put_varint(out, event.term);
  put_varint(out, event.fingerprint);
  put_varint(out, event.exchange);
  put_varint(out, event.is_reply ? 1 : 0);
  put_varint(out, event.link_down ? 1 : 0);
  put_varint(out, static_cast<std::uint64_t>(event.topic));
  put_bytes(out, event.name);
  put_bytes(out, event.detail);
  put_varint(out, event.keys.size());
  for (const auto& key : event.keys) {
    put_bytes(out, key);
  }
  put_varint(out, event.states.size());
  for (const auto& state : event.states) {
    put_state(out, state);
  }
}

void decode_events(ByteView bytes, std::vector<Event>& out) {
  Reader reader(bytes);
  while (!reader.rest().empty()) {
    if (auto event = read_event(reader); reader.ok()) {
      out.push_back(std::move(event));
    }
  }
}

}  // namespace kvorum::trace
