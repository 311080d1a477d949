// Any bytes, as an RDB file. A value that the reader accepts is written and read again, and must
// come out the same.
#include <cstddef>
#include <cstdint>

#include "base/check.h"
#include "rdb/file_reader.h"
#include "rdb/payload.h"
#include "rdb/stream_writer.h"
#include "rdb/writer.h"

namespace kvorum::rdb {
namespace {

const ReadOptions kFuzzOptions{.max_value_bytes = std::uint64_t{1} << 20, .accepts_obsolete = true};

Bytes rewritten(const EncodedValue& value, const ValueInfo& info) {
  Bytes payload;
  put_fixed(payload, plain_encoding(info.kind));
  std::optional<StreamWriter> stream;
  if (info.kind == Kind::kStream) {
    stream.emplace(payload, plain_encoding(info.kind));
  } else if (info.kind != Kind::kString) {
    put_length(payload, info.elements);
  }
  const auto again =
      read_value(value, kFuzzOptions,
                 {[&](const Item& item) { put_item(payload, info.kind, item); },
                  [&](EntryId id, std::span<const ByteView> fields) { stream->add(id, fields); }});
  CHECK(again && again->elements == info.elements && again->bytes == info.bytes);
  if (stream) {
    stream->finish(info.stream);
  }
  seal_payload(payload);
  return payload;
}

Result<void> check_round_trip(const Key& key) {
  if (key.info.kind != Kind::kForeign) {
    const auto payload = rewritten(key.value, key.info);
    const auto value = open_payload(payload);
    CHECK(value.has_value());
    const auto info = read_value(*value, kFuzzOptions);
    CHECK(info && rewritten(*value, *info) == payload);
  }
  return {};
}

}  // namespace
}  // namespace kvorum::rdb

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace kvorum::rdb;
  const kvorum::ByteView bytes(reinterpret_cast<const char*>(data), size);
  open_payload(bytes);
  static_cast<void>(check_file(bytes, kFuzzOptions, {.on_key = check_round_trip}));
  return 0;
}
