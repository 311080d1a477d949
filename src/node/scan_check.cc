#include "node/scan_check.h"

#include <fmt/format.h>

namespace kvorum::node {

Result<void> ScanCheck::verify_records() const {
  return verdict(is_well_formed_ && records_.is_complete() &&
                 records_.parts(expected_.log_time).combined() == expected_.state);
}

Result<void> ScanCheck::verify_export() const {
  return verdict(exported_digest_ == expected_.keys);
}

Result<void> ScanCheck::verdict(bool matches) const {
  return matches ? Result<void>() : tl::unexpected(digest_mismatch(partition_));
}

Error digest_mismatch(PartitionId partition) {
  return {ErrorCode::kCorrupt,
          fmt::format("the records read from disk do not match the digest of partition {}: some "
                      "are missing or damaged",
                      partition.value())};
}

}  // namespace kvorum::node
