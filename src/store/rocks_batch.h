// Turns a store's operations into one write batch of RocksDB. Part of rocks.cc, apart for its
// length.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "store/extent.h"
#include "store/log_index.h"
#include "store/rocks_keys.h"
#include "store/rocks_split_values.h"
#include "store/rocks_stager.h"
#include "store/store.h"
#include "store/wal_scan.h"

namespace kvorum::store {

namespace keys = rocks_keys;

// Column families, in the order of their handles. `log` is empty, but every store has it.
enum Family { kDefault, kLog, kMeta, kData, kFamilies };

// A larger batch's memory is given back, not kept for the next: few are.
inline constexpr std::size_t kKeptBytes = std::size_t{1} << 20;
// A longer batch is built in a buffer of its own.
inline constexpr std::size_t kLongBatchBytes = std::size_t{64} << 10;

// Turns operations into one write batch, and says what the logs will be. What it does to logs goes
// into the write-ahead log only.
class BatchBuilder {
 public:
  using Extents = std::map<PartitionId, LogExtent>;

  explicit BatchBuilder(SplitValues& split_values) : split_values_(split_values) {}

  void begin(const Extents& extents, const std::vector<rocksdb::ColumnFamilyHandle*>& families,
             const WalMark& mark) {
    extents_ = &extents;
    families_ = &families;
    if (!pieces_.empty()) {
      pieces_.clear();
    }
    free_long_batch();  // which a full disk has refused
    batch_.Clear();
    extents_after_.clear();
    log_changes_.clear();
    removes_rows_ = enables_splitting_ = false;
    drops_.clear();
    dropped_partitions_.clear();
    changed_data_.clear();
    batch_.PutLogData(encode(mark));
  }

  // What the operations do to logs is built first, and then what they do to rows: a start, which
  // looks for the former, need not read the latter.
  // Of the generations `in_tables`, it takes only the further pieces of long values.
  void apply(const std::vector<const Batch*>& batches, const std::set<Stager::Target>& in_tables) {
    in_tables_ = &in_tables;
    const auto each = [&batches](const auto& build) {
      for (const auto* batch : batches) {
        for (const auto& operation : batch->operations) {
          std::visit(build, operation);
        }
      }
    };
    std::size_t bytes = 0;
    each([&](const auto& op) { bytes += size_of(op); });
    if (bytes > kLongBatchBytes) {  // growing would copy it several times
      long_batch_.reserve(bytes + std::min(bytes, kKeptBytes));
      long_batch_.append(batch_.Data());
    }
    each([this](const auto& op) { to_logs(op); });
    if (bytes > kLongBatchBytes) {
      batch_ = rocksdb::WriteBatch(std::exchange(long_batch_, {}));
    }
    each([this](const auto& op) { to_rows(op); });
    for (const auto& [key, piece] : pieces_.changes()) {
      piece.empty() ? batch_.Delete(family(kData), key) : batch_.Put(family(kData), key, piece);
    }
  }

  // The batch has taken effect, and batch() is no longer valid.
  void on_written() {
    if (!pieces_.empty()) {
      pieces_.commit();
    }
    if (enables_splitting_) {
      split_values_.enable();
    }
    free_long_batch();
  }

  void on_ingested(PartitionId partition, std::uint64_t number) { ingestions_[partition] = number; }

  // An entry that is on the disk already, encoded.
  void put_entry(PartitionId partition, ByteView entry) {
    bytes_.clear();
    encode_put_head(partition, bytes_);
    put_log_change(entry);
  }
  void truncate_entries(PartitionId partition, Index from) {
    bytes_.clear();
    encode_truncate(partition, from, bytes_);
    put_log_change();
  }

  // Each record has sequence numbers of its own, or marks could not tell what was synced; RocksDB
  // counts none for what reaches the write-ahead log only.
  void finish() {
    for (const auto& [partition, after] : extents_after_) {
      const auto before = extent_before(partition);
      const auto key = keys::partition_key(keys::kBasePrefix, partition);
      if (after.base != before.base || after.base_term != before.base_term) {
        after.base ? batch_.Put(family(kMeta), key, keys::encode_base(after))
                   : batch_.Delete(family(kMeta), key);
      }
    }
    if (batch_.Count() == 0 && !log_changes_.empty()) {
      batch_.Put(family(kMeta), Bytes(keys::kFirstKey), {});
    }
  }
  bool empty() const { return batch_.Count() == 0 && log_changes_.empty(); }

  rocksdb::WriteBatch& batch() { return batch_; }
  bool removes_rows() const { return removes_rows_; }
  const std::vector<DropGeneration>& drops() const { return drops_; }
  const std::vector<PartitionId>& dropped_partitions() const { return dropped_partitions_; }
  // The partitions whose rows or record it changes.
  const std::set<PartitionId>& changed_data() const { return changed_data_; }
  const std::vector<std::pair<PartitionId, LogExtent>>& extents_after() const {
    return extents_after_;
  }
  const std::vector<LogChange>& log_changes() const { return log_changes_; }

 private:
  rocksdb::ColumnFamilyHandle* family(Family which) const { return (*families_)[which]; }

  bool is_in_table(const ChangeRows& op) const {
    return in_tables_->contains({op.partition, op.generation});
  }

  // Estimates of what an operation adds to the batch.
  static std::size_t size_of(const AppendLog& op) {
    std::size_t bytes = 0;
    for (const auto& entry : op.entries) {
      bytes += entry.byte_size();
    }
    return bytes;
  }
  std::size_t size_of(const ChangeRows& op) const {
    return is_in_table(op) ? 0
                           : op.changes.bytes() + op.changes.count() * (keys::kRowPrefixBytes + 2);
  }
  template <class Other>
  static std::size_t size_of(const Other&) {
    return 0;
  }

  void to_logs(const AppendLog& op) {
    extend(extent(op.partition), op.entries);
    for (const auto& entry : op.entries) {
      bytes_.clear();
      encode_put_head(op.partition, bytes_);
      encode_head(entry, bytes_);
      put_log_change(*entry.payload);
    }
  }
  void to_logs(const TruncateLog& op) {
    auto& log = extent(op.partition);
    const auto before = log.last;
    truncate(log, op.from);
    if (log.last < before) {
      truncate_entries(op.partition, op.from);
    }
  }
  // The entries go with their base: no row of RocksDB has them.
  void to_logs(const CompactLog& op) { compact(extent(op.partition), op.first, op.before_first); }
  void to_logs(const ResetLog& op) {
    extent(op.partition) = LogExtent{op.base, op.base_term, op.base};
    truncate_entries(op.partition, Index());
  }
  void to_logs(const DropPartition& op) {
    extent(op.partition) = LogExtent{};
    truncate_entries(op.partition, Index());
  }
  template <class Other>
  void to_logs(const Other&) {}
  void to_pieces(const ChangeRows& op) {
    if (op.staging == Staging::kFirst) {
      changed_data_.insert(op.partition);
      drop_pieces({op.partition, op.generation});
    }
    const auto before = pieces_.changes().size();
    pieces_.select(op.partition, op.generation);
    op.changes.each([this](ByteView name, ByteView value) { pieces_.put(name, value); },
                    [this](ByteView name) { pieces_.erase(name); });
    if (pieces_.changes().size() != before) {
      changed_data_.insert(op.partition);
    }
  }
  void to_rows(const ChangeRows& op) {
    if (is_in_table(op)) {
      return to_pieces(op);
    }
    if (op.staging == Staging::kFirst) {
      to_rows(DropGeneration{op.partition, op.generation});
    }
    changed_data_.insert(op.partition);
    const auto prefix = keys::row_prefix(op.partition, op.generation);
    auto* data = family(kData);
    std::array<rocksdb::Slice, 2> row{prefix, {}};
    const rocksdb::SliceParts key(row.data(), row.size());
    pieces_.select(op.partition, op.generation);
    op.changes.each(
        [&](ByteView name, ByteView value) {
          row[1] = name;
          const rocksdb::Slice bytes(pieces_.put(name, value));
          batch_.Put(data, key, {&bytes, 1});
        },
        [&](ByteView name) {
          removes_rows_ = true;
          row[1] = name;
          pieces_.erase(name);
          batch_.Delete(data, key);
        });
  }
  void to_rows(const DropGeneration& op) {
    changed_data_.insert(op.partition);
    removes_rows_ = true;
    drops_.push_back(op);
    batch_.DeleteRange(family(kData), keys::row_prefix(op.partition, op.generation),
                       keys::after(keys::row_prefix(op.partition, op.last())));
    drop_pieces(op);
  }
  void drop_pieces(const DropGeneration& op) {
    if (pieces_.is_enabled()) {
      const auto begin = keys::piece_prefix(op.partition, op.generation);
      const auto end = keys::after(keys::piece_prefix(op.partition, op.last()));
      batch_.DeleteRange(family(kData), begin, end);
      pieces_.drop(begin, end);
    }
  }
  void to_rows(const PutPartition& op) {
    changed_data_.insert(op.partition);
    // Not a deletion: a table that overlaps nothing would be ingested into the last level, which
    // compactions rarely reach.
    batch_.Put(family(kData), keys::ingested_record_key(op.partition), {});
    if (const auto last = ingestions_.find(op.partition); last != ingestions_.end()) {
      batch_.Put(family(kData), keys::needed_ingestion_key(op.partition),
                 keys::encode_ingestion(last->second));
    }
    batch_.Put(family(kData), keys::partition_key(keys::kPartitionPrefix, op.partition), op.value);
  }
  void to_rows(const PutHardState& op) {
    batch_.Put(family(kMeta), keys::partition_key(keys::kHardStatePrefix, op.partition),
               keys::encode(op.state));
  }
  void to_rows(const PutRecord& op) {
    batch_.Put(family(kMeta), keys::record_key(op.name), op.value);
  }
  void to_rows(const RaiseFormat&) {
    enables_splitting_ = true;
    batch_.Put(family(kMeta), keys::kFormatKey, std::to_string(keys::kDigestFormat));
  }
  void to_rows(const DropPartition& op) {
    ingestions_.erase(op.partition);
    changed_data_.insert(op.partition);
    removes_rows_ = true;
    dropped_partitions_.push_back(op.partition);
    batch_.Delete(family(kMeta), keys::partition_key(keys::kHardStatePrefix, op.partition));
    batch_.Delete(family(kData), keys::partition_key(keys::kPartitionPrefix, op.partition));
    const auto rows = keys::partition_key(keys::kRowPrefix, op.partition);
    batch_.DeleteRange(family(kData), rows, keys::after(rows));
    pieces_.drop(rows, keys::after(rows));
  }
  template <class Other>
  void to_rows(const Other&) {}

  LogExtent extent_before(PartitionId partition) const {
    const auto found = extents_->find(partition);
    return found == extents_->end() ? LogExtent{} : found->second;
  }
  LogExtent& extent(PartitionId partition) {
    for (auto& [id, after] : extents_after_) {
      if (id == partition) {
        return after;
      }
    }
    return extents_after_.emplace_back(partition, extent_before(partition)).second;
  }

  void free_long_batch() {
    if (batch_.Data().capacity() > kKeptBytes) {
      batch_ = rocksdb::WriteBatch();
      Bytes().swap(bytes_);
    }
  }

  // The change consists of bytes_ and `rest`. PutLogData() needs it in one buffer, which would be
  // another copy of a long entry.
  void put_log_change(ByteView rest = {}) {
    const auto size = bytes_.size() + rest.size();
    if (long_batch_.empty()) {
      batch_.PutLogData(bytes_.append(rest));
    } else {
      constexpr char kLogDataTag = 3;  // kTypeLogData in RocksDB's dbformat.h
      long_batch_ += kLogDataTag;
      put_varint(long_batch_, size);
      long_batch_.append(bytes_).append(rest);
    }
    const ByteView all = long_batch_.empty() ? batch_.Data() : long_batch_;
    const auto change = decode_log_change(all.substr(all.size() - size), all.size() - size);
    CHECK(change, "log changes are written here alone");
    log_changes_.push_back(*change);
  }

  SplitValues& split_values_;
  SplitValues::Edit pieces_{split_values_};
  bool enables_splitting_ = false;
  Bytes long_batch_;  // replaces batch_ while the log changes of a long one are built
  const Extents* extents_ = nullptr;
  const std::set<Stager::Target>* in_tables_ = nullptr;  // during apply()
  const std::vector<rocksdb::ColumnFamilyHandle*>* families_ = nullptr;
  rocksdb::WriteBatch batch_;
  std::vector<std::pair<PartitionId, LogExtent>> extents_after_;
  std::vector<LogChange> log_changes_;
  bool removes_rows_ = false;
  std::vector<DropGeneration> drops_;
  std::vector<PartitionId> dropped_partitions_;
  std::set<PartitionId> changed_data_;
  std::map<PartitionId, std::uint64_t> ingestions_;  // the last number of each partition
  Bytes bytes_;
};

}  // namespace kvorum::store
