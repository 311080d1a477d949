// The events that the nodes of one run have recorded, merged into one order.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "trace/event.h"

namespace kvorum::lab {

enum class Delivery : std::uint8_t {
  kDelivered,
  kDropped,   // a later message on its link arrived
  kLinkDown,  // the sender had no connection
  kPending,   // neither it nor a later one had arrived when the trace ended
};

struct TraceEntry {
  trace::Event event;                      // its time counts from the start of the clients
  Delivery delivery = Delivery::kPending;  // of kSend
  std::size_t send = 0;                    // of kReceive: the position of its kSend
  bool is_initial = false;                 // a value or role from before the clients started
};

struct RunTrace {
  // Every kValue is a change, every kReceive has its kSend, and every kReset is a restart. A reply
  // has the keys of its request.
  std::vector<TraceEntry> entries;
  std::uint32_t partitions = 1;  // of the traced keyspace
  // When the first node reached the limit of its trace (trace/tracer.h).
  std::optional<std::int64_t> messages_end_ns;
  std::optional<std::int64_t> state_end_ns;
};

// `events` has each node's events in their order. `origin_ns` is when the clients started.
RunTrace merge_trace(std::vector<trace::Event> events, std::int64_t origin_ns);

}  // namespace kvorum::lab
