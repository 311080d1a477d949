// The contexts that clients receive with conflict=siblings. None covers a live sibling that its
// client has neither read nor written, because a write with that context would discard the sibling.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/ids.h"
#include "dynamo/core.h"
#include "dynamo/records/version.h"

namespace kvorum::dynamo {

// A context as a client holds it. Its text is that of `versions`, and then "-" and the hash.
struct ClientContext {
  Context versions;
  std::uint64_t key_hash = 0;  // context_key_hash() of its key; 0 if any key accepts it

  bool belongs_to(KeyspaceId keyspace, ByteView key) const;
};

// Keys with the same name in different keyspaces get different hashes.
inline std::uint64_t context_key_hash(KeyspaceId keyspace, std::uint64_t key_checksum) {
  return key_checksum ^ keyspace.value();
}

std::string format_client_context(const Context& versions, std::uint64_t key_hash);
kvorum::Result<ClientContext> parse_client_context(ByteView text);

// A context that covers no version. Its text is not empty: a client that received none would send
// none, and its write would replace all versions of its coordinator. It names node 0, which does
// not exist, so earlier releases accept it too.
Context nothing_seen();
// Keeps the entry of nothing_seen() out of records.
void remove_placeholder(Context& context);

// For the reply to a read of one key.
Context context_of_read(const Row& row, bool returns_values, WallMs now);
// For the reply to a write of one key, even a failed one. `sent` is the context of the request.
Context context_of_write(const Result& result, const std::optional<Context>& sent, WallMs now);

}  // namespace kvorum::dynamo
