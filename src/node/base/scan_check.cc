#include "node/base/scan_check.h"

#include <fmt/format.h>

#include "base/checksum.h"

namespace kvorum::node {

Result<void> ScanCheck::verify_records() const {
  return verdict(is_well_formed_ && records_.is_complete() &&
                 records_.parts(expected_.log_time).combined() == expected_.state);
}

Result<void> ScanCheck::verify_export() const {
  return verdict(exported_digest_ == expected_.keys);
}

Result<void> ScanCheck::verdict(bool matches) const {
  return matches ? Result<void>() : std::unexpected(digest_mismatch(partition_));
}

void RepeatedScan::add_record(ByteView key, ByteView value) { sum_ += joined_checksum(key, value); }

Result<void> RepeatedScan::verify(const store::Store& store, PartitionId partition,
                                  Generation generation) const {
  RepeatedScan second;
  const auto rows = store.rows(partition, generation);
  for (; rows->valid(); rows->next()) {
    second.add_record(rows->key(), rows->value());
  }
  return rows->status().and_then([&] {
    return second.sum_ == sum_ ? Result<void>() : std::unexpected(digest_mismatch(partition));
  });
}

Error digest_mismatch(PartitionId partition) {
  return {ErrorCode::kCorrupt,
          fmt::format("the records read from disk do not match the digest of partition {}: some "
                      "are missing or damaged",
                      partition.value())};
}

}  // namespace kvorum::node
