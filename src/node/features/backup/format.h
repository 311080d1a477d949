// The backup file: a signature, then frames. docs/internals/store.md has the layout.
#pragma once

#include <cstdint>
#include <optional>
#include <variant>

#include "base/error.h"
#include "kv/machine/machine.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::node {

// The first frame.
struct BackupHeader {
  std::uint64_t id = 0;
  std::uint32_t cluster_version = 0;
  WallMs time;
  ClusterId cluster;
  std::uint32_t nodes = 0;
  std::uint64_t max_value_bytes = 0;
  std::uint64_t estimated_keys = 0;
  KeyspaceTable keyspaces;
};

// Precedes the records of an ordered partition. Group 0 comes first.
struct BackupPartition {
  PartitionId id;
  kv::Machine::Record record;  // without the configuration
  std::uint64_t state_digest = 0;
};

// Records of a partition, as the store has them: each a key and a value, preceded by their lengths.
struct BackupRecords {
  PartitionId partition;
  std::uint64_t keys = 0;  // those of clients among them
  ByteView records;
};

// Names data that the backup may lack.
struct BackupWarning {
  ByteView text;
};

struct BackupEnd {};

// Names a replica that could not be checked, of a keyspace that is empty at all others. The backup
// counts as complete. Only release 0.9.0 writes it.
struct BackupNote {
  ByteView text;
};

// The order is part of the format.
using BackupFrame = std::variant<BackupHeader, BackupPartition, BackupRecords, BackupWarning,
                                 BackupEnd, BackupNote>;

// Whether the file begins with the signature.
bool is_backup(ByteView file);

class BackupEncoder {
 public:
  void add(const BackupFrame& frame, Bytes& out);

 private:
  bool begun_ = false;
  std::uint64_t checksum_ = 0;  // of all frames so far
};

// Errors are kCorrupt, or kFormat for the backup of a newer program.
class BackupDecoder {
 public:
  // Invalidates the views of earlier frames.
  void feed(ByteView bytes);
  // Nothing: it needs more bytes.
  Result<std::optional<BackupFrame>> next();
  // At the end of the input.
  Result<void> finish() const;
  // The position in the file of a view that the last frame has.
  std::uint64_t offset_of(ByteView view) const {
    return dropped_ + static_cast<std::uint64_t>(view.data() - buffer_.data());
  }

 private:
  Result<bool> read_signature();

  Bytes buffer_;
  std::size_t at_ = 0;
  std::uint64_t dropped_ = 0;  // bytes of the file before the buffer
  std::uint64_t checksum_ = 0;
  std::uint64_t frames_ = 0;
  bool ended_ = false;
};

// Calls visit(key, value) until it returns false. Returns whether all records were visited.
template <class Visit>
bool each_record(ByteView records, const Visit& visit) {
  for (Reader reader(records); !reader.done();) {
    const auto key = reader.bytes();
    const auto value = reader.bytes();
    if (!reader.ok() || !visit(key, value)) {
      return false;
    }
  }
  return true;
}

}  // namespace kvorum::node
