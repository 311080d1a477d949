// The limits that can hold or refuse a write, and the stages of a request at which each one applies
// (docs/internals/architecture.md, Admission).
#pragma once

#include <array>
#include <cstdint>
#include <span>

namespace kvorum::node {

enum class WriteLimit : std::uint8_t {
  kPause,        // CLIENT PAUSE or a split, which can hold other commands too
  kBusyScript,   // refuses other commands too
  kKeyEviction,  // a replica is at its limit for keys, and evicts some
  kOutboxes,     // too many bytes wait for the leaders
  kJournal,      // too many leaderless writes wait for the disk
  kMaxmemory,
  kOversized,  // a value would evict all other keys
  kOnceRoom,   // the stored KV.ONCE replies leave no room for a new client or a long reply
  kDisk,       // full or stalled
  kKeyLimit,   // a replica is at its limit for keys, and cannot evict
  kPermits,    // a large write needs memory on all nearby replicas
};

enum class AdmissionStage : std::uint8_t {
  // On the client's node, before parsing. A command that waits here arrives again afterwards.
  kArrival,
  // A forwarded command that another replica could take. A refusal returns it to its origin.
  kOffer,
  // A forwarded command on its host, where it waits in its lane.
  kHost,
  // On the node whose replica runs it: also after forwarding, and again if it is rerouted.
  kReplica,
  // On the client's node, after routing.
  kQueue,
};

namespace admission_table {

using enum WriteLimit;

// Full outboxes stop the reading of client sockets, so only lanes have to check them.
inline constexpr std::array kArrival{kPause, kBusyScript, kKeyEviction, kJournal, kMaxmemory};
inline constexpr std::array kOffer{kDisk};
inline constexpr std::array kHost{kOutboxes, kMaxmemory};
inline constexpr std::array kReplica{kOversized, kOnceRoom, kDisk, kKeyLimit};
inline constexpr std::array kQueue{kPermits};

}  // namespace admission_table

// If several of them would stop a command, the first one decides.
constexpr std::span<const WriteLimit> limits_at(AdmissionStage stage) {
  switch (stage) {
    case AdmissionStage::kArrival:
      return admission_table::kArrival;
    case AdmissionStage::kOffer:
      return admission_table::kOffer;
    case AdmissionStage::kHost:
      return admission_table::kHost;
    case AdmissionStage::kReplica:
      return admission_table::kReplica;
    case AdmissionStage::kQueue:
      break;
  }
  return admission_table::kQueue;
}

}  // namespace kvorum::node
