#include "kv/rdb/export.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/shown_text.h"
#include "kv/machine/stored_digest.h"
#include "kv/storage/feed_state.h"
#include "kv/storage/stored_row.h"
#include "kv/storage/stream.h"
#include "kv/types/descriptor.h"
#include "rdb/stream_writer.h"
#include "rdb/writer.h"

namespace kvorum::kv {
namespace {

std::unexpected<Error> malformed_key(ByteView key) {
  return fail(ErrorCode::kCorrupt, "the stored data of key {} is malformed", shown(key));
}

void put_rdb_record(Bytes& out, ByteView key, Type type, const Elements& value,
                    ClockOffset offset) {
  const auto& descriptor = descriptor_of(type);
  put_fixed(out, descriptor.rdb_encoding(value));
  rdb::put_string(out, key);
  descriptor.write_rdb(out, value, offset);
}

// Moves the cursor.
Result<LoadedChunks> read_chunks(store::RowCursor& cursor, std::uint64_t id, ByteView key,
                                 std::size_t max_bytes) {
  LoadedChunks chunks;
  std::size_t bytes = 0;
  for (cursor.seek(chunk_key(id, 0)); cursor.valid(); cursor.next()) {
    const auto place = place_of_chunk(cursor.key());
    if (!place || place->collection != id) {
      break;
    }
    const auto stored = cursor.value();
    const auto type = type_of_chunk(stored);
    if (!type) {
      return malformed_key(key);
    }
    if ((bytes += stored.size()) > max_bytes) {
      return fail(ErrorCode::kTooLong, "key {} is larger than half of command_memory_bytes",
                  shown(key));
    }
    chunks[id].add(*type, place->number, stored.substr(1), false);
  }
  return chunks;
}

// Moves the cursor.
bool is_stored_feed(store::RowCursor& cursor, ByteView key) {
  cursor.seek(Feed::kStoreKey);
  const auto feed = cursor.valid() && cursor.key() == Feed::kStoreKey ? Feed::decode(cursor.value())
                                                                      : std::nullopt;
  return feed && feed->key == key;
}

// Moves the cursor back to the record of a key.
Result<void> return_to_key(store::RowCursor& cursor, ByteView position) {
  cursor.seek(position);
  return cursor.valid() && cursor.key() == position ? Result<void>()
                                                    : malformed_key(position.substr(kRowKeyHead));
}

// The size of a field or value that some servers cannot read, or 0.
std::size_t unportable_size(const Stream& stream) {
  std::size_t found = 0;
  stream.each({0, stream.size()}, [&found](const StreamEntry& entry) {
    Reader fields(entry.fields);
    for (auto left = fields.varint(); left > 0 && fields.ok(); --left) {
      const auto size = fields.bytes().size();
      found = rdb::has_portable_cell(size) ? found : size;
    }
  });
  return found;
}

void put_stream_omissions(ByteView key, const Stream& stream, Bytes& out) {
  if (const auto size = unportable_size(stream); size != 0) {
    rdb::put_property(out, fmt::format("{}a portable form of stream {}: its field or value of {} "
                                       "bytes crashes {}. Other releases read it",
                                       rdb::kOmittedDetailProperty, shown(key), size,
                                       rdb::kReleasesWithShortCells));
  }
  if (stream.has_messages() || stream.idempotency_limits() != IdempotencyLimits()) {
    rdb::put_property(out, rdb::kWarningProperty,
                      fmt::format("stream {} has XADD IDMP message IDs or XCFGSET limits, which "
                                  "only kvorum restore keeps",
                                  shown(key)));
  }
  const auto has_released = [&stream](const ConsumerGroup& group) {
    return stream.pending(group, Consumer{{}, PendingEntry::kReleased}).size() > 0;
  };
  if (std::ranges::any_of(stream.groups(), has_released)) {
    rdb::put_property(out, fmt::format("{}the release by XNACK of entries of stream {}, which "
                                       "Redis gives to a consumer named \"\"; claim them first",
                                       rdb::kOmittedDetailProperty, shown(key)));
  }
}

Result<void> export_large(store::RowCursor& cursor, const StoredRow& row, std::uint64_t id,
                          const ExportLimits& limits, Bytes& out, Bytes& omissions) {
  const Bytes position(cursor.key());
  const Bytes record(row.value);
  const auto key = ByteView(position).substr(kRowKeyHead);
  if (row.type == Type::kStream && is_stored_feed(cursor, key)) {
    rdb::put_property(omissions, Bytes(rdb::kOmittedFeedProperty).append(key));
    return return_to_key(cursor, position);
  }
  auto chunks = read_chunks(cursor, id, key, limits.memory_bytes / 2);
  if (!chunks) {
    return std::unexpected(chunks.error());
  }
  const ChunkRoom room;
  const auto large = Large::load(room, collection_type(row.type), record, *chunks);
  if (!large) {
    return malformed_key(key);
  }
  put_rdb_record(out, key, row.type == kPagedString ? Type::kString : row.type, Elements(*large),
                 limits.clock_offset);
  if (row.type == Type::kStream) {
    put_stream_omissions(key, Stream(*large), omissions);
  }
  return return_to_key(cursor, position);
}

Result<void> export_key(store::RowCursor& cursor, const ExportLimits& limits, Bytes& out,
                        Bytes& omissions, bool& has_flags) {
  const auto key = cursor.key().substr(std::min(kRowKeyHead, cursor.key().size()));
  const auto row = decode_row(cursor.value());
  if (!row) {
    return malformed_key(key);
  }
  if (row->tag != 0 && !std::exchange(has_flags, true)) {
    rdb::put_property(omissions, rdb::kOmittedFlagsProperty);
  }
  if (row->deadline) {
    put_fixed(out, rdb::Opcode::kDeadlineMs);
    put_fixed(out, limits.clock_offset.to_system(*row->deadline).value());
  }
  if (const auto id = Large::id_of(row->type, row->value)) {
    return export_large(cursor, *row, *id, limits, out, omissions);
  }
  if (row->type == kPagedString || has_stream_layout(row->type)) {
    return malformed_key(key);
  }
  put_rdb_record(out, key, row->type, Elements(row->type, row->value), limits.clock_offset);
  return {};
}

}  // namespace

Result<void> export_keys(store::RowCursor& cursor, const ExportLimits& limits, Bytes& out,
                         std::uint64_t* digest) {
  const ByteView prefix(&kRowType, 1);
  if (cursor.valid() && cursor.key() < prefix) {
    cursor.seek(prefix);
  }
  const auto start = out.size();
  Bytes omissions;
  bool has_flags = false;
  for (; cursor.valid() && out.size() + omissions.size() < limits.piece_bytes; cursor.next()) {
    if (!cursor.key().starts_with(prefix)) {
      continue;
    }
    if (digest != nullptr) {
      *digest += stored_fingerprint(cursor.key(), cursor.value()).value_or(0);
    }
    if (auto exported = export_key(cursor, limits, out, omissions, has_flags); !exported) {
      return exported;
    }
  }
  out.insert(start, omissions);
  return {};
}

}  // namespace kvorum::kv
