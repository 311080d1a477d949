// What a node records for `kvorum audit` (docs/internals/audit.md).
//
//   KV.AUDIT START seed N [prefix]   +OK. Records 1 of N keys that start with the prefix, until the
//                                    connection closes. Sent again, it only changes the sample.
//   KV.AUDIT START seed N,N,N [prefix]  The same, with one N for each SampleClass.
//   KV.AUDIT READ                    A bulk string: the AuditBatch since the previous READ.
//
// Both are polls: START has number 0, and the first READ number 1.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/error.h"
#include "base/ids.h"
#include "model/levels/level.h"

namespace kvorum {

// The first byte of an encoded batch.
inline constexpr std::uint8_t kAuditBatchFormat = 2;

// Each class has its own sample, so that many weak reads do not displace the requests that can
// prove a violation.
enum class SampleClass : std::uint8_t {
  kStrong,  // writes, key changes, and reads at `linearizable` or of several replicas
  kLease,
  kWeak,
};
template <class Value>
struct BySampleClass {
  Value& operator[](SampleClass which) { return values[static_cast<std::size_t>(which)]; }
  const Value& operator[](SampleClass which) const {
    return values[static_cast<std::size_t>(which)];
  }
  friend bool operator==(const BySampleClass&, const BySampleClass&) = default;

  std::array<Value, 3> values = {};
};
inline constexpr std::array kSampleClasses{SampleClass::kStrong, SampleClass::kLease,
                                           SampleClass::kWeak};

// An entry of a version vector.
struct AuditDot {
  std::uint64_t replica = 0;  // a hash
  std::uint64_t counter = 0;

  friend bool operator==(const AuditDot&, const AuditDot&) = default;
};

// A request that has a position in one partition. Each sampled key has a record.
struct AuditRequest {
  std::uint64_t session = 0;  // unique within one recording of one node
  // From one counter of that recording: A ended before B began if A.ended < B.began.
  std::uint64_t began = 0;
  std::uint64_t ended = 0;
  std::uint64_t after_poll = 0;  // it began after the poll with this number was sent
  // Since START by the node's clock, and so only for estimates.
  std::uint64_t began_us = 0;
  std::uint64_t ended_us = 0;

  bool is_write = false;  // a blocking pop that only saw empty keys is a read
  bool is_leaderless = false;
  Level level = {};         // the effective one
  std::uint64_t epoch = 0;  // positions of different epochs are not comparable
  PartitionId partition = {};
  // Ordered: the log index, and a write's place in that entry. Leaderless: LwwPosition::stamp, and
  // 0.
  std::uint64_t position = 0;
  std::uint64_t tiebreak = 0;
  // Leaderless only: W of a write or R of a read, and N.
  std::uint8_t quorum = 0;
  std::uint8_t replicas = 0;

  std::uint64_t key = 0;      // audit_hash(); 0: no keys
  std::string keyspace = {};  // its name
  std::string prefix = {};    // of that key, as the advisor chooses it; may be empty

  // Files of 0.7.0 and earlier may lack the rest.
  static constexpr std::size_t kMaxNameBytes = 128;
  std::string key_name = {};  // these two are cut off at kMaxNameBytes
  std::string client = {};
  SampleClass sample_class = SampleClass::kWeak;
  bool has_several_keys = false;  // its other records have the same `began`
  // Leaderless only. Unlike the epoch, the lineage stays the same when a replica restarts.
  std::uint64_t lineage = 0;
  bool is_miss = false;           // a read that found no version, not even a tombstone
  bool is_synced = false;         // a write that W replicas had on disk before its reply
  std::int32_t lifetime_ms = -1;  // of what a write left: 0 after a deletion, -1 without a TTL
  // With conflict=merge there is no position, but a write's own dot or a read's version vector.
  bool is_merged = false;
  std::vector<AuditDot> dots = {};

  friend bool operator==(const AuditRequest&, const AuditRequest&) = default;
};

// A change of a sampled key in an ordered partition. Its leader reports it.
struct AuditChange {
  std::uint64_t epoch = 0;
  PartitionId partition = {};
  Index index = {};
  std::uint64_t key = 0;    // 0: the partition was flushed
  std::uint64_t at_us = 0;  // when this node applied it

  friend bool operator==(const AuditChange&, const AuditChange&) = default;
};

// A write with KV.CONTEXT has arrived for this key, whatever its outcome will be.
struct AuditContextWrite {
  std::uint64_t key = 0;

  friend bool operator==(const AuditContextWrite&, const AuditContextWrite&) = default;
};

// Why a sampled request has no record. The numbers are part of the format.
enum class Unchecked : std::uint8_t {
  kFailed,
  kUnknownOutcome,
  kSeveralPartitions,
  kNoPosition,
  kRecovery,
  // Leaderless keyspaces:
  kConflictRule,
  kSeveralKeys,
  kMiss,
  kStandIn,
  kRefilling,
};
inline constexpr std::size_t kUncheckedReasons = 10;
// A name in snake case, such as "unknown_outcome".
const char* to_string(Unchecked reason);

// Totals since START.
struct AuditCounts {
  std::uint64_t seen = 0;     // data requests with the audit's prefix, sampled or not
  std::uint64_t dropped = 0;  // requests, for lack of memory
  std::uint64_t dropped_changes = 0;
  std::array<std::uint64_t, kUncheckedReasons> unchecked = {};
  BySampleClass<std::uint64_t> seen_by_class = {};

  friend bool operator==(const AuditCounts&, const AuditCounts&) = default;
};

struct AuditBatch {
  NodeId node = {};
  std::uint64_t poll = 0;   // the number of the READ that returned it
  std::uint64_t at_us = 0;  // of that READ; the request rate is counts.seen / at_us
  AuditCounts counts = {};
  std::vector<AuditRequest> requests = {};  // in the order of their ends
  std::vector<AuditChange> changes = {};
  std::vector<AuditContextWrite> context_writes = {};

  friend bool operator==(const AuditBatch&, const AuditBatch&) = default;
};

// Never 0. A key is sampled if N divides its hash.
std::uint64_t audit_hash(std::uint64_t seed, ByteView key);

Bytes encode_audit_batch(const AuditBatch& batch);
// An encoded batch may be continued with further records.
void append_audit_record(const AuditRequest& request, Bytes& out);
void append_audit_record(const AuditContextWrite& write, Bytes& out);
void append_audit_record(const AuditChange& change, Bytes& out);
Result<AuditBatch> decode_audit_batch(ByteView bytes);

}  // namespace kvorum
