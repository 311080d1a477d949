#include "node/features/backup/format.h"

#include <utility>

#include "base/codec.h"
#include "model/command.h"
#include "node/features/backup/frames.h"

namespace kvorum::node {
namespace {

constexpr ByteView kSignature = "kvorum backup\n";
constexpr std::uint16_t kBackupFormat = 1;

struct PayloadWriter {
  void operator()(const BackupHeader& header) const {
    put_fixed(out, header.cluster_version);
    put_fixed(out, header.id);
    put_fixed(out, header.time.value());
    put_fixed(out, header.cluster.value());
    put_fixed(out, header.nodes);
    put_fixed(out, header.max_value_bytes);
    put_fixed(out, header.estimated_keys);
    out += encode(header.keyspaces);
  }
  void operator()(const BackupPartition& partition) const {
    put_fixed(out, partition.id.value());
    put_fixed(out, partition.state_digest);
    out += kv::Machine::encode(partition.record);
  }
  void operator()(const BackupRecords& records) const {
    put_fixed(out, records.partition.value());
    put_fixed(out, records.keys);
    out += records.records;
  }
  void operator()(const BackupWarning& warning) const { out += warning.text; }
  void operator()(const BackupNote& note) const { out += note.text; }
  void operator()(const BackupEnd&) const {}

  Bytes& out;
};

Result<BackupFrame> read_header(Reader& reader) {
  BackupHeader header;
  header.cluster_version = reader.fixed<std::uint32_t>();
  if (!is_readable_version(header.cluster_version)) {
    return fail(ErrorCode::kFormat,
                "the backup has cluster version {}, and this program reads up to {}",
                header.cluster_version, kNewestVersion);
  }
  header.id = reader.fixed<std::uint64_t>();
  header.time = WallMs(reader.fixed<std::int64_t>());
  header.cluster = ClusterId(reader.fixed<std::uint64_t>());
  header.nodes = reader.fixed<std::uint32_t>();
  header.max_value_bytes = reader.fixed<std::uint64_t>();
  header.estimated_keys = reader.fixed<std::uint64_t>();
  auto keyspaces = decode_keyspaces(reader.rest());
  if (!keyspaces) {
    return fail(ErrorCode::kCorrupt, "the backup's keyspace table is malformed");
  }
  header.keyspaces = std::move(*keyspaces);
  return header;
}

Result<BackupFrame> read_frame(std::uint8_t type, ByteView payload) {
  Reader reader(payload);
  switch (type) {
    case 0:
      return read_header(reader);
    case 1: {
      const PartitionId id(reader.fixed<std::uint32_t>());
      const auto digest = reader.fixed<std::uint64_t>();
      if (auto record = kv::Machine::decode(reader.rest())) {
        return BackupPartition{id, std::move(*record), digest};
      }
      break;
    }
    case 2: {
      const BackupRecords records{PartitionId(reader.fixed<std::uint32_t>()),
                                  reader.fixed<std::uint64_t>(), reader.rest()};
      if (reader.ok()) {
        return records;
      }
      break;
    }
    case 3:
      return BackupWarning{payload};
    case 4:
      return BackupEnd{};
    case 5:
      return BackupNote{payload};
    default:
      break;
  }
  return fail(ErrorCode::kCorrupt, "the backup has a malformed frame of type {}", type);
}

}  // namespace

bool is_backup(ByteView file) { return file.starts_with(kSignature); }

void BackupEncoder::add(const BackupFrame& frame, Bytes& out) {
  if (!std::exchange(begun_, true)) {
    out += kSignature;
    put_fixed(out, kBackupFormat);
  }
  const auto start = begin_frame(out);
  std::visit(PayloadWriter{out}, frame);
  end_frame(static_cast<std::uint8_t>(frame.index()), start, checksum_, out);
}

void BackupDecoder::feed(ByteView bytes) {
  buffer_.erase(0, at_);
  dropped_ += std::exchange(at_, 0);
  buffer_ += bytes;
}

Result<bool> BackupDecoder::read_signature() {
  if (!kSignature.starts_with(ByteView(buffer_).substr(0, kSignature.size()))) {
    return fail(ErrorCode::kCorrupt, "this is not a kvorum backup{}",
                buffer_.starts_with("\x1f\x8b") ? ", but a gzip file: decompress it first" : "");
  }
  Reader reader(buffer_);
  reader.take(kSignature.size());
  const auto format = reader.fixed<std::uint16_t>();
  if (reader.ok() && format != kBackupFormat) {
    return fail(ErrorCode::kFormat, "the backup has format {}, and this program reads format {}",
                format, kBackupFormat);
  }
  at_ = reader.ok() ? kSignature.size() + sizeof format : 0;
  return reader.ok();
}

Result<std::optional<BackupFrame>> BackupDecoder::next() {
  if (dropped_ + at_ == 0) {
    if (const auto read = read_signature(); !read || !*read) {
      return read.transform([](bool) { return std::optional<BackupFrame>(); });
    }
  }
  const auto rest = ByteView(buffer_).substr(at_);
  if (ended_ && !rest.empty()) {
    return fail(ErrorCode::kCorrupt, "other data follows the end of the backup");
  }
  if (rest.size() < FrameHead::kBytes) {
    return std::nullopt;
  }
  const auto head = FrameHead::read(rest);
  if (head && rest.size() < head->frame_bytes()) {
    return std::nullopt;
  }
  const auto payload = head && (head->type == 0) == (frames_ == 0)
                           ? open_frame(rest.substr(0, head->frame_bytes()), checksum_)
                           : std::nullopt;
  if (!payload) {
    return fail(ErrorCode::kCorrupt, "the backup is damaged in the frame at byte {}",
                dropped_ + at_);
  }
  at_ += head->frame_bytes();
  ++frames_;
  return read_frame(head->type, *payload).transform([this](BackupFrame read) {
    ended_ = std::holds_alternative<BackupEnd>(read);
    return std::optional(std::move(read));
  });
}

Result<void> BackupDecoder::finish() const {
  if (!ended_) {
    return fail(ErrorCode::kCorrupt, "the backup is incomplete: it ends after {} bytes",
                dropped_ + buffer_.size());
  }
  return {};
}

}  // namespace kvorum::node
