// Computes the digests of a checkpoint from its records as they stream by, without a key table.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "base/bytes.h"
#include "base/time.h"

namespace kvorum::kv {

// What Machine::state_digest() covers. Replicas compare the result and checkpoints store it, so a
// change to it needs a new cluster version.
struct DigestParts {
  WallMs log_time;
  std::uint64_t keys = 0;
  std::uint64_t deletions = 0;
  std::uint64_t node_clients = 0;
  std::uint64_t once_clients = 0;
  std::uint64_t scripts = 0;
  std::optional<std::uint64_t> feed = std::nullopt;  // its definition, from cluster version 20 on

  std::uint64_t combined() const;
};

// What the record of a client's key adds to Machine::digest(). For a large collection, this takes
// the digest that the record names. Empty if the record is malformed.
std::optional<std::uint64_t> stored_fingerprint(ByteView key, ByteView value);

// Keeps 24 bytes for each chunk of a large collection, and the first name in a stream's chunk,
// until the collection's key arrives. Runs no Lua, so any thread may use it.
class StoredDigest {
 public:
  StoredDigest();
  ~StoredDigest();
  StoredDigest(StoredDigest&&) noexcept;
  StoredDigest& operator=(StoredDigest&&) noexcept;

  // Takes the records in the order of their keys. Returns false for a malformed one, and for a key
  // whose chunks do not match it.
  bool add(ByteView key, ByteView value);
  // Whether every chunk so far belongs to a key.
  bool is_complete() const;
  DigestParts parts(WallMs log_time) const;

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace kvorum::kv
