// Checks the incrementally maintained digests against the data, a little at a time, while writes
// continue. A pass visits every key, chunk, client and script.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "kv/machine/machine.h"
#include "kv/storage/table.h"

namespace kvorum::kv {

class Scrubber {
 public:
  ScrubStep step(Machine::State& state, std::size_t budget);
  // Whether `stored` is the cold chunk that step() listed. True if the chunk has changed since.
  static bool matches(const Table& table, const ColdRow& chunk, const std::optional<Bytes>& stored);

 private:
  enum class Phase : std::uint8_t { kKeys, kNodeClients, kOnceClients, kTexts, kLibraries };
  // A position in one of the two chunk sequences of a large collection.
  struct Sequence {
    std::uint64_t collection = 0;
    bool by_name = false;
    std::uint64_t place = 0;
  };

  // Null if the collection is gone or shorter. Moves `at` to the chunk's first element.
  static const Chunks::Branch* find_chunk(const Table& table, Sequence& at, Type& type);
  // Each checks one item and returns its cost in bytes, or nothing at the end of its phase.
  std::optional<std::size_t> next(Machine::State& state, ScrubStep& result);
  std::optional<std::size_t> next_bucket(Table& table, ScrubStep& result);
  std::size_t next_chunk(const Table& table, ScrubStep& result);
  template <class Clients>
  std::optional<std::size_t> next_client(const Clients& clients, ScrubStep& result);

  Phase phase_ = Phase::kKeys;
  std::vector<const Row*> bucket_;
  std::vector<Sequence> sequences_;  // of the last bucket
  ClientId client_;                  // the last one checked
  Bytes script_;                     // likewise
};

// The row's key in the store (kv/machine/durable.cc).
Bytes stored_key(const Row& row);

}  // namespace kvorum::kv
