#include "importer/source/backup_file.h"

#include <algorithm>
#include <utility>

#include "importer/source/backup_cursor.h"
#include "kv/rdb/export.h"
#include "kv/storage/stored_row.h"
#include "model/cluster/meta.h"
#include "node/features/backup/checker.h"
#include "node/features/backup/rdb_layout.h"
#include "psync/temp_file.h"
#include "rdb/writer.h"

namespace kvorum::app::importer {
namespace {

constexpr std::size_t kBackupPieceBytes = std::size_t{1} << 20;

class BackupFrames {
 public:
  explicit BackupFrames(ByteView file) : file_(file), rest_(file) {}

  // Empty at the end of a complete file.
  Result<std::optional<node::BackupFrame>> next() {
    auto frame = decoder_.next();
    while (frame && !*frame) {
      if (rest_.empty()) {
        return decoder_.finish().and_then([&] { return frame; });
      }
      const auto piece = rest_.substr(0, kBackupPieceBytes);
      rest_.remove_prefix(piece.size());
      decoder_.feed(piece);
      frame = decoder_.next();
    }
    return frame;
  }

  // The same bytes as a view of the last frame has, but valid as long as the file.
  ByteView in_file(ByteView view) const {
    return view.empty() ? view : file_.substr(decoder_.offset_of(view), view.size());
  }
  ByteView rest() const { return rest_; }

 private:
  ByteView file_;
  ByteView rest_;
  node::BackupDecoder decoder_;
};

class BackupConverter {
 public:
  BackupConverter(ByteView backup, const Keyspace& keyspace, node::RdbLayout layout, WallMs now,
                  TempFile file, Console& console)
      : frames_(backup),
        keyspace_(keyspace),
        layout_(std::move(layout)),
        now_(now),
        file_(std::move(file)),
        options_(read_options({backup}, console, "Reading the backup")) {}

  Result<Snapshot> run(const DatabaseMap& mapping) {
    piece_ = rdb::kFileSignature;
    piece_ += layout_.partition_header(keyspace_.first_partition).value_or(Bytes());
    node::BackupChecker checker([&](const node::BackupPartition& partition, const auto&) {
      return convert_partition(partition, mapping);
    });
    for (auto frame = frames_.next(); !frame || *frame; frame = frames_.next()) {
      const auto added = frame.and_then([&](const auto& read) {
        return checker.add(*read).and_then([&] { return add(*read); });
      });
      if (const auto written = added.and_then([this] { return flush(); }); !written) {
        return std::unexpected(written.error());
      }
    }
    return finish();
  }

 private:
  Result<void> add(const node::BackupFrame& frame) {
    if (const auto* warning = std::get_if<node::BackupWarning>(&frame);
        warning != nullptr && !concerns_other_keyspace(warning->text)) {
      node::put_rdb_warning(warning->text, piece_);
    }
    const auto* records = std::get_if<node::BackupRecords>(&frame);
    if (records == nullptr || !keyspace_.has(records->partition)) {
      return {};
    }
    return keyspace_.leaderless() ? layout_.put_keys(records->partition, records->records, now_,
                                                     leaderless_offset_, piece_, true)
                                  : cursor_.add(frames_.in_file(records->records));
  }

  bool concerns_other_keyspace(ByteView warning) const {
    return warning.starts_with("keyspace '") &&
           !warning.starts_with(fmt::format("keyspace '{}'", keyspace_.name));
  }

  // Its digest has been checked. The cursor is empty if it belongs to another keyspace.
  Result<void> convert_partition(const node::BackupPartition& partition,
                                 const DatabaseMap& mapping) {
    if (partition.id == kMetaPartition) {
      leaderless_offset_ = partition.record.clock_offset;
    }
    auto cursor = std::exchange(cursor_, {});
    Result<void> converted;
    cursor.seek({&kv::kRowType, 1});
    while (converted && cursor.valid() && kv::Machine::is_client_key(cursor.key())) {
      const auto stored = cursor.key();
      if (!mapping.includes_key(stored.substr(std::min(kv::kRowKeyHead, stored.size())))) {
        cursor.next();
        continue;
      }
      node::put_rdb_tag(kv::decode_row(cursor.value()).value_or(kv::StoredRow()).tag, piece_);
      const kv::ExportLimits one_key{piece_.size() + 1, SIZE_MAX, partition.record.clock_offset};
      converted = kv::export_keys(cursor, one_key, piece_);
      if (converted && piece_.size() >= kBackupPieceBytes) {
        converted = flush();
      }
    }
    return converted;
  }

  Result<void> flush() {
    return file_.append(std::exchange(piece_, {})).and_then([this] {
      return options_.on_progress(frames_.rest());
    });
  }

  Result<Snapshot> finish() {
    for (const auto& text : layout_.warnings()) {
      node::put_rdb_warning(text, piece_);
    }
    put_fixed(piece_, rdb::Opcode::kEnd);
    put_fixed(piece_, std::uint64_t{0});  // no checksum
    return flush().and_then([this] { return Snapshot::map(file_.descriptor()); });
  }

  BackupFrames frames_;
  const Keyspace& keyspace_;
  node::RdbLayout layout_;
  WallMs now_;
  ClockOffset leaderless_offset_;
  TempFile file_;
  rdb::ReadOptions options_;
  BackupCursor cursor_;
  Bytes piece_;  // not yet in the file
};

auto with_name_of(const Part& backup) {
  return [&backup](const Error& error) {
    return Error{error.code, fmt::format("{}: {}", backup.name, error.detail)};
  };
}

}  // namespace

// The decoder fails unless the first frame is the header.
Result<KeyspaceTable> read_backup_keyspaces(const Part& backup) {
  return BackupFrames(backup.file.bytes())
      .next()
      .transform([](const auto& frame) { return std::get<node::BackupHeader>(*frame).keyspaces; })
      .transform_error(with_name_of(backup));
}

Result<Part> convert_backup(const Part& backup, const Keyspace& keyspace,
                            const DatabaseMap& mapping, WallMs now, Console& console) {
  KeyspaceTable table;
  table.keyspaces.push_back(keyspace);
  return TempFile::create().and_then([&](TempFile file) {
    return node::RdbLayout::plan(table, {{keyspace.name, keyspace.id.value()}}, {})
        .and_then([&](node::RdbLayout layout) {
          return BackupConverter(backup.file.bytes(), keyspace, std::move(layout), now,
                                 std::move(file), console)
              .run(mapping);
        })
        .transform([&](Snapshot converted) { return Part{std::move(converted), backup.name}; })
        .transform_error(with_name_of(backup));
  });
}

}  // namespace kvorum::app::importer
