#include "importer/target/restore_payload.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/codec.h"
#include "kv/commands/dump/limits.h"
#include "kv/commands/memory_limit.h"
#include "rdb/payload.h"
#include "rdb/stream_writer.h"
#include "rdb/writer.h"

namespace kvorum::app::importer {
namespace {

// As kv/commands/dump/dump.cc reserves it. A logged command has its limit in whole KiB.
bool fits_restore(std::uint64_t elements, std::uint64_t bytes, std::uint64_t command_memory_bytes) {
  const auto memory = std::min(command_memory_bytes >> 10 << 10, 3 * kMaxRestoreBytes);
  const auto for_elements = elements * kv::kWorkElementBytes;
  return for_elements <= memory && bytes <= kv::max_payload_bytes(memory - for_elements);
}

Result<void> put_stream_value(const rdb::Key& key, const rdb::ReadOptions& options, Bytes& out) {
  constexpr auto kEncoding = rdb::Encoding::kStreamWithActiveTimes;
  put_fixed(out, kEncoding);
  rdb::StreamWriter writer(out, kEncoding);
  return rdb::read_value(key.value, options,
                         {.on_entry = std::bind_front(&rdb::StreamWriter::add, &writer)})
      .transform([&](const auto&) { writer.finish(key.info.stream); });
}

Result<void> put_plain_value(const rdb::Key& key, const rdb::ReadOptions& options, Bytes& out) {
  const auto& info = key.info;
  put_fixed(out,
            info.has_field_ttls ? rdb::Encoding::kHashWithTtls : rdb::plain_encoding(info.kind));
  if (info.has_field_ttls) {
    put_fixed(out, std::uint64_t{1});  // with this base, each field's offset is its deadline
  }
  if (info.kind != rdb::Kind::kString) {
    rdb::put_length(out, info.elements);
  }
  const auto put = [&](const rdb::Item& item) {
    if (info.has_field_ttls) {
      rdb::put_length(out, static_cast<std::uint64_t>(item.deadline_ms));
    }
    rdb::put_item(out, info.kind, item);
  };
  return rdb::read_value(key.value, options, {.on_item = put}).transform([](const auto&) {});
}

}  // namespace

Result<std::optional<Bytes>> restore_payload(const rdb::Key& key,
                                             std::uint64_t command_memory_bytes,
                                             const rdb::ReadOptions& options) {
  if (!fits_restore(key.info.elements, key.info.bytes, command_memory_bytes)) {
    return std::optional<Bytes>();
  }
  Bytes payload;
  const auto put = key.info.kind == rdb::Kind::kStream ? put_stream_value : put_plain_value;
  return put(key, options, payload).transform([&] {
    rdb::seal_payload(payload);
    return fits_restore(key.info.elements, payload.size(), command_memory_bytes)
               ? std::optional(std::move(payload))
               : std::nullopt;
  });
}

}  // namespace kvorum::app::importer
