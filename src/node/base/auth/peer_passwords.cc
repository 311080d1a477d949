#include "node/base/auth/peer_passwords.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/codec.h"
#include "model/cluster/members.h"

namespace kvorum::node {
namespace {

constexpr ByteView kAdmissionPasswordsRecord = "peer-passwords";
// For one node. Each costs a dial while a peer has none of the current passwords.
constexpr std::size_t kMaxFounderSettings = 16;

void put_passwords(Bytes& out, const std::vector<Bytes>& passwords) {
  put_varint(out, passwords.size());
  for (const auto& password : passwords) {
    put_bytes(out, password);
  }
}

std::vector<Bytes> take_passwords(Reader& reader) {
  std::vector<Bytes> passwords;
  for (auto count = reader.varint(); count > 0 && reader.ok(); --count) {
    passwords.emplace_back(reader.bytes());
  }
  return passwords;
}

}  // namespace

std::optional<PeerPasswords> PeerPasswords::decode(ByteView value) {
  PeerPasswords record;
  if (value.empty()) {
    return record;
  }
  Reader reader(value);
  record.current = take_passwords(reader);
  record.previous = take_passwords(reader);
  for (auto count = reader.varint(); count > 0 && reader.ok(); --count) {
    const NodeId node(reader.fixed<NodeId::rep>());
    record.founder_settings.emplace(node, reader.bytes());
  }
  while (reader.ok() && !reader.rest().empty()) {
    record.confirmed.emplace_back(reader.fixed<NodeId::rep>());
  }
  return reader.done() && !record.current.empty() ? std::optional(record) : std::nullopt;
}

Bytes PeerPasswords::encode() const {
  Bytes value;
  put_passwords(value, current);
  put_passwords(value, previous);
  put_varint(value, founder_settings.size());
  for (const auto& [node, setting] : founder_settings) {
    put_fixed(value, node.value());
    put_bytes(value, setting);
  }
  for (const auto node : confirmed) {
    put_fixed(value, node.value());
  }
  return value;
}

void PeerPasswords::change_to(std::vector<Bytes> passwords) {
  passwords.resize(std::max<std::size_t>(passwords.size(), 1));
  std::ranges::sort(passwords);
  if (passwords == current) {
    return;
  }
  previous.insert(previous.begin(), current.begin(), current.end());
  current = std::move(passwords);
  std::erase_if(previous,
                [this](const Bytes& one) { return std::ranges::binary_search(current, one); });
  confirmed.clear();
}

void PeerPasswords::confirm(NodeId node) {
  if (!has_node(confirmed, node)) {
    confirmed.insert(std::ranges::upper_bound(confirmed, node), node);
  }
}

void PeerPasswords::add_founder_setting(NodeId node, const Bytes& setting) {
  std::erase_if(founder_settings,
                [&](const auto& one) { return one.first == node && one.second == setting; });
  founder_settings.emplace(node, setting);
  if (founder_settings.count(node) > kMaxFounderSettings) {
    founder_settings.erase(founder_settings.lower_bound(node));
  }
}

void PeerPasswords::finish(const std::vector<NodeId>& members) {
  std::erase_if(founder_settings, [&](const auto& one) { return !has_node(members, one.first); });
  if (awaited(members).empty()) {
    previous.clear();
    confirmed.clear();
  }
}

std::vector<NodeId> PeerPasswords::awaited(const std::vector<NodeId>& members) const {
  auto nodes = members;
  std::erase_if(nodes,
                [this](NodeId node) { return previous.empty() || has_node(confirmed, node); });
  return nodes;
}

Result<std::vector<Bytes>> read_admission_passwords(const store::Store& store) {
  return store.record(kAdmissionPasswordsRecord)
      .and_then([](const std::optional<Bytes>& stored) -> Result<std::vector<Bytes>> {
        if (!stored) {
          return {};
        }
        Reader reader(*stored);
        auto passwords = take_passwords(reader);
        if (!reader.done()) {
          return fail(ErrorCode::kCorrupt, "the password record in the data directory is damaged");
        }
        return passwords;
      });
}

store::Operation put_admission_passwords(const std::vector<Bytes>& passwords) {
  Bytes value;
  put_passwords(value, passwords);
  return store::PutRecord{Bytes(kAdmissionPasswordsRecord), std::move(value)};
}

}  // namespace kvorum::node
