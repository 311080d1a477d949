#include <fcntl.h>
#include <zlib.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "history/flushes.h"
#include "history/log_file.h"
#include "model/clock_offset.h"
#include "model/cluster/peer_codec.h"

namespace kvorum::history {
namespace {

constexpr std::size_t kDeflateSampleBytes = std::size_t{16} << 10;

Bytes deflate_at_level(ByteView bytes, int level) {
  auto size = ::compressBound(bytes.size());
  Bytes out(size, '\0');
  const auto status =
      ::compress2(reinterpret_cast<Bytef*>(out.data()), &size,
                  reinterpret_cast<const Bytef*>(bytes.data()), bytes.size(), level);
  CHECK(status == Z_OK, "zlib has no memory");
  out.resize(size);
  return out;
}

// zlib is slowest on random bytes, such as compressed values, and a cluster accepts those fastest.
bool is_worth_deflating(ByteView bytes) {
  return bytes.size() < 4 * kDeflateSampleBytes ||
         deflate_at_level(bytes.substr(bytes.size() / 2, kDeflateSampleBytes), Z_BEST_SPEED)
                 .size() < kDeflateSampleBytes / 8 * 7;
}

bool is_notable_entry(const Entry& entry) {
  return entry.type == EntryType::kCommands
             ? may_flush(entry)
             : entry.type == EntryType::kPart || ClockStep::of(entry).has_value();
}

}  // namespace

PackedEntries pack_entries(PartitionId partition, std::span<const Entry> entries,
                           std::uint32_t cluster_version) {
  Bytes bytes;
  for (const auto& entry : entries) {
    encode(entry, bytes);
  }
  const auto& last = entries.back();
  return {{.first = entries.front().index,
           .last = {partition, last.index, last.term, last.stamp},
           .first_stamp = entries.front().stamp,
           .cluster_version = cluster_version,
           .is_notable =
               cluster_version > kNewestVersion || std::ranges::any_of(entries, is_notable_entry),
           .inflated_bytes = bytes.size()},
          deflate_at_level(bytes, is_worth_deflating(bytes) ? Z_BEST_SPEED : Z_NO_COMPRESSION)};
}

Result<LogWriter> LogWriter::create(const std::filesystem::path& path, const LogHeader& header,
                                    std::span<const LogFrame> first_frames) {
  auto file = File::open(path.string().append(kPartialMark), O_WRONLY | O_CREAT | O_TRUNC);
  if (!file) {
    return std::unexpected(std::move(file.error()));
  }
  LogWriter writer(std::move(*file));
  writer.pending_ = kLogSignature;
  put_fixed(writer.pending_, kLogFormat);
  writer.add(header);
  for (const auto& frame : first_frames) {
    writer.add(frame);
  }
  if (auto named = writer.sync().and_then([&] { return writer.file_.rename(path); }); !named) {
    std::error_code ignored;
    std::filesystem::remove(writer.file_.path(), ignored);
    return std::unexpected(std::move(named.error()));
  }
  return writer;
}

Result<LogWriter> LogWriter::resume(const LogReader& reader) {
  return File::open(reader.path(), O_WRONLY).and_then([&](File file) {
    LogWriter writer(std::move(file));
    writer.synced_bytes_ = reader.end_.offset;
    writer.checksum_ = reader.end_.checksum;
    return writer.file_.truncate(writer.synced_bytes_).transform([&] { return std::move(writer); });
  });
}

void LogWriter::add_frame(std::uint8_t type, ByteView payload) {
  const auto start = node::begin_frame(pending_);
  pending_ += payload;
  node::end_frame(type, start, checksum_, pending_);
}

void LogWriter::add(const LogFrame& frame) {
  add_frame(static_cast<std::uint8_t>(frame.index()),
            std::visit([](const auto& fields) { return encode_message(fields); }, frame));
}

void LogWriter::add(const PackedEntries& entries) {
  add(entries.description);
  add_frame(kCompressedFrameType, entries.compressed);
}

// It writes everything again after an error, because a failed sync may drop the dirty pages.
Result<void> LogWriter::sync() {
  if (pending_.empty()) {
    return {};
  }
  return file_.write(synced_bytes_, pending_).transform([this] {
    synced_bytes_ += pending_.size();
    pending_.clear();
  });
}

}  // namespace kvorum::history
