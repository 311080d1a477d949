// What differs between the two kinds of record: plain ones, whose concurrent versions are siblings
// (plain_records.h), and mergeable ones (merge/records.h). Partition::kind() is the one in use.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "dynamo/core.h"

namespace kvorum::dynamo {

struct Partition;

class RecordKind {
 public:
  struct Taken {                  // of a record that differed from this replica's
    std::optional<Bytes> answer;  // what its sender must have of it
    bool cold = false;            // nothing was done: it waits for the values on disk
    bool failed = false;          // a patch did not fit this replica's record
  };
  enum class Upkeep : std::uint8_t { kNone, kLater, kCollect, kDrop };

  RecordKind() = default;
  virtual ~RecordKind() = default;
  RecordKind(const RecordKind&) = delete;
  RecordKind& operator=(const RecordKind&) = delete;

  // Whether the write needs values that are only on disk. If so, they are requested.
  virtual bool lacks_values(Partition& partition, const WriteRequest& request) = 0;
  // Stamps and stores the write. If `patch` stays empty, it has to be sent as the whole record.
  // After an error, nothing is stored.
  virtual std::optional<Error> write(Partition& partition, const WriteRequest& request,
                                     Result& result, Bytes& patch) = 0;
  // The same if the clock can stamp it now. False if nothing was stored.
  virtual bool try_write(Partition& partition, const WriteRequest& request, Result& result,
                         Bytes& patch) = 0;

  // Merges what another replica has sent. No bytes mean that it has no record.
  virtual Taken take(Partition& partition, ByteView key, ByteView bytes) = 0;
  // Merges two whole records outside the table. False if one is malformed.
  virtual bool join(Row& into, const Row& from) const = 0;

  // The whole record, encoded for another replica. Valid until the next call.
  virtual ByteView whole(const Partition& partition, ByteView key) = 0;
  // What the sender of a kRead or kPrints message needs of it. Valid until the next call.
  virtual ByteView answer(const Partition& partition, const Table::Item& item,
                          const Message& request) = 0;
  // Adds to such a message what lets its receiver answer with patches. The records may be cold.
  virtual void add_contexts(const Partition& partition, Message& request) const = 0;
  // Of a change on disk, if the average record has `bytes`.
  virtual std::size_t change_bytes(std::size_t bytes) const = 0;

  // What the scan of the table has to do with a record. It may be cold.
  virtual Upkeep examine(Partition& partition, ByteView key, const Row& row) = 0;
  // Whether the scan must also examine records that are neither deleted nor have a TTL.
  virtual bool collects_garbage() const = 0;
};

}  // namespace kvorum::dynamo
