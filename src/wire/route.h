// Which messages to a peer may overtake which (docs/internals/transfers.md).
#pragma once

#include <cstdint>

#include "dynamo/message.h"
#include "model/cluster/forward.h"
#include "model/cluster/query.h"
#include "raft/message.h"

namespace kvorum::wire {

enum class Priority : std::uint8_t {
  kUrgent,  // keeps leaders in office, elects them, or shows that a link works; in no stream
  kShort,
  kLong,
  kBulk,  // no client waits for it
};

struct Route {
  Priority priority = Priority::kShort;
  std::uint64_t stream = 0;  // its messages keep their order
};

inline constexpr Route kUrgentRoute{Priority::kUrgent};

Route route_of(PartitionId partition, const raft::Message& message);
Route route_of(const Forward& forward);
Route route_of(const dynamo::Message& message);
Route route_of(const Query& query);
Route route_of(const Answer& answer);

}  // namespace kvorum::wire
