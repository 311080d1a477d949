// How a receipt (level.h) is told.
#pragma once

#include <boost/container/small_vector.hpp>
#include <cstdint>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "model/dot.h"
#include "model/levels/level.h"

namespace kvorum {

// Copying it is several times faster than the block fill that compilers emit for `Receipt{}`.
extern const Receipt kEmptyReceipt;

// What a request to a leaderless keyspace had seen.
struct Marks {
  std::string context;
  // At `session`, and in causal keyspaces:
  std::string token;       // of the whole session, up to here
  std::string waited_for;  // "2,3": other nodes that it asked
  // If not empty, it replaces `context` for a client that does not receive the values of a read.
  std::string context_without_values = {};
  ClusterId token_id = {};  // also in ordered keyspaces: what the cluster's session tokens carry
};

// A field as KV.RECEIPT tells it.
struct ReceiptField {
  const char* name;
  std::optional<std::int64_t> number;  // else the text
  std::string text;
};
boost::container::small_vector<ReceiptField, 18> fields_of(const Receipt& receipt,
                                                           const Marks& marks);

// Of the row written or read; empty: it has none.
std::string version_text(const Receipt& receipt);

// "n2:00ab..:17": node, incarnation, counter.
std::string to_string(const Dot& dot);

}  // namespace kvorum
