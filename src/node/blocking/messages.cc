#include "node/blocking/messages.h"

#include <algorithm>
#include <utility>

#include "base/codec.h"
#include "model/command.h"
#include "model/peer_command.h"

namespace kvorum::node {
namespace {

class WaitEncoder {
 public:
  Bytes bytes;

  void put(std::uint64_t number) { put_varint(bytes, number); }
  void put(const WaitSource& source) {
    put_bytes(bytes, source.key);
    put_fixed(bytes, source.kind);
    put_bytes(bytes, source.detail);
  }
  void put(const WaitUpdate::Added& added) {
    put_all(added.id, static_cast<std::uint64_t>(added.age.count()), added.demand.count,
            added.demand.sources);
  }
  void put(const WaitUpdate& update) {
    put_all(update.epoch, update.sequence, update.removed, update.added);
  }
  void put(const WaitNotice::Grant& grant) { put_all(grant.id, grant.source); }
  void put(const WaitNotice::Reserved& reserved) { put_all(reserved.source, reserved.count); }
  void put(const WaitNotice& notice) {
    put_all(notice.epoch, notice.restart ? 1U : 0U, notice.grants, notice.reserved);
  }
  template <class Item>
  void put(const std::vector<Item>& items) {
    put(items.size());
    for (const auto& item : items) {
      put(item);
    }
  }
  template <class... Fields>
  void put_all(const Fields&... fields) {
    (put(fields), ...);
  }
};

class WaitDecoder {
 public:
  explicit WaitDecoder(ByteView bytes) : reader_(bytes) {}

  template <class Message>
  std::optional<WaitMessage> message() {
    Message result;
    get(result);
    return valid_ && reader_.done() ? std::optional<WaitMessage>(std::move(result)) : std::nullopt;
  }

 private:
  void get(std::uint64_t& number) { number = reader_.varint(); }
  void get(bool& flag) { flag = reader_.varint() != 0; }
  void get(Duration& age) {
    age = Duration(static_cast<Duration::rep>(reader_.varint()));
    valid_ = valid_ && age >= Duration();
  }
  void get(WaitSource& source) {
    source.key = reader_.bytes();
    source.kind = reader_.fixed<WaitSource::Kind>();
    source.detail = reader_.bytes();
    valid_ = valid_ && source.kind <= WaitSource::Kind::kStreamGroup;
  }
  void get(WaitUpdate::Added& added) {
    get_all(added.id, added.age, added.demand.count, added.demand.sources);
    valid_ = valid_ && added.demand.count <= Demand::kMaxCount;
  }
  void get(WaitUpdate& update) {
    get_all(update.epoch, update.sequence, update.removed, update.added);
  }
  void get(WaitNotice::Grant& grant) { get_all(grant.id, grant.source); }
  void get(WaitNotice::Reserved& reserved) { get_all(reserved.source, reserved.count); }
  void get(WaitNotice& notice) {
    get_all(notice.epoch, notice.restart, notice.grants, notice.reserved);
  }
  template <class Item>
  void get(std::vector<Item>& items) {
    for (auto left = reader_.varint(); left > 0 && reader_.ok(); --left) {
      get(items.emplace_back());
    }
  }
  template <class... Fields>
  void get_all(Fields&... fields) {
    (get(fields), ...);
  }

  Reader reader_;
  bool valid_ = true;
};

}  // namespace

Bytes encode_wait_message(const WaitMessage& message) {
  WaitEncoder body;
  std::visit([&](const auto& content) { body.put(content); }, message);
  PeerCommand command;
  command.op =
      std::holds_alternative<WaitUpdate>(message) ? PeerOp::kWaitUpdate : PeerOp::kWaitNotice;
  command.args.emplace_back(body.bytes);
  return command.encode();
}

std::optional<WaitMessage> decode_wait_message(ByteView bytes) {
  const auto command = PeerCommand::decode(Reader(bytes).fixed<PeerOp>(), bytes);
  if (!command || command->args.size() != 1) {
    return std::nullopt;
  }
  WaitDecoder body(command->args[0]);
  if (command->op == PeerOp::kWaitUpdate) {
    return body.message<WaitUpdate>();
  }
  return command->op == PeerOp::kWaitNotice ? body.message<WaitNotice>() : std::nullopt;
}

}  // namespace kvorum::node
