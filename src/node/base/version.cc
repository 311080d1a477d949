#include "node/base/version.h"

#include "base/codec.h"

namespace kvorum::node {
namespace {

constexpr ByteView kVersionRecord = "cluster-version";

}  // namespace

Result<std::uint32_t> read_version(const store::Store& store) {
  const auto record = store.record(kVersionRecord);
  if (!record) {
    return std::unexpected(record.error());
  }
  if (!*record) {
    return 0;
  }
  Reader reader(**record);
  const auto version = reader.fixed<std::uint32_t>();
  if (!reader.done()) {
    return fail(ErrorCode::kCorrupt, "the version record in the data directory is damaged");
  }
  if (!is_readable_version(version)) {
    return fail(
        ErrorCode::kFormat,
        "the cluster version is {}, but this program supports versions up to {}: upgrade it",
        version, kNewestVersion);
  }
  return version;
}

store::Operation put_version(std::uint32_t version) {
  Bytes record;
  put_fixed(record, version);
  return store::PutRecord{Bytes(kVersionRecord), std::move(record)};
}

}  // namespace kvorum::node
