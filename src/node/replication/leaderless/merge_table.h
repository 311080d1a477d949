// A mergeable record, or a part of it, as the only key of a kv::Table, so that the handlers of
// kv/commands can run on it.
#pragma once

#include <cstddef>
#include <span>

#include "dynamo/merge/record.h"
#include "kv/storage/table.h"

namespace kvorum::node {

class MergeTable final : public dynamo::RecordView {
 public:
  // A kv::Table keeps deleted keys until a checkpoint, so every record gets this name.
  static constexpr ByteView kKey = "k";

  explicit MergeTable(std::size_t chunk_bytes) : table_(chunk_bytes) {}

  kv::Table& table() { return table_; }
  const kv::Row* row() const { return table_.find(kKey); }
  std::optional<WallMs> deadline() const {
    return row() != nullptr ? table_.deadline(*row()) : std::nullopt;
  }
  std::size_t memory_bytes() const override { return sizeof(*this) + table_.memory_bytes(); }

  // These replace the key. The record must have elements.
  void load_all(const dynamo::MergeRecord& record, WallMs now);
  // Its type and deadline, and the elements with these distinct names. There may be none.
  void load_named(const dynamo::MergeRecord& record, std::span<const ByteView> names);
  void clear();

  // As the record's view: applies the changes to its elements, but not to its deadline.
  // The record must not expire in parts.
  void refresh(const dynamo::MergeRecord& record);
  // The same for a sorted set, but it adds only about `count` elements of a new view in each call.
  // Returns whether the view is complete.
  bool refresh_some(const dynamo::MergeRecord& record, std::size_t count);
  // Frees a value that is not worth keeping for reuse.
  void trim();

 private:
  void put(const kv::Packed& elements, const dynamo::MergeRecord& record);
  void update(kv::Large& large, const dynamo::MergeRecord& record) const;

  kv::Table table_;
  std::optional<Bytes> unlisted_;  // the view may lack the elements from this name on
};

}  // namespace kvorum::node
