#include "importer/source/backup_cursor.h"

#include <algorithm>
#include <utility>

#include "base/codec.h"
#include "node/features/backup/format.h"

namespace kvorum::app::importer {

Result<void> BackupCursor::add(ByteView records) {
  constexpr std::size_t kBlockBytes = std::size_t{16} << 10;
  auto rest = records;
  const bool is_sorted = node::each_record(records, [&](ByteView key, ByteView value) {
    const auto size = static_cast<std::size_t>(value.data() - rest.data()) + value.size();
    if (size >= kBlockBytes || size == rest.size()) {
      blocks_.push_back(rest.substr(0, size));
      rest.remove_prefix(size);
    }
    return std::exchange(last_added_, key) < key;
  });
  return is_sorted ? Result<void>()
                   : fail(ErrorCode::kCorrupt, "the records of the backup are out of order");
}

void BackupCursor::next() { rest_.empty() ? enter_block(block_ + 1) : read_record(rest_); }

void BackupCursor::seek(ByteView key) {
  const auto later = std::partition_point(blocks_.begin(), blocks_.end(), [key](ByteView block) {
    return Reader(block).bytes() <= key;
  });
  enter_block(later == blocks_.begin() ? 0 : static_cast<std::size_t>(later - blocks_.begin()) - 1);
  while (valid() && key_ < key) {
    next();
  }
}

void BackupCursor::enter_block(std::size_t block) {
  block_ = block;
  if (valid()) {
    read_record(blocks_[block]);
  }
}

void BackupCursor::read_record(ByteView records) {
  Reader reader(records);
  key_ = reader.bytes();
  value_ = reader.bytes();
  rest_ = reader.rest();
}

}  // namespace kvorum::app::importer
