// One audit on one node: its sample of keys, its counters, and the records that were not read yet.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "model/audit_record.h"
#include "node/base/client_memory.h"
#include "node/base/runtime.h"

namespace kvorum::node {

struct AuditSample {
  std::uint64_t seed = 0;
  BySampleClass<std::uint64_t> one_in;
  Bytes prefix;

  bool covers(ByteView key) const { return prefix.empty() || key.starts_with(prefix); }
  // 0 if the key is not sampled.
  std::uint64_t pick(ByteView key, SampleClass which) const {
    const auto hash = audit_hash(seed, key);
    return hash % one_in[which] == 0 ? hash : 0;
  }
};

class AuditRecording {
 public:
  // For unread records, and for sampled requests in progress.
  static constexpr std::size_t kMaxBytes = std::size_t{4} << 20;

  AuditRecording(const Runtime& runtime, ClientMemory& memory, AuditSample its_sample);

  // False if the bytes do not fit.
  bool reserve(std::size_t bytes);
  void release(std::size_t bytes) { charge_.subtract(bytes); }

  // These fill in the record's times.
  void begin(AuditRequest& request);
  void end(AuditRequest& request);
  void add(AuditChange change);

  // For each key of a request that has ended. False if the record does not fit.
  bool add(const AuditRequest& request);
  void add(const AuditContextWrite& write);
  void skip(Unchecked reason) { ++counts.unchecked[static_cast<std::size_t>(reason)]; }

  // Answers a poll.
  Bytes take_batch();
  Duration since_last_poll() const { return runtime_.now().mono - polled_at_; }

  AuditSample sample;  // only `one_in` changes
  AuditCounts counts;

 private:
  bool append(const auto&... record);
  std::uint64_t elapsed_us() const;

  const Runtime& runtime_;
  const ClientMemory& memory_;
  Charge charge_;
  Instant started_at_;
  Instant polled_at_;
  std::uint64_t polls_ = 0;
  std::uint64_t events_ = 0;  // arrivals and ends; the node's clock would give ties
  std::vector<Bytes> chunks_;
  Bytes encoded_;  // reused by append()
  AuditChange last_change_;
};

}  // namespace kvorum::node
