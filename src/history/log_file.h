// A log file of a history: a signature, a format number, and frames (node/features/backup/frames.h)
// whose payloads have the encoding of model/cluster/peer_codec.h. All times are system times of the
// cluster, except the stamps of entries.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "base/error.h"
#include "history/file.h"
#include "model/entry.h"
#include "model/keyspaces/keyspace.h"
#include "node/features/backup/frames.h"

namespace kvorum::history {

// The first frame. The keyspace table follows it.
struct LogHeader {
  std::uint64_t number = 0;  // as in the file's name
  ClusterId cluster;
  Formation formation;  // the bootstrap id
  WallMs time;
  // The size of the previous log, which reveals its truncation.
  std::uint64_t previous_bytes = 0;
  // Why this log does not continue the previous one; empty if it does. This hole affects all
  // partitions, but only for earlier bases.
  std::string hole;

  static void each_field(auto& self, auto& field) {
    field(self.number, self.cluster, self.formation, self.time, self.previous_bytes, self.hole);
  }
};

// The table as it was at this time. The change lies between the previous confirmations and `time`.
struct LogKeyspaces {
  WallMs time;
  KeyspaceTable table;

  static void each_field(auto& self, auto& field) {
    field(self.time);
    field.converted(
        self.table, [](const KeyspaceTable& value) { return encode(value); }, decode_keyspaces);
  }
};

// The partition's next entry will have the index after this one. It is written at the start of a
// log, for a new partition, and after a hole, so that a follower can resume from one file.
struct LogCursor {
  PartitionId partition;
  Index index;
  Term term;
  WallMs stamp;

  static void each_field(auto& self, auto& field) {
    field(self.partition, self.index, self.term, self.stamp);
  }
};

// Describes consecutive entries, which LogReader::read_entries() returns. A series may span
// several.
struct LogEntries {
  Index first;
  LogCursor last;
  WallMs first_stamp;
  std::uint32_t cluster_version = 0;  // no entry needs a newer one
  // If false, no entry has a flush, sets the clock offset, or is part of a series.
  bool is_notable = false;
  std::uint64_t inflated_bytes = 0;
  std::uint64_t offset = 0;  // of their compressed frame; set by the reader

  static void each_field(auto& self, auto& field) {
    field(self.first, self.last, self.first_stamp, self.cluster_version, self.is_notable,
          self.inflated_bytes);
    field.require(self.first <= self.last.index);
  }
};

// The entries up to `index`, which precede this frame, hold every write acknowledged before `time`.
struct LogConfirmation {
  PartitionId partition;
  Index index;
  std::uint64_t digest = 0;  // Machine::digest() at that index
  std::uint64_t keys = 0;
  WallMs time;

  static void each_field(auto& self, auto& field) {
    field(self.partition, self.index, self.digest, self.keys, self.time);
  }
};

// The partition's later entries do not continue its earlier ones. A base with this log's number or
// a lower one is usable only up to the partition's last confirmation before this frame.
struct LogHole {
  PartitionId partition;
  std::string reason;

  static void each_field(auto& self, auto& field) { field(self.partition, self.reason); }
};

// The order is part of the format.
using LogFrame =
    std::variant<LogHeader, LogKeyspaces, LogCursor, LogEntries, LogConfirmation, LogHole>;

inline constexpr ByteView kLogSignature = "kvorum history\n";
inline constexpr std::uint16_t kLogFormat = 1;
// The type of the frame after each LogEntries: a zlib stream of entries (model/entry.h).
inline constexpr std::uint8_t kCompressedFrameType = 128;

// The limit for the entries of one frame, before compression.
inline constexpr std::size_t kMaxInflatedBytes = std::size_t{1} << 30;

// Returns nothing unless the bytes encode exactly the entries with these indexes.
std::optional<std::vector<Entry>> decode_entries(ByteView bytes, Index first, Index last);

// Entries that are ready to be written. Compression is separate from writing, so that several
// threads can share it.
struct PackedEntries {
  LogEntries description;
  Bytes compressed;
};
// The entries must be consecutive, at least one, and within kMaxInflatedBytes.
PackedEntries pack_entries(PartitionId partition, std::span<const Entry> entries,
                           std::uint32_t cluster_version);

// Errors name the file. They are kCorrupt for damage, kFormat for the file of a newer program, and
// otherwise kIo.
class LogReader {
 public:
  // Reads the header. The reader sees the file as long as it is now, even if it is deleted.
  static Result<LogReader> open(const std::filesystem::path& path);
  static Result<LogReader> open(File file);

  const LogHeader& header() const { return header_; }
  // Returns the next frame after the header, or nothing at the end or at a torn tail. It skips the
  // compressed entries, and so does not notice damage within them.
  Result<std::optional<LogFrame>> next();
  // Returns to the frame after the header.
  void rewind() { end_ = start_; }
  // Checks and inflates entries that next() has described at any time. Fails with kFormat if their
  // cluster version is newer than this program.
  Result<std::vector<Entry>> read_entries(const LogEntries& entries);
  // Only compares their checksum.
  Result<void> check_entries(const LogEntries& entries);

  // The end of the last frame that next() has returned.
  std::uint64_t offset() const { return end_.offset; }
  std::uint64_t size() const { return size_; }
  const std::filesystem::path& path() const { return file_.path(); }

 private:
  friend class LogWriter;
  struct Place {
    std::uint64_t offset = 0;
    std::uint64_t checksum = 0;
  };

  explicit LogReader(File file) : file_(std::move(file)) {}
  Result<void> read_header();
  Result<ByteView> read(std::uint64_t offset, std::size_t count);
  Result<std::optional<node::FrameHead>> read_head(std::uint64_t offset);
  Result<ByteView> read_payload(Place& place, const node::FrameHead& head);
  Result<ByteView> read_compressed(const LogEntries& entries);
  Result<std::uint64_t> read_checksum_before(std::uint64_t offset);
  Result<bool> skip_compressed(Place& place);
  Result<bool> is_zero_from(std::uint64_t offset);
  std::unexpected<Error> damage_at(std::uint64_t offset) const;

  File file_;
  std::uint64_t size_ = 0;
  LogHeader header_;
  Place start_;
  Place end_;
  Bytes window_;
  std::uint64_t window_offset_ = 0;
};

// Collects frames in memory until sync().
class LogWriter {
 public:
  // The file gets its name only when its first frames are synced.
  static Result<LogWriter> create(const std::filesystem::path& path, const LogHeader& header,
                                  std::span<const LogFrame> first_frames = {});
  // Continues after the last frame that the reader has returned, and drops the rest of the file.
  static Result<LogWriter> resume(const LogReader& reader);

  // Not for a LogHeader or LogEntries.
  void add(const LogFrame& frame);
  void add(const PackedEntries& entries);
  // After an error, such as a full disk, the frames stay in memory for the next call.
  Result<void> sync();

  std::uint64_t synced_bytes() const { return synced_bytes_; }
  std::size_t pending_bytes() const { return pending_.size(); }

 private:
  explicit LogWriter(File file) : file_(std::move(file)) {}
  void add_frame(std::uint8_t type, ByteView payload);

  File file_;
  std::uint64_t synced_bytes_ = 0;
  std::uint64_t checksum_ = 0;
  Bytes pending_;
};

}  // namespace kvorum::history
