#include "node/resources/key_pressure.h"

#include <algorithm>

#include "base/codec.h"
#include "base/mutant.h"
#include "model/peer_command.h"

namespace kvorum::node {
namespace {

constexpr std::uint64_t kKeyEvictionStartPercent = 96;
constexpr std::uint64_t kKeyEvictionTargetPercent = 94;

KeyAdmission admission_under(const KeyPressure& pressure, bool is_largest) {
  if (!pressure.is_full()) {
    return KeyAdmission::kOpen;
  }
  const auto excess = pressure.used - pressure.limit;
  const auto reserve = pressure.reserve();
  if (!is_largest && excess < reserve + pressure.overshoot && !KVORUM_MUTANT(kKeyLimitRefusesAll)) {
    return KeyAdmission::kOpen;
  }
  if (pressure.evicts) {
    return KeyAdmission::kWait;
  }
  const bool is_exhausted = excess >= 2 * reserve || (is_largest && pressure.overshoot >= reserve);
  return is_exhausted ? KeyAdmission::kRefused : KeyAdmission::kOnlyConsumers;
}

}  // namespace

bool KeyPressure::is_largest(KeyspaceId keyspace) const {
  return std::ranges::find(largest, keyspace) != largest.end();
}

KeyAdmission KeyPressure::admission(KeyspaceId keyspace) const {
  return admission_under(*this, is_largest(keyspace));
}

bool KeyPressure::has_same_effect(const KeyPressure& other) const {
  return admission_under(*this, true) == admission_under(other, true) &&
         admission_under(*this, false) == admission_under(other, false) &&
         (!is_full() || (largest == other.largest && awaited == other.awaited));
}

std::uint64_t KeyPressure::bytes_to_evict() const {
  return evicts && limit != 0 && used >= limit / 100 * kKeyEvictionStartPercent
             ? used - limit / 100 * kKeyEvictionTargetPercent
             : 0;
}

Bytes KeyPressure::encode() const {
  Bytes out;
  const auto put = [&out](auto... numbers) { (put_varint(out, numbers), ...); };
  put_fixed(out, PeerOp::kKeyPressure);
  put(limit, used, overshoot, evicts ? 1U : 0U, awaited.value(), largest.size());
  for (const auto keyspace : largest) {
    put(keyspace.value());
  }
  return out;
}

std::optional<KeyPressure> KeyPressure::decode(ByteView bytes) {
  Reader reader(bytes);
  const bool has_opcode = reader.fixed<PeerOp>() == PeerOp::kKeyPressure;
  KeyPressure pressure;
  pressure.limit = reader.varint();
  pressure.used = reader.varint();
  pressure.overshoot = reader.varint();
  pressure.evicts = reader.varint() != 0;
  pressure.awaited = NodeId(static_cast<NodeId::rep>(reader.varint()));
  for (auto left = reader.varint(); left > 0 && reader.ok(); --left) {
    pressure.largest.emplace_back(static_cast<KeyspaceId::rep>(reader.varint()));
  }
  return has_opcode && reader.done() ? std::optional(std::move(pressure)) : std::nullopt;
}

KeyPressure KeyAssessor::assess(std::uint64_t limit, std::uint64_t used,
                                std::span<const KeyUsage> keyspaces) {
  KeyPressure pressure{.limit = limit, .used = used};
  if (keyspaces.empty()) {
    *this = {};
    return pressure;
  }
  const auto& largest = *std::ranges::max_element(keyspaces, {}, &KeyUsage::bytes);
  const auto within_limit = largest_bytes_ - overshoot_;
  overshoot_ = std::min({largest.bytes - std::min(largest.bytes, within_limit),
                         used - std::min(used, limit), pressure.reserve()});
  largest_bytes_ = largest.bytes;

  pressure.overshoot = overshoot_;
  pressure.evicts = largest.can_evict && !KVORUM_MUTANT(kKeyLimitNeverEvicts);
  pressure.largest = {largest.keyspace};
  // Otherwise two keyspaces of one size would take turns, and use up the reserve.
  for (const auto& other : keyspaces) {
    if (&other != &largest && !other.can_evict && other.bytes + overshoot_ >= largest.bytes) {
      pressure.largest.push_back(other.keyspace);
    }
  }
  return pressure;
}

}  // namespace kvorum::node
