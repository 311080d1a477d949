// What a session has seen of all leaderless partitions. A few numbers per node that makes writes,
// however many keys it has seen.
#pragma once

#include <string>

#include "base/bytes.h"
#include "base/error.h"
#include "dynamo/records/version.h"

namespace kvorum::dynamo {

struct Token {
  Context seen;
  HybridTime stamp;  // none of it has a later one

  // What a read answered, or a write made. A value that had expired by then is gone for the
  // session, whatever the next node's clock says.
  void note(const Row& row, WallMs now);
  void merge(const Token& other);
  // The time that its reads judge deadlines by.
  WallMs clock(WallMs now) const;
  friend bool operator==(const Token&, const Token&) = default;
};

// "<stamp>-<context>", both in hex.
std::string to_text(const Token& token);
kvorum::Result<Token> parse_token(ByteView text);

}  // namespace kvorum::dynamo
