#include "node/reporting/audit/recording.h"

#include <chrono>
#include <utility>

namespace kvorum::node {
namespace {

constexpr std::size_t kAuditChunkBytes = std::size_t{16} << 10;

}  // namespace

// On its own account, the auditing connection could be paused before the READ that frees the bytes.
AuditRecording::AuditRecording(const Runtime& runtime, ClientMemory& memory, AuditSample its_sample)
    : sample(std::move(its_sample)),
      runtime_(runtime),
      memory_(memory),
      charge_(memory.shared(), MemoryKind::kOutput, string_bytes(sample.prefix.size())),
      started_at_(runtime.now().mono),
      polled_at_(started_at_) {}

// Above half of client memory, replies may have to wait.
bool AuditRecording::reserve(std::size_t bytes) {
  if (charge_.bytes() + bytes > kMaxBytes || memory_.used() + bytes > memory_.limit() / 2) {
    return false;
  }
  charge_.add(bytes);
  return true;
}

bool AuditRecording::append(const auto&... record) {
  encoded_.clear();
  append_audit_record(record..., encoded_);
  if (chunks_.empty() || chunks_.back().size() + encoded_.size() >= kAuditChunkBytes) {
    if (!reserve(kAuditChunkBytes)) {
      return false;
    }
    chunks_.emplace_back().reserve(kAuditChunkBytes - 1);
  }
  chunks_.back() += encoded_;
  return true;
}

void AuditRecording::begin(AuditRequest& request) {
  request.began = ++events_;
  request.after_poll = polls_;
  request.began_us = elapsed_us();
}

void AuditRecording::end(AuditRequest& request) {
  request.ended = ++events_;
  request.ended_us = elapsed_us();
}

bool AuditRecording::add(const AuditRequest& request) { return append(request); }

void AuditRecording::add(const AuditContextWrite& write) {
  counts.dropped_changes += append(write) ? 0 : 1;
}

void AuditRecording::add(AuditChange change) {
  if (std::exchange(last_change_, change) != change) {
    change.at_us = elapsed_us();
    counts.dropped_changes += append(change) ? 0 : 1;
  }
}

Bytes AuditRecording::take_batch() {
  polled_at_ = runtime_.now().mono;
  auto batch = encode_audit_batch(
      {.node = runtime_.self(), .poll = ++polls_, .at_us = elapsed_us(), .counts = counts});
  const auto held = chunks_.size() * kAuditChunkBytes;
  batch.reserve(batch.size() + held);
  for (const auto& chunk : chunks_) {
    batch += chunk;
  }
  chunks_.clear();
  release(held);
  return batch;
}

std::uint64_t AuditRecording::elapsed_us() const {
  return static_cast<std::uint64_t>((runtime_.now().mono - started_at_) /
                                    std::chrono::microseconds(1));
}

}  // namespace kvorum::node
