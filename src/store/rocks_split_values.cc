#include "store/rocks_split_values.h"

#include <algorithm>

#include "base/big_endian.h"
#include "store/rocks_keys.h"

namespace kvorum::store {
namespace {

// The row itself is piece 0, so that number is free for the record of the value's size.
Bytes piece_key(Bytes prefix, std::size_t number, ByteView key) {
  put_big_endian(prefix, static_cast<std::uint32_t>(number));
  return prefix.append(key);
}

std::size_t decode_value_size(ByteView record) {
  return record.size() == sizeof(std::uint32_t) ? big_endian<std::uint32_t>(record) : 0;
}

Bytes piece_prefix_of(ByteView row_key) {
  const auto generation = row_key.substr(rocks_keys::kRowPrefixBytes - sizeof(std::uint64_t));
  return rocks_keys::piece_prefix(rocks_keys::partition_of(row_key),
                                  Generation(big_endian<std::uint64_t>(generation)));
}

bool has_key_with_prefix(const std::map<Bytes, Bytes>& map, const Bytes& prefix) {
  const auto first = map.lower_bound(prefix);
  return first != map.end() && first->first.starts_with(prefix);
}

template <class Map>
void erase_keys(Map& map, const Bytes& begin, const Bytes& end) {
  map.erase(map.lower_bound(begin), map.lower_bound(end));
}

}  // namespace

void SplitValues::Edit::select(PartitionId partition, Generation generation) {
  if (!is_enabled()) {
    return;
  }
  prefix_ = rocks_keys::piece_prefix(partition, generation);
  const std::lock_guard lock(values_.mutex_);
  const bool has_pieces =
      has_key_with_prefix(sizes_, prefix_) || has_key_with_prefix(values_.sizes_, prefix_);
  checked_from_ = has_pieces ? 0 : kPieceBytes;
}

ByteView SplitValues::Edit::split(ByteView key, ByteView value) {
  const auto size_key = piece_key(prefix_, 0, key);
  std::size_t before = 0;
  if (const auto edited = sizes_.find(size_key); edited != sizes_.end()) {
    before = decode_value_size(edited->second);
  } else {
    const std::lock_guard lock(values_.mutex_);
    const auto stored = values_.sizes_.find(size_key);
    before = stored == values_.sizes_.end() ? 0 : decode_value_size(stored->second);
  }
  const auto end = std::max(before, value.size());
  if (end < kPieceBytes) {
    return value;
  }
  checked_from_ = 0;
  auto& size = sizes_[size_key];
  size.clear();
  if (value.size() > kPieceBytes) {
    put_big_endian(size, static_cast<std::uint32_t>(value.size()));
  }
  changes_[size_key] = size;
  for (auto at = kPieceBytes; at < end; at += kPieceBytes) {
    changes_[piece_key(prefix_, at / kPieceBytes, key)] =
        value.substr(std::min(at, value.size()), kPieceBytes);
  }
  return value.substr(0, kPieceBytes);
}

void SplitValues::Edit::drop(const Bytes& begin, const Bytes& end) {
  erase_keys(changes_, begin, end);
  erase_keys(sizes_, begin, end);
  dropped_.emplace_back(begin, end);
}

void SplitValues::Edit::commit() {
  const std::lock_guard lock(values_.mutex_);
  for (const auto& [begin, end] : dropped_) {
    erase_keys(values_.sizes_, begin, end);
  }
  for (const auto& [key, size] : sizes_) {
    if (size.empty()) {
      values_.sizes_.erase(key);
    } else {
      values_.sizes_[key] = size;
    }
  }
  clear();
}

void SplitValues::Edit::clear() {
  changes_.clear();
  sizes_.clear();
  dropped_.clear();
}

// The size records of a generation are adjacent, so this takes a few seeks per partition.
rocksdb::Status SplitValues::load(rocksdb::Iterator& data) {
  const std::lock_guard lock(mutex_);
  for (data.Seek(Bytes(1, rocks_keys::kRowPrefix)); data.Valid();) {
    const auto key = data.key().ToString();
    const auto first = rocks_keys::piece_prefix(rocks_keys::partition_of(key), Generation());
    if (key < first) {
      data.Seek(first);
    } else if (const auto prefix = piece_prefix_of(key); key < piece_key(prefix, 1, {})) {
      sizes_[key] = data.value().ToString();
      data.Next();
    } else {
      data.Seek(rocks_keys::after(prefix));
    }
  }
  return data.status();
}

rocksdb::Status SplitValues::complete(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* data,
                                      const rocksdb::Snapshot* snapshot, ByteView row_key,
                                      Bytes& value) {
  rocksdb::ReadOptions read;
  read.snapshot = snapshot;
  read.fill_cache = false;
  const auto prefix = piece_prefix_of(row_key);
  const auto key = row_key.substr(rocks_keys::kRowPrefixBytes);
  rocksdb::PinnableSlice piece;
  auto status = db.Get(read, data, piece_key(prefix, 0, key), &piece);
  if (!status.ok()) {
    return status.IsNotFound() ? rocksdb::Status::OK() : status;
  }
  const auto size = decode_value_size({piece.data(), piece.size()});
  value.reserve(size);
  for (auto at = kPieceBytes; at < size; at += kPieceBytes) {
    piece.Reset();
    status = db.Get(read, data, piece_key(prefix, at / kPieceBytes, key), &piece);
    if (status.ok()) {
      value.append(piece.data(), piece.size());
    } else if (!status.IsNotFound()) {
      return status;
    }
  }
  return value.size() == size ? rocksdb::Status::OK()
                              : rocksdb::Status::Corruption("a piece of a long value is missing");
}

}  // namespace kvorum::store
