#include "trace/event.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvorum::trace {
namespace {

TEST(TraceEvent, ATraceThatEndsAnywhereYieldsItsCompleteEvents) {
  const Dot dot{{NodeId(2), Incarnation(77)}, 300};
  Event event;
  event.kind = Kind::kSend;
  event.at_ns = -5;
  event.node = NodeId(1);
  event.peer = NodeId(2);
  event.partition = PartitionId(3);
  event.term = 4;
  event.fingerprint = ~std::uint64_t{0};
  event.exchange = 6;
  event.is_reply = event.link_down = true;
  event.topic = Topic::kRepair;
  event.name = "name";
  event.detail = "detail";
  event.keys = {"a", ""};
  event.states = {{"k", {{"", dot}, {std::nullopt, dot}}, {dot}, 9}};
  Bytes bytes;
  encode(event, bytes);
  const auto one = bytes.size();
  encode(event, bytes);
  for (std::size_t size = 0; size <= bytes.size(); ++size) {
    std::vector<Event> events;
    decode_events(ByteView(bytes).substr(0, size), events);
    EXPECT_EQ(events, std::vector(size / one, event)) << size;
  }
}

}  // namespace
}  // namespace kvorum::trace
