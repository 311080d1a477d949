// Commands on mergeable records, and how those are stored.
#include "dynamo/merge/records.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "dynamo/convergence/history.h"
#include "dynamo/partition.h"

namespace kvorum::dynamo {
namespace {

// A session that has found the key or a part of it expired must not find it again on a node with a
// slower clock.
void describe(const MergeRecord& record, WallMs now, Result& result) {
  record.to_row(result.row, false);
  for (Sibling& summary : result.row.siblings) {
    summary.is_summary = false;
    summary.tag = 0;
    if (!record.has_expired_part(now)) {
      continue;
    }
    for (const WallMs deadline : record.deadlines()) {
      summary.stamp =
          std::max(summary.stamp, deadline <= now ? HybridTime::at(deadline) : HybridTime());
    }
  }
}

}  // namespace

Records::Open Records::open(Partition& partition, ByteView key) {
  Table& table = partition.table;
  LargeRecord* large = table.large(key);
  if (large == nullptr && table.record(key, ours_).bytes() > self_.options.large_record_bytes) {
    large = &table.make_large(key, std::exchange(ours_, {}));
  }
  return {large != nullptr ? large->record : ours_, large, large != nullptr ? table.print(key) : 0};
}

void Records::store(Partition& partition, ByteView key, const Open& opened, const Delta* delta,
                    ByteView encoded) {
  const MergeRecord& record = opened.record;
  // A retired replica's last entry may just have been removed.
  const bool needs_scan = record.type() == ValueType::kNone || record.deadline() ||
                          record.has_leftovers() ||
                          partition.stable.names_former_writer(record.context());
  if (record.bytes() <= self_.options.large_record_bytes) {
    record.to_row(row_);
    partition.table.replace(key, row_);
    return partition.on_stored(needs_scan);
  }
  LargeRecord& large = opened.large != nullptr
                           ? *opened.large
                           : partition.table.make_large(key, std::exchange(ours_, {}));
  if (opened.large != nullptr && delta != nullptr) {
    large.add(opened.print, *delta, encoded);
  } else {
    large.restart();
  }
  self_.disk.note_value(opened.large != nullptr && delta != nullptr ? encoded.size()
                                                                    : large.record.bytes());
  partition.table.update_large(key, large, true);
  partition.on_stored(true);  // the scan frees its recent deltas
  views_.on_changed(partition.config.id, key, large.record);
}

void Records::update_view(Partition& partition, ByteView key) {
  if (!partition.mine || partition.table.is_cold(key)) {
    return;
  }
  LargeRecord* const large = open(partition, key).large;
  if (large == nullptr || !Views::is_kept(large->record)) {
    return;
  }
  if (!self_.options.interpreter->update_view(large->record, Views::kSliceElements)) {
    views_.add(partition.config.id, key);
  }
  partition.table.count_large(*large);
}

void Records::read(Partition& partition, const ReadRequest& request, Result& result) {
  const Open opened = open(partition, request.key);
  MergeRecord& record = opened.record;
  const WallMs now = std::max(self_.now.wall, request.after.wall());
  record.read_at(now);
  result.reply.clear();
  auto done = self_.options.interpreter->read(
      {request.key, request.command, record, opened.large != nullptr, now, partition.config.id},
      result.reply);
  result.ended = done ? Ended::kDone : Ended::kRefused;
  if (!done) {
    result.code = done.error().code;
    result.why = std::move(done.error().detail);
  }
  result.existed = record.exists(now);
  describe(record, now, result);
  if (record.type() == ValueType::kString) {
    result.row.siblings.front().tag = record.find({}, now).value_or(ElementValue()).tag;
  }
  if (opened.large != nullptr) {
    partition.table.count_large(*opened.large);
  }
}

Writer Records::begin_write(Partition& partition, const MergeRecord& record, HybridTime after) {
  Sibling fresh;
  self_.clock.stamp(fresh, {}, std::max(after, record.stamp()));
  partition.on_write(fresh.dot);
  delta_.clear();
  return {fresh.dot, fresh.stamp};
}

void Records::end_write(Partition& partition, ByteView key, const Open& opened,
                        const Writer& writer, Result& result, Bytes& patch) {
  result.dot = writer.dot;
  describe(opened.record, self_.now.wall, result);
  result.row.siblings.front().dot = writer.dot;
  if (delta_.empty()) {
    return store(partition, key, opened, nullptr, {});
  }
  Delta delta;
  CHECK(decode_head(delta_, delta));
  begin_patch({}, patch);
  add_step({0, delta_}, patch);
  store(partition, key, opened, &delta, delta_);
}

std::optional<Error> Records::write(Partition& partition, const WriteRequest& request,
                                    Result& result, Bytes& patch) {
  if (request.value.empty()) {  // it passes for garbage collection, so its row may still be cold
    return Error{ErrorCode::kGeneric, "empty command"};
  }
  const Open opened = open(partition, request.key);
  MergeRecord& record = opened.record;
  const WallMs now = std::max(self_.now.wall, request.after.wall());
  record.read_at(now);
  edits_.clear();
  edits_.emplace_back();
  result.reply.clear();
  auto done = self_.options.interpreter->write(
      {request.key, request.value, record, opened.large != nullptr, now, partition.config.id},
      edits_, result.reply);
  if (!done) {
    if (opened.large != nullptr) {
      partition.table.count_large(*opened.large);
    }
    return std::move(done.error());
  }
  result.existed = record.exists(now);
  Writer writer = begin_write(partition, record, request.after);
  Context causes;
  if (partition.config.causal && request.since && !KVORUM_MUTANT(kForgetCauses)) {
    causes = *request.since;
    remove_history(causes);
    writer.causes = &causes;
    partition.actors.note(causes);
  }
  record.write(edits_, writer, now, opened.large != nullptr ? &delta_ : nullptr);
  end_write(partition, request.key, opened, writer, result, patch);
  return std::nullopt;
}

bool Records::try_write(Partition& partition, const WriteRequest& request, Result& result,
                        Bytes& patch) {
  return self_.clock.can_stamp() && !write(partition, request, result, patch);
}

// Garbage collection has no command, and needs no values.
bool Records::lacks_values(Partition& partition, const WriteRequest& request) {
  return !request.value.empty() && partition.fetches.add_if_cold(request.key);
}

// Larger records are stored as patches.
std::size_t Records::change_bytes(std::size_t bytes) const {
  return std::min(bytes, self_.options.large_record_bytes);
}

bool Records::replay(Partition& partition, ByteView key, ByteView bytes) {
  Patch patch;
  Delta delta;
  if (!decode(bytes, patch) || partition.table.is_cold(key)) {
    return false;
  }
  for (const Patch::Step& step : patch.steps) {
    if (!decode(step.delta, delta)) {
      return false;
    }
    if (partition.table.print(key) != step.print) {
      continue;  // a checkpoint has the record from after this delta
    }
    partition.actors.note(delta.gained());
    const Open opened = open(partition, key);
    opened.record.apply(delta, delta.base, losers_);
    losers_.clear();
    if (opened.large != nullptr) {
      opened.large->drop_history();
      partition.table.update_large(key, *opened.large, false);
    } else {
      opened.record.to_row(row_);
      partition.table.load(key, row_, false, false);
    }
  }
  return true;
}

void Records::end_turn() {
  trim(row_);
  unfinished_.clear();
  for (Bytes* scratch : {&delta_, &update_}) {
    if (scratch->capacity() > kScratchBytes) {
      Bytes().swap(*scratch);
    }
  }
  for (MergeRecord* scratch : {&ours_, &theirs_}) {
    if (scratch->bytes() > kScratchBytes) {
      scratch->clear();
    }
  }
  edits_.clear();
  if (edits_.capacity() * sizeof(Edit) > kScratchBytes) {
    edits_.shrink_to_fit();
  }
}

}  // namespace kvorum::dynamo
