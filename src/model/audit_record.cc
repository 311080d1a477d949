#include "model/audit_record.h"

#include <algorithm>
#include <concepts>

#include "base/checksum.h"
#include "base/codec.h"

namespace kvorum {
namespace {

constexpr char kAuditRequestTag = 'r';
constexpr char kAuditChangeTag = 'c';
constexpr char kAuditContextTag = 'x';

// Each of these lists the fields once, for both directions.
void audit_head_fields(auto& batch, auto visit) {
  visit(batch.node, batch.poll, batch.at_us, batch.counts.seen, batch.counts.dropped,
        batch.counts.dropped_changes);
  for (auto& count : batch.counts.unchecked) {
    visit(count);
  }
  for (auto& count : batch.counts.seen_by_class.values) {
    visit(count);
  }
}

void audit_request_fields(auto& request, auto visit) {
  auto& level = request.level;
  visit(request.session, request.began, request.ended, request.after_poll, request.began_us,
        request.ended_us, request.is_write, request.is_leaderless, level.kind, level.bound_ms,
        level.bound_versions, level.w, level.r, level.sloppy, request.epoch, request.partition,
        request.position, request.tiebreak, request.quorum, request.replicas, request.key,
        request.keyspace, request.prefix);
  visit(request.key_name, request.client, request.sample_class, request.has_several_keys,
        request.lineage, request.is_miss, request.is_synced, request.lifetime_ms, request.is_merged,
        request.dots);
}

void audit_change_fields(auto& change, auto visit) {
  visit(change.epoch, change.partition, change.index, change.key, change.at_us);
}

struct AuditFieldWriter {
  void operator()(const auto&... fields) const { (put(fields), ...); }
  void put(const std::string& text) const { put_bytes(out, text); }
  void put(const std::vector<AuditDot>& dots) const {
    put_varint(out, dots.size());
    for (const auto& dot : dots) {
      (*this)(dot.replica, dot.counter);
    }
  }
  void put(const auto& number) const { put_fixed(out, number); }

  Bytes& out;
};

struct AuditFieldReader {
  void operator()(auto&... fields) const { (get(fields), ...); }
  void get(std::string& text) const { text = reader.bytes(); }
  void get(bool& flag) const { flag = reader.fixed<std::uint8_t>() != 0; }
  void get(LevelKind& kind) const {
    kind = reader.fixed<LevelKind>();
    if (kind > LevelKind::kLease) {
      reader.fail();
    }
  }
  void get(SampleClass& which) const {
    which = reader.fixed<SampleClass>();
    if (which > SampleClass::kWeak) {
      reader.fail();
    }
  }
  void get(std::vector<AuditDot>& dots) const {
    for (auto left = reader.varint(); left > 0 && reader.ok(); --left) {
      auto& dot = dots.emplace_back();
      (*this)(dot.replica, dot.counter);
    }
  }
  template <class Tag, class Rep>
  void get(StrongId<Tag, Rep>& id) const {
    id = StrongId<Tag, Rep>(reader.fixed<Rep>());
  }
  template <std::integral Int>
  void get(Int& number) const {
    number = reader.fixed<Int>();
  }

  Reader& reader;
};

}  // namespace

const char* to_string(Unchecked reason) {
  constexpr std::array kNames{"failed",   "unknown_outcome", "several_partitions", "no_position",
                              "recovery", "conflict_rule",   "several_keys",       "miss",
                              "stand_in", "refilling"};
  static_assert(kNames.size() == kUncheckedReasons);
  return kNames[static_cast<std::size_t>(reason)];
}

std::uint64_t audit_hash(std::uint64_t seed, ByteView key) {
  constexpr std::uint64_t kOddMultiplier = 0x9e3779b97f4a7c15;
  const auto mixed = (checksum(key) ^ seed) * kOddMultiplier;
  return std::max<std::uint64_t>(mixed ^ (mixed >> 32), 1);
}

Bytes encode_audit_batch(const AuditBatch& batch) {
  Bytes out;
  put_fixed(out, kAuditBatchFormat);
  audit_head_fields(batch, AuditFieldWriter{out});
  for (const auto& request : batch.requests) {
    append_audit_record(request, out);
  }
  for (const auto& write : batch.context_writes) {
    append_audit_record(write, out);
  }
  for (const auto& change : batch.changes) {
    append_audit_record(change, out);
  }
  return out;
}

void append_audit_record(const AuditRequest& request, Bytes& out) {
  out.push_back(kAuditRequestTag);
  audit_request_fields(request, AuditFieldWriter{out});
}

void append_audit_record(const AuditContextWrite& write, Bytes& out) {
  out.push_back(kAuditContextTag);
  put_fixed(out, write.key);
}

void append_audit_record(const AuditChange& change, Bytes& out) {
  out.push_back(kAuditChangeTag);
  audit_change_fields(change, AuditFieldWriter{out});
}

Result<AuditBatch> decode_audit_batch(ByteView bytes) {
  Reader reader(bytes);
  if (const auto format = reader.fixed<std::uint8_t>();
      reader.ok() && format != kAuditBatchFormat) {
    return fail(ErrorCode::kGeneric,
                "the audit records have format {}, which this program cannot read",
                static_cast<int>(format));
  }
  AuditBatch batch;
  audit_head_fields(batch, AuditFieldReader{reader});
  while (!reader.rest().empty()) {
    const auto tag = reader.fixed<char>();
    if (tag == kAuditRequestTag) {
      audit_request_fields(batch.requests.emplace_back(), AuditFieldReader{reader});
    } else if (tag == kAuditContextTag) {
      batch.context_writes.push_back({reader.fixed<std::uint64_t>()});
    } else if (tag == kAuditChangeTag) {
      audit_change_fields(batch.changes.emplace_back(), AuditFieldReader{reader});
    } else {
      reader.fail();
    }
  }
  if (!reader.ok()) {
    return fail(ErrorCode::kGeneric, "the audit records are malformed");
  }
  return batch;
}

}  // namespace kvorum
