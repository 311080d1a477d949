#include "sim/engine/short_scans.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/check.h"
#include "kv/machine/machine.h"
#include "node/control/split/child_copier.h"
#include "node/control/split/child_scan.h"
#include "node/replication/leaderless/journal.h"
#include "node/replication/leaderless/stored_records.h"
#include "sim/engine/chance.h"

namespace kvorum::sim {
namespace {

// Omits one record, and with `omits_rest` all that follow.
class ShortCursor final : public store::RowCursor {
 public:
  ShortCursor(std::unique_ptr<RowCursor> whole, Bytes omitted, bool omits_rest, bool& has_ended)
      : whole_(std::move(whole)),
        omitted_(std::move(omitted)),
        omits_rest_(omits_rest),
        has_ended_(has_ended) {
    skip();
  }

  const std::optional<Bytes>& partition_record() const override {
    return whole_->partition_record();
  }
  bool valid() const override {
    has_ended_ = has_ended_ || !whole_->valid();
    return whole_->valid();
  }
  ByteView key() const override { return whole_->key(); }
  ByteView value() const override { return whole_->value(); }
  void next() override {
    whole_->next();
    skip();
  }
  void seek(ByteView key) override {
    whole_->seek(key);
    skip();
  }
  Result<void> status() const override { return whole_->status(); }

 private:
  void skip() {
    while (whole_->valid() && (omits_rest_ ? key() >= omitted_ : key() == omitted_)) {
      whole_->next();
    }
  }

  std::unique_ptr<RowCursor> whole_;
  Bytes omitted_;
  bool omits_rest_;
  bool& has_ended_;
};

// Chunks are rare, so they are chosen half of the time if there are any.
std::vector<Bytes> keys_or_chunks(store::RowCursor& rows, Prng& random) {
  std::vector<Bytes> keys;
  std::vector<Bytes> chunks;
  for (; rows.valid(); rows.next()) {
    if (kv::Machine::is_client_key(rows.key())) {
      keys.emplace_back(rows.key());
    } else if (rows.key().starts_with('e')) {
      chunks.emplace_back(rows.key());
    }
  }
  return !chunks.empty() && random.chance(1, 2) ? chunks : keys;
}

// Of a leaderless partition.
std::vector<Bytes> keys_absent_from_log(const store::Store& store, PartitionId partition,
                                        Generation generation) {
  std::set<Bytes> keys;
  const auto visit = [&keys](ByteView key, ByteView, bool on_disk) {
    on_disk ? void(keys.emplace(key)) : void(keys.erase(Bytes(key)));
    return true;
  };
  const auto visited = node::visit_rows(store, partition, generation, visit);
  CHECK(visited.has_value(), "memory does not fail");
  return {keys.begin(), keys.end()};
}

bool has_digest(ByteView partition_record) {
  const auto record = kv::Machine::decode(partition_record);
  return record && record->digest;
}

// The node keeps running, and cancels the split later. Watch checks the children of any switch.
bool is_split_step(const node::DiskDone& done) {
  const auto* const step = std::get_if<node::ReaderDone>(&done);
  return step != nullptr &&
         (dynamic_cast<const node::ChildCopier*>(step->reader.get()) != nullptr ||
          dynamic_cast<const node::ChildScan*>(step->reader.get()) != nullptr);
}

}  // namespace

ShortScans::ShortScans(const Options& options, const EventQueue& events, NodeId node)
    : options_(options),
      events_(events),
      random_(chance_of(options.seed, "short scans", node.value())) {}

bool ShortScans::strikes() {
  return options_.short_scan_percent > 0 && !is_paused_ &&
         events_.now() < Instant(options_.faults_end_ms * 1ms) &&
         random_.chance(static_cast<std::uint64_t>(options_.short_scan_percent), 100);
}

std::unique_ptr<store::RowCursor> ShortScans::rows(const store::Store& store, PartitionId partition,
                                                   Generation generation) {
  auto cursor = store.rows(partition, generation);
  // A start only looks whether an interrupted rewrite has left any records.
  const auto record = kv::Machine::decode(cursor->partition_record().value_or(Bytes()));
  if ((record && record->generation != generation) || !strikes()) {
    return cursor;
  }
  return shorten(std::move(cursor), keys_or_chunks(*store.rows(partition, generation), random_));
}

std::unique_ptr<store::RowCursor> ShortScans::all_rows(const store::Store& store,
                                                       PartitionId partition,
                                                       Generation generation) {
  auto cursor = store.rows(partition, generation);
  if (!strikes()) {
    return cursor;
  }
  if (has_digest(cursor->partition_record().value_or(Bytes()))) {
    return shorten(std::move(cursor), keys_or_chunks(*store.rows(partition, generation), random_));
  }
  if (node::read_table_digest(store, partition).value_or(std::nullopt)) {
    return shorten(std::move(cursor), keys_absent_from_log(store, partition, generation));
  }
  return cursor;
}

std::unique_ptr<store::RowCursor> ShortScans::shorten(std::unique_ptr<store::RowCursor> cursor,
                                                      const std::vector<Bytes>& needed_keys) {
  if (needed_keys.empty()) {
    return cursor;
  }
  has_struck_ = true;
  const auto& omitted = needed_keys[random_.below(needed_keys.size())];
  return std::make_unique<ShortCursor>(std::move(cursor), omitted, random_.chance(1, 2),
                                       has_ended_scan_);
}

void ShortScans::begin_start(bool is_second_attempt) {
  is_paused_ = is_second_attempt;
  has_struck_ = false;
}

bool ShortScans::end_start(bool has_opened) {
  is_paused_ = has_ended_scan_ = false;
  was_trusted_ = was_trusted_ || (has_struck_ && has_opened);
  counts_.refused_starts += has_struck_ && !has_opened ? 1 : 0;
  return has_struck_ && !has_opened;
}

void ShortScans::on_done(std::vector<node::DiskDone>& done) {
  if (std::exchange(has_ended_scan_, false)) {
    const bool has_failed = std::ranges::any_of(
        done, [](const auto& one) { return std::holds_alternative<node::DiskFailed>(one); });
    const bool is_split = std::ranges::any_of(done, is_split_step);
    was_trusted_ = was_trusted_ || (!has_failed && !is_split);
    counts_.split_steps += is_split ? 1 : 0;
    counts_.failed_reads += has_failed ? 1 : 0;
  }
  for (auto& one : done) {
    if (auto* snapshot = std::get_if<node::SnapshotDone>(&one); snapshot != nullptr && strikes()) {
      shorten_chunk(snapshot->chunk.data);
    }
  }
}

void ShortScans::shorten_chunk(Bytes& chunk) {
  Reader reader(chunk);
  if (!has_digest(reader.bytes())) {
    return;
  }
  while (!reader.rest().empty()) {
    const auto before = reader.rest().size();
    const auto key = reader.bytes();
    reader.bytes();
    if (kv::Machine::is_client_key(key)) {
      chunk.erase(chunk.size() - before, before - reader.rest().size());
      ++counts_.shortened_chunks;
      return;
    }
  }
}

}  // namespace kvorum::sim
