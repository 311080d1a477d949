// Decodes a stream. Its entries come first, in listpacks called nodes:
//
//   node    live count, deleted count, field count, fields..., 0, entry...
//   entry   flags, ID minus the node's ID, values... or (field count, (field, value)...), cell
//   count
#pragma once

#include <map>
#include <vector>

#include "rdb/value_reader.h"

namespace kvorum::rdb {

// What a stream remembers for XADD IDMP.
struct Producers {
  struct Message {
    Bytes producer;
    Bytes id;
  };
  static constexpr std::uint64_t kDefaultLimit = 100;

  std::uint64_t max_seconds = kDefaultLimit;
  std::uint64_t max_messages = kDefaultLimit;             // of each producer
  std::map<EntryId, std::vector<Message>> messages = {};  // by entry, which may have been deleted
};

// Pending entries that XNACK has released belong to a consumer with the empty name, which was never
// seen. Remembered messages are reported as unsupported.
ValueInfo read_stream(Input& input, Encoding encoding, const Visitor& visitor);
// Reads the whole stream, because they are at its end.
Result<Producers> read_producers(const EncodedValue& stream, const ReadOptions& options);

}  // namespace kvorum::rdb
