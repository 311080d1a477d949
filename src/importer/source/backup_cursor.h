// A cursor on the records of one ordered partition in a mapped backup.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "store/store.h"

namespace kvorum::app::importer {

class BackupCursor final : public store::RowCursor {
 public:
  // Borrows the records of the partition's next frame. After the last frame, call seek().
  Result<void> add(ByteView records);

  const std::optional<Bytes>& partition_record() const override { return no_record_; }
  bool valid() const override { return block_ < blocks_.size(); }
  ByteView key() const override { return key_; }
  ByteView value() const override { return value_; }
  void next() override;
  void seek(ByteView key) override;
  Result<void> status() const override { return {}; }

 private:
  void enter_block(std::size_t block);
  void read_record(ByteView records);

  std::vector<ByteView> blocks_;  // each has at least one record; seek() scans only one of them
  ByteView last_added_;
  std::size_t block_ = 0;
  ByteView key_;
  ByteView value_;
  ByteView rest_;  // of the block
  std::optional<Bytes> no_record_;
};

}  // namespace kvorum::app::importer
