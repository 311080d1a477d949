// The records of partitions with conflict=lww, lexical or siblings. They travel as a whole.
#pragma once

#include <optional>

#include "dynamo/records/record_kind.h"

namespace kvorum::dynamo {

struct Self;

class PlainRecords final : public RecordKind {
 public:
  struct Absorbed {
    bool changed = false;
    std::optional<Row> answer;  // the sender holds what is obsolete here; this tells it so
    bool cold = false;          // nothing was done: it waits for the values on disk
  };

  explicit PlainRecords(Self& self) : self_(self) {}

  bool lacks_values(Partition& partition, const WriteRequest& request) override;
  std::optional<Error> write(Partition& partition, const WriteRequest& request, Result& result,
                             Bytes& patch) override;
  bool try_write(Partition& partition, const WriteRequest& request, Result& result,
                 Bytes& patch) override;
  Taken take(Partition& partition, ByteView key, ByteView bytes) override;
  bool join(Row& into, const Row& from) const override;
  ByteView whole(const Partition& partition, ByteView key) override;
  ByteView answer(const Partition&, const Table::Item& item, const Message&) override {
    return item.packed;
  }
  void add_contexts(const Partition&, Message&) const override {}
  std::size_t change_bytes(std::size_t bytes) const override { return bytes; }
  Upkeep examine(Partition& partition, ByteView key, const Row& row) override;
  bool collects_garbage() const override { return false; }

  // Merges a record from another replica. Nothing is refused for its timestamp: it is stored there,
  // and replicas must become equal.
  Absorbed absorb(Partition& partition, ByteView key, Row& from);
  void end_turn();

 private:
  std::optional<Error> apply(Partition& partition, const WriteRequest& request, const Row* held,
                             Result& result);
  bool is_gone(const Row& row) const;

  Self& self_;
  Row merged_;  // scratch
};

}  // namespace kvorum::dynamo
