// For tests: the input format of query_fuzz.cc.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "base/codec.h"
#include "base/time.h"
#include "model/cluster/query.h"

namespace kvorum::node {

inline constexpr std::uint32_t kQueryFuzzNodes = 4;

struct FuzzedQuery {
  Query query;
  Duration pause{};  // after its delivery
};

// Each query has one byte each for its receiver, sender, keyspace and pause. Its partitions, one
// byte each, and its command follow, both after a varint length. Any input is valid. As on a real
// link, the sender is another member.
inline std::vector<FuzzedQuery> parse_fuzzed_queries(ByteView input) {
  constexpr std::size_t kMaxQueries = 16;
  Reader reader(input);
  const auto byte = [&reader]() -> std::uint32_t { return reader.fixed<std::uint8_t>(); };
  const auto bytes = [&reader] {
    const auto size = reader.varint();
    return reader.take(std::min<std::size_t>(size, reader.rest().size()));
  };
  std::vector<FuzzedQuery> queries;
  while (!reader.rest().empty() && queries.size() < kMaxQueries) {
    auto& [query, pause] = queries.emplace_back();
    const auto to = byte() % kQueryFuzzNodes;
    query.to = NodeId(to + 1);
    query.from = NodeId((to + 1 + byte() % (kQueryFuzzNodes - 1)) % kQueryFuzzNodes + 1);
    query.id = queries.size();
    query.keyspace = KeyspaceId(byte());
    pause = byte() * 1ms;
    for (const char id : bytes()) {
      query.partitions.emplace_back(static_cast<std::uint8_t>(id));
    }
    query.command = bytes();
  }
  return queries;
}

}  // namespace kvorum::node
